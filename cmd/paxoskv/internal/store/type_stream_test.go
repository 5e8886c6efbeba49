package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// streamModel is a stream beside the list of the entries that it should have.
type streamModel struct {
	*stream
	ids    []streamID
	fields map[streamID]string
}

func saved(v value) []byte {
	var w encoder
	v.save(&w)
	return w.data
}

// change makes one random change.
func (m *streamModel) change(r *rand.Rand) {
	name := fmt.Sprint(r.IntN(3))
	switch g, n := m.editGroup(name), r.IntN(20); {
	case n < 12:
		id := []streamID{m.lastID.next(), {m.lastID.ms + 1 + r.Uint64N(300), 0}}[r.IntN(2)]
		line := []string{"a 1", "a 2 b 3", "a  b ", " ", "b " + strings.Repeat("x", r.IntN(400)),
			fmt.Sprint("a ", r.Int())}[r.IntN(6)]
		m.add(id, bytes.Split([]byte(line), []byte(" ")))
		m.ids, m.fields[id] = append(m.ids, id), line
	case n < 15 && len(m.ids) > 0:
		at := max(r.IntN(len(m.ids)), r.IntN(2)*(len(m.ids)-1))
		m.remove(m.ids[at])
		m.ids = slices.Delete(m.ids, at, at+1)
	case g == nil:
		m.addGroup(name, m.lastID, unknownCount)
	case r.IntN(30) == 0:
		m.removeGroup(g)
	default:
		name, id := fmt.Sprint(r.IntN(3)), streamID{r.Uint64N(9), 0}
		g.touch(name, r.Int64())
		g.setPending(pending{id, name, r.Int64(), 1})
		g.acknowledge(streamID{r.Uint64N(30), 0})
		if r.IntN(10) == 0 {
			g.removeConsumer(name)
		}
	}
}

func (m *streamModel) check(t *testing.T, r *rand.Rand) {
	t.Helper()
	from := r.IntN(len(m.ids) + 1)
	want := slices.Clone(m.ids[from : from+r.IntN(len(m.ids)-from+1)])
	if len(want) > 0 {
		var got []streamID
		reversed := r.IntN(2) == 0
		m.each(want[0], want[len(want)-1], reversed, func(e streamEntry) bool {
			if line := bytes.Join(e.fields(nil), []byte(" ")); string(line) != m.fields[e.id] {
				t.Fatalf("%v has %q, want %q", e.id, line, m.fields[e.id])
			}
			got = append(got, e.id)
			return true
		})
		if reversed {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) || m.firstID() != m.ids[0] ||
			m.lastEntry().id != m.ids[len(m.ids)-1] {
			t.Fatalf("got %v, want %v", got, want)
		}
		if _, ok := m.get(want[0]); !ok {
			t.Fatalf("%v is not found", want[0])
		}
	}
	d := decoder{data: saved(m.stream)}
	loaded := loadStream(&d)
	if m.length != len(m.ids) || d.failed || loaded.size() != m.size() ||
		!bytes.Equal(saved(loaded), saved(m.stream)) {
		t.Fatalf("%d entries of %d; %d bytes, and %d after a checkpoint", m.length, len(m.ids),
			m.size(), loaded.size())
	}
}

// A stream and its copy both go on changing, and neither sees a change of the other.
func TestStreamCopies(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	both := [2]*streamModel{{stream: newStream(), fields: map[streamID]string{}}}
	for range 300 {
		m := both[0]
		both[1] = &streamModel{m.clone().(*stream), slices.Clone(m.ids), map[streamID]string{}}
		for id, line := range m.fields {
			both[1].fields[id] = line
		}
		for range 8 {
			i := r.IntN(2)
			other, size := saved(both[1-i].stream), both[1-i].size()
			both[i].change(r)
			if !bytes.Equal(saved(both[1-i].stream), other) || both[1-i].size() != size {
				t.Fatal("a change of one has changed the other")
			}
		}
		both[0].check(t, r)
		both[1].check(t, r)
		both[0] = both[r.IntN(2)]
	}
}
