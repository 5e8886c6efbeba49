package store

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"wirepaxos/internal/tier"
)

// checkTable compares a table with the slots that it should have.
func checkTable(t *testing.T, table *keyTable, model map[string]slot) {
	t.Helper()
	want := slices.SortedFunc(maps.Values(model), func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.hash(), b.hash()), cmp.Compare(a.key(), b.key()))
	})
	var scanned []slot
	for cursor, first := uint64(0), true; first || cursor != 0; first = false {
		cursor = table.scan(cursor, 7, func(s slot) { scanned = append(scanned, s) })
	}
	if table.len() != len(want) || !slices.Equal(scanned, want) {
		t.Fatalf("the table has %d keys and a scan meets %d, want %d in order", table.len(),
			len(scanned), len(want))
	}
	for i, s := range want {
		if !table.has(s) || table.at(i) != s {
			t.Fatalf("%s is not at place %d", s.key(), i)
		}
	}
	checkShape(t, &table.root, hashBits)
}

func checkShape(t *testing.T, s *segment, bits int) {
	t.Helper()
	if len(s.slots) > maxSlots && bits >= fanoutBits || cap(s.slots) > 2*len(s.slots)+3 ||
		s.parts != nil && s.count < minInParts {
		t.Fatalf("a segment has %d keys, and %d of %d slots", s.count, len(s.slots), cap(s.slots))
	}
	for i := 0; s.parts != nil && i < fanout; i++ {
		checkShape(t, &s.parts[i], bits-fanoutBits)
	}
}

// A table grows and shrinks, and its frozen copies stay. Clients can choose keys whose hashes are
// alike in many bits or in all.
func TestKeyTable(t *testing.T) {
	tier.OneGoroutine(t)
	for _, differ := range []uint64{1<<hashBits - 1, 1<<12 - 1, 3, 0} {
		r := rand.New(rand.NewPCG(differ, 1))
		var table, frozen keyTable
		model, frozenModel := map[string]slot{}, map[string]slot{}
		for _, adds := range []int{100, 60, 0, 0, 0, 0, 50, 0} { // percent
			for range 6000 {
				s := slotOf(&entry{key: fmt.Sprint(r.IntN(6000))})
				s.word = (s.hash() | ^differ) << capacityBits
				old := model[s.key()]
				if table.find(s.hash(), s.key()) != old {
					t.Fatalf("%s has a wrong slot", s.key())
				}
				if r.IntN(100) < adds {
					model[s.key()] = s
					if table.put(s) != old {
						t.Fatalf("%s had a wrong slot", s.key())
					}
				} else if old.exists() {
					table.remove(old)
					delete(model, s.key())
				}
			}
			checkTable(t, &table, model)
			checkTable(t, &frozen, frozenModel)
			frozen, frozenModel = table, maps.Clone(model)
			table.freeze()
		}
	}
}
