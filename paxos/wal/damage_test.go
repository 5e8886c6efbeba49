package wal

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// grown returns a model whose log has several segments, and the recovery of its log.
func grown(t *testing.T, seed uint64) (*model, *Recovery) {
	m := newModel(t, seed)
	m.until(func() bool {
		return m.log.usage.inUse.Load() >= 3*int64(m.cfg.Segment) && m.log.next.at.block >= 3
	})
	r, err := Recover(m.disk, m.cfg)
	if err != nil {
		t.Fatal(err)
	}
	return m, r
}

// A flipped bit in any group commit but the last is damage, and the error says where. In the last
// one it is a torn write. Anywhere else it does not matter.
func TestRot(t *testing.T) {
	for seed := range uint64(60) {
		m, intact := grown(t, seed)
		for range 40 {
			disk := m.disk.clone()
			segment := 1 + m.random.IntN(len(disk.segments))
			at := m.random.IntN(m.cfg.Segment)
			disk.segments[segment][at] ^= 1 << m.random.IntN(8)
			r, err := Recover(disk, m.cfg)

			hit := -1
			for i, g := range intact.groupCommits {
				if int(g.at.segment) == segment && int64(at) >= g.at.offset() &&
					int64(at) < g.at.offset()+int64(g.size()) {
					hit = i
				}
			}
			var damage *DamageError
			switch {
			case hit == -1 && (err != nil || r.newest().sequence != intact.newest().sequence):
				t.Errorf("a bit that is not needed: %v", err)
			case hit == len(intact.groupCommits)-1 &&
				(err != nil || r.newest().sequence != intact.newest().sequence-1):
				t.Errorf("a bit of the last group: %v", err)
			case hit == -1 || hit == len(intact.groupCommits)-1:
			case !errors.As(err, &damage):
				t.Errorf("group %d of %d: %v", hit, len(intact.groupCommits), err)
			case damage.Segment != segment || damage.Offset != intact.groupCommits[hit].at.offset():
				t.Errorf("group %d at %+v: %+v", hit, intact.groupCommits[hit].at, damage)
			}
			if t.Failed() {
				t.Fatalf("seed %d, bit at %d of segment %d", seed, at, segment)
			}
		}
	}
}

// Damage to the very first group commit is found if any other follows. Else there is no log.
func TestRotOfFirstGroup(t *testing.T) {
	m := newModel(t, 1)
	m.disk.segments[1][BlockSize/2]++
	if _, err := Recover(m.disk, m.cfg); !errors.Is(err, ErrNone) {
		t.Errorf("a new log: %v", err)
	}
	m.until(func() bool { return m.log.Written() > 0 })
	var damage *DamageError
	if _, err := Recover(m.disk, m.cfg); !errors.As(err, &damage) ||
		damage.Segment != 1 || damage.Offset != 0 {
		t.Errorf("a log of one segment: %v", err)
	}
}

// A disk may lose a group commit that it has confirmed, and keep a part of the next one. That is
// damage.
func TestLostGroup(t *testing.T) {
	m, _ := grown(t, 5)
	op := Op{}
	for {
		for m.log.Room() >= 2*outbox.LogSize(m.cfg.Largest) {
			m.step()
		}
		if op, _ = m.log.Next(m.now); len(op.data) >= 2*BlockSize {
			break
		}
		m.log.Done(m.now, op.Do(m.disk))
	}
	copy(m.disk.segments[int(op.segment)][op.offset:], op.data[:BlockSize])
	r, err := Recover(m.disk, m.cfg)
	if err != nil || r.Torn() == "" {
		t.Fatalf("without the loss: %v", err)
	}
	last := r.newest()
	clear(m.disk.segments[int(last.at.segment)][last.at.offset():][:last.size()])
	var damage *DamageError
	if _, err := Recover(m.disk, m.cfg); !errors.As(err, &damage) ||
		damage.Sequence != last.sequence || damage.Offset != last.at.offset() {
		t.Fatalf("%+v, want group %d at %+v", err, last.sequence, last.at)
	}
}

// The inside of a value may look like a group commit, and a disk may write to a wrong place.
// Neither is taken for a group commit of the log.
func TestImitations(t *testing.T) {
	m, r := grown(t, 1)
	last := r.newest()
	b := make([]byte, BlockSize)
	copy(b, m.disk.segments[int(last.at.segment)][last.at.offset():])
	free := place{segment: last.at.segment, block: last.at.block + 2}

	for _, c := range []struct {
		name   string
		change func(h *header)
	}{
		{"of another log", func(h *header) {
			h.log = 1
			h.at = free
			h.sequence = h.sequence + 5
		}},
		{"of another place", func(h *header) { h.sequence += 5 }},
		{"that an earlier recovery has cut", func(h *header) { h.at = free }},
	} {
		h := last.header
		c.change(&h)
		h.put(b)
		for range 10 { // a map has any order
			disk := m.disk.clone()
			at := disk.segments[int(free.segment)][free.offset():]
			copy(at, b)
			at[headerSize] += byte(h.sequence - last.sequence - 5) // the cut one is not whole
			r, err := Recover(disk, m.cfg)
			if err != nil || r.newest().sequence != last.sequence || r.Torn() != "" {
				t.Fatalf("a group %s: %v, %s", c.name, err, r.Torn())
			}
		}
	}
}

// A valid group commit of the right number and place is damage if the next one did not follow it.
func TestOtherHistory(t *testing.T) {
	m, r := grown(t, 1)
	var kept []byte
	for i := range 2 {
		l := r.Log()
		for j := range 2 {
			l.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: paxos.Ballot(1000 + i)}},
				0)
			op, _ := l.Next(0)
			if l.Done(0, op.Do(m.disk)); j == 0 && i == 0 {
				kept = bytes.Clone(op.data)
			}
		}
	}
	at := r.newest().at.offset() + int64(r.newest().size())
	copy(m.disk.segments[int(r.newest().at.segment)][at:], kept)
	var damage *DamageError
	if _, err := Recover(m.disk, m.cfg); !errors.As(err, &damage) || damage.Offset != at {
		t.Fatalf("%v, want damage at %d", err, at)
	}
}

// What rots between Recover and Replay is damage too.
func TestRotBeforeReplay(t *testing.T) {
	m, r := grown(t, 1)
	at := r.groupCommits[1].at
	m.disk.segments[int(at.segment)][at.offset()+headerSize]++
	var damage *DamageError
	err := r.Replay(func(*paxos.Record) error { return nil })
	if !errors.As(err, &damage) || damage.Offset != at.offset() {
		t.Fatal(err)
	}
}

// While no segment can be made, the log takes promises and the instance at the low watermark. It
// goes on when the low watermark rises, or when there is room on the disk.
func TestFullDisk(t *testing.T) {
	for seed := range uint64(100) {
		m, _ := grown(t, seed)
		m.disk.full = true
		m.until(func() bool { return m.log.Stats(m.now).Full != "" })
		m.settle()
		if !m.log.Health(m.now).LacksSpace {
			t.Fatalf("seed %d: the full disk is not the cause", seed)
		}
		if room := m.log.Room(); room != outbox.LogSize(m.cfg.Largest) {
			t.Fatalf("seed %d: room for %d bytes", seed, room)
		}
		promise := paxos.Record{Kind: outbox.RecordPromise, Ballot: m.state.Promised + 1}
		m.log.Append([]paxos.Record{promise}, m.state.Low)
		m.settle()
		if m.log.Written() != m.log.Appended() {
			t.Fatalf("seed %d: a promise finds no room", seed)
		}
		if seed%2 == 0 {
			m.disk.full = false
			m.now += createAgainNs
		}
		m.log.Append(nil, m.state.Low+modelWindow)
		m.settle()
		if s := m.log.Stats(m.now); s.Full != "" || s.LacksSpace || m.log.Room() != m.cfg.Memory {
			t.Fatalf("seed %d: it does not go on: %+v", seed, s)
		}
	}
}

// A file system that copies on write needs room for every write. The log waits until there is some,
// and has lost nothing.
func TestFullDiskThatCopiesOnWrite(t *testing.T) {
	for seed := range uint64(60) {
		m, _ := grown(t, seed)
		m.disk.full, m.disk.copies = true, true
		m.until(func() bool { return m.log.Stats(m.now).Full != "" })
		written := m.log.Written()
		for range 20 {
			m.step()
			m.now = max(m.now, m.log.IdleAt())
			m.write()
		}
		if s := m.log.Stats(m.now); s.Failed != "" || m.log.Written() != written ||
			m.log.Room() > outbox.LogSize(m.cfg.Largest) {
			t.Fatalf("seed %d: it does not wait: %+v", seed, s)
		}
		if seed%3 == 0 {
			m.crash()
		}
		m.disk.full = false
		m.now += createAgainNs
		m.settle()
		if s := m.log.Stats(m.now); s.Full != "" || m.log.Written() != m.log.Appended() ||
			m.log.Room() != m.cfg.Memory {
			t.Fatalf("seed %d: it does not go on: %+v", seed, s)
		}
		m.crash()
	}
}

// A journal, for which nobody waits, takes records at full speed until a full disk has no room.
func TestJournalOnAFullDisk(t *testing.T) {
	cfg := smallConfig(100)
	cfg.PauseNs = 1
	disk := newMemory(cfg.Segment)
	l, err := New(disk, cfg, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	disk.full = true
	r := []paxos.Record{{Kind: outbox.RecordAccept, Data: make([]byte, 100)}}
	now := int64(createAgainNs)
	for l.Room() >= outbox.LogSize(100) {
		l.Append(r, 0)
		for op, ok := l.Next(now); ok; op, ok = l.Next(now) {
			l.Done(now, op.Do(disk))
			now += 2 * cfg.PauseNs
		}
		if l.Written() == l.Appended() && l.Room() != cfg.Memory {
			t.Fatalf("it has room for %d bytes, want %d", l.Room(), cfg.Memory)
		}
	}
	if s := l.Stats(now); s.Full == "" || int64(s.Bytes) != s.DiskBytes-BlockSize {
		t.Errorf("it did not use what the disk has: %+v", s)
	}
}

// Whatever is appended within Room reaches a full disk if the low watermark rises in the end.
func TestFullDiskDoesNotJam(t *testing.T) {
	for seed := range uint64(60) {
		m := newModel(t, seed)
		m.disk.full = true
		for range 1000 {
			m.step()
			if m.random.IntN(3) == 0 {
				m.write()
			}
		}
		m.state.Low += modelWindow
		m.step()
		m.settle()
		if m.log.Written() != m.log.Appended() {
			t.Fatalf("seed %d: %+v", seed, m.log.Stats(m.now))
		}
	}
}

// After a failed write nothing moves any more, and a restart finds what was written before.
func TestFailedWrite(t *testing.T) {
	m, _ := grown(t, 1)
	m.settle()
	written := m.log.Written()
	m.disk.broken = true
	m.step()
	for m.log.Appended() == written {
		m.step()
	}
	m.settle()
	m.disk.broken = false
	m.now += 10 * createAgainNs
	m.settle()
	if s := m.log.Stats(m.now); m.log.Written() != written || m.log.Room() != 0 ||
		!strings.Contains(s.Failed, errBroken.Error()) {
		t.Fatalf("written %d, then %d, room for %d: %+v", written, m.log.Written(), m.log.Room(), s)
	}
	m.crash()
}

// A log is recovered only by its own node.
func TestForeignLog(t *testing.T) {
	m := newModel(t, 1)
	m.cfg.Identity.Node++
	if _, err := Recover(m.disk, m.cfg); err == nil || !strings.Contains(err.Error(), "node 2") {
		t.Fatal(err)
	}
	if _, err := Recover(newMemory(m.cfg.Segment), m.cfg); !errors.Is(err, ErrNone) {
		t.Fatal(err)
	}
}
