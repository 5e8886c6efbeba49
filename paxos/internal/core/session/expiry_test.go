package session

import (
	"math/rand"
	"slices"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

func openOf(c wire.ClientID, token uint64) *wire.Value {
	return &wire.Value{Client: c, Kind: wire.ValueOpen, Data: le.AppendUint64(nil, token)}
}

func idOf(node wire.NodeID, n int) wire.ClientID { return wire.MakeClientID(node, uint64(n)<<6) }

func startOf(n int) uint64 { return wire.StartToken(uint64(n) << 32) }

func valueOf(t *Table, c wire.ClientID) *wire.Value {
	return &wire.Value{Client: c, Generation: t.Of(c).generation, Sequence: 1, Oldest: 1}
}

func TestOrderOfEviction(t *testing.T) {
	replica := wire.ForCommands(idOf(1, 1))
	idle := idOf(2, 9)
	lessIdle := idOf(2, 2)
	active := idOf(2, 3)
	killed := idOf(3, 1)
	olderRelease := idOf(3, 2)
	revived := idOf(3, 3)
	table := NewTable(7, wire.SessionIdle)
	table.Upgrade(0)
	for i, c := range []wire.ClientID{replica, active, idle, lessIdle, killed, revived} {
		table.Change(openOf(c, startOf(1)), wire.Instance(i))
	}
	table.SetTime(11e9)
	table.Change(openOf(olderRelease, 7), 6)
	table.Apply(valueOf(&table, active), 7)
	table.Apply(valueOf(&table, killed), 7)
	table.Apply(valueOf(&table, revived), 8)
	for n, victim := range []wire.ClientID{killed, idle, lessIdle} {
		late := valueOf(&table, victim)
		a := table.Change(openOf(idOf(wire.NodeID(3+n), 10), startOf(2)), 9)
		fresh, status := table.Apply(late, 9)
		if a.Status != wire.StatusOpened || fresh || status != wire.StatusUnknown {
			t.Fatalf("open %d: %v; a value of session %x: %v", n, a.Status, victim, status)
		}
		table.Apply(valueOf(&table, revived), 9)
	}
	if !table.Refuses(10, 21e9) || table.Refuses(10, 22e9) {
		t.Error("the other sessions are not active for just ten seconds")
	}
	table.Change(openOf(wire.ForCommands(idOf(1, 2)), startOf(2)), 10)
	if table.Of(replica) != nil {
		t.Error("a replica that has restarted does not replace its own session")
	}
}

// Below the level a table decides as earlier releases do, and writes what they write.
func TestNoEvictionBelowItsLevel(t *testing.T) {
	table := NewTable(1, wire.SessionIdle)
	table.Change(openOf(wire.ForCommands(idOf(1, 1)), startOf(1)), 0)
	a := table.Change(openOf(idOf(1, 2), startOf(2)), 1)
	var saved [EntrySize]byte
	table.Save(saved[:])
	if a.Status != wire.StatusNoRoom || le.Uint32(saved[36:]) != 0 || !table.Refuses(2, 99e9) {
		t.Errorf("status %v, and the entry %x", a.Status, saved[:40])
	}
	if table.Upgrade(0); !table.Refuses(2, 99e9) {
		t.Error("after the upgrade, time ends the session of a replica")
	}
}

// A table that is loaded before each step has another layout, and remembers no start.
func TestCheckpointsEvictAlike(t *testing.T) {
	const size = 12
	entries := func(t *Table) [][]byte {
		b := make([]byte, size*EntrySize)
		return slices.SortedFunc(slices.Chunk(b[:t.Save(b)], EntrySize), slices.Compare)
	}
	r, now := rand.New(rand.NewSource(1)), wire.Time(0)
	a, b := NewTable(size, 200), NewTable(size, 200)
	statuses := map[wire.Status]int{}
	for n := range wire.Instance(8000) {
		b.Reset(a.Opened)
		if !b.Load(slices.Concat(entries(&a)...)) {
			t.Fatal("the checkpoint cannot be loaded")
		}
		now += r.Int63n(4e8)
		a.SetTime(now)
		b.SetTime(now)
		c := idOf(wire.NodeID(1+r.Intn(3)), r.Intn(6))
		if r.Intn(8) == 0 {
			c = wire.ForCommands(c)
		}
		v := openOf(c, []uint64{startOf(1), startOf(1), startOf(2), r.Uint64()}[r.Intn(4)])
		if a.Of(c) != nil && r.Intn(4) > 0 {
			a.Apply(valueOf(&a, c), n/2)
			b.Apply(valueOf(&b, c), n/2)
		} else {
			if s := a.Of(c); s != nil {
				v.Generation = s.generation
			}
			statuses[a.Change(v, n/2).Status]++
			b.Change(v, n/2)
		}
		if !slices.EqualFunc(entries(&a), entries(&b), slices.Equal) {
			t.Fatalf("the tables differ after step %d", n)
		}
	}
	if statuses[wire.StatusNoRoom] < 400 || statuses[wire.StatusOpened] < 400 {
		t.Errorf("the answers were %v", statuses)
	}
}
