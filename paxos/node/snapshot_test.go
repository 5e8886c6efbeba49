package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// diary is an application that remembers all that it got.
type diary struct {
	entries []uint64
	frozen  int // states
	fails   int // Restore fails so many times
}

// padding makes the state larger than a burst.
const padding = 3<<20 + 77

func (d *diary) Checkpoint() func(io.Writer) error {
	d.frozen++
	entries := slices.Clone(d.entries)
	return func(w io.Writer) error {
		_, err := w.Write(make([]byte, padding))
		return errors.Join(err, binary.Write(w, binary.LittleEndian, entries))
	}
}

func (d *diary) Restore(r io.Reader) error {
	d.entries = nil
	if d.fails > 0 {
		d.fails--
		return errors.New("a bad day")
	}
	b, err := io.ReadAll(r)
	for b = b[min(padding, len(b)):]; len(b) >= 8; b = b[8:] {
		d.entries = append(d.entries, binary.LittleEndian.Uint64(b))
	}
	return err
}

// exchange is learners 5, 6 and 7, each in a process of its own, and a network between them.
type exchange struct {
	t        *testing.T
	learners map[paxos.NodeID]*rig
	diaries  map[paxos.NodeID]*diary
	random   *rand.Rand
	now      paxos.Time
	next     paxos.Instance
	kept     int // percent of the frames that arrive
	doubled  int // percent that arrive twice
	shuffled bool
	late     paxos.Time   // how long frames are under way beyond a cycle
	parts    int          // StateParts that arrived
	size     int          // of values
	hangs    paxos.NodeID // its disk writes nothing
	change   func(from paxos.NodeID, m *paxos.Message)
	delayed  []delayedFrame
}

type delayedFrame struct {
	due      paxos.Time
	from, to paxos.NodeID
	data     []byte
}

func newExchange(t *testing.T, storage cluster.Storage,
	applications ...func(id paxos.NodeID, s *Spec)) *exchange {
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Storage = storage
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	for id, roles := range []cluster.Roles{cluster.Acceptor, cluster.Acceptor, cluster.Acceptor,
		cluster.Proposer, cluster.Learner, cluster.Learner, cluster.Learner} {
		n := cluster.NewNode(uint16(id+1), roles)
		n.Endpoint = fmt.Sprint("e", id+1)
		f.Nodes = append(f.Nodes, n)
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	x := &exchange{t: t, learners: map[paxos.NodeID]*rig{}, diaries: map[paxos.NodeID]*diary{},
		random: rand.New(rand.NewPCG(1, 2)), kept: 100, size: 5}
	for id := paxos.NodeID(5); id <= 7; id++ {
		x.start(id, f, applications...)
	}
	return x
}

func (x *exchange) start(id paxos.NodeID, f *cluster.File,
	applications ...func(id paxos.NodeID, s *Spec)) {
	x.t.Helper()
	d := &diary{}
	x.diaries[id] = d
	x.learners[id] = newRig(x.t, f, fmt.Sprint("e", id), func(s *Spec) {
		s.Deliver = func(_ paxos.NodeID, v *paxos.Delivery) {
			d.entries = append(d.entries, v.Sequence)
		}
		s.States = func(paxos.NodeID) State { return d }
		for _, change := range applications {
			change(id, s)
		}
	})
	x.learners[id].node.disk.wakeWriter = func(*wal.Log) {} // pass writes
	x.now = max(x.now, x.learners[id].now)
}

func (x *exchange) roleOf(id paxos.NodeID) *learnerRole {
	return x.learners[id].roleOf(id, cluster.Learner).owner.learner
}

func (x *exchange) learner(id paxos.NodeID) *paxos.Learner {
	return x.roleOf(id).Learner
}

// choose has the next instance chosen, and tells some learners. The first one opens a session.
func (x *exchange) choose(low paxos.Instance, ids ...paxos.NodeID) {
	v := paxos.Value{Client: 9, Sequence: uint64(x.next), Oldest: uint64(x.next), Generation: 1,
		Node: 1, Data: make([]byte, x.size)}
	if x.next == 0 {
		v = paxos.Value{Client: 9, Node: 1, Kind: paxos.ValueOpen,
			Data: make([]byte, wire.TokenSize)}
	}
	x.chooseValue(&v, low, ids...)
}

func (x *exchange) chooseValue(v *paxos.Value, low paxos.Instance, ids ...paxos.NodeID) {
	batch := make([]byte, paxos.ValueOverhead+len(v.Data))
	paxos.PutValue(batch, 0, v)
	b := wire.MakeBallot(1, 4)
	votes := make([]byte, 16)
	binary.LittleEndian.PutUint64(votes, uint64(x.next))
	votes[8] = 1
	for _, id := range ids {
		r := x.learners[id]
		r.ports["e4"].In = append(r.ports["e4"].In, r.frame(4, id, paxos.Message{
			Kind: wire.KindAccept, Ballot: b, Instance: x.next, Low: low,
			Total: uint32(len(batch)), Data: batch}))
		for from := paxos.NodeID(1); from <= 2; from++ {
			r.ports[fmt.Sprint("e", from)].In = append(r.ports[fmt.Sprint("e", from)].In,
				r.frame(from, id, paxos.Message{Kind: wire.KindAccepted, Ballot: b, Data: votes}))
		}
	}
	x.next++
}

// pass lets 100 µs pass: each of the learners has a cycle, and gets what the others sent before.
func (x *exchange) pass(ids ...paxos.NodeID) {
	x.now += 100_000
	for _, id := range ids {
		r := x.learners[id]
		r.now = x.now
		r.cycle()
		r.node.Logs(func(l *wal.Log, s wal.Store) {
			if x.hangs == id {
				return
			}
			if op, ok := l.Next(r.now); ok {
				l.Done(r.now, op.Do(s))
			}
		})
		for to := paxos.NodeID(5); to <= 7; to++ {
			if to == id {
				continue
			}
			for _, data := range r.ports["e"+strconv.Itoa(int(to))].Sent {
				x.delayed = append(x.delayed, delayedFrame{x.now + x.late, id, to, data})
			}
		}
		for _, port := range r.ports { // what goes to other nodes is not read
			port.Sent = nil
		}
	}
	if x.shuffled {
		x.random.Shuffle(len(x.delayed), func(i, k int) {
			x.delayed[i], x.delayed[k] = x.delayed[k], x.delayed[i]
		})
	}
	ahead := x.delayed[:0]
	for _, f := range x.delayed {
		if f.due > x.now {
			ahead = append(ahead, f)
			continue
		}
		for copies := 1; copies > 0 && x.random.IntN(100) < x.kept; copies-- {
			if x.random.IntN(100) < x.doubled {
				copies++
			}
			x.arrive(f)
		}
	}
	x.delayed = ahead
}

func (x *exchange) arrive(f delayedFrame) {
	r := x.learners[f.to]
	_, rest, drop := r.node.parse(f.data)
	var messages []paxos.Message
	for len(rest) > 0 && drop == paxos.DropNone {
		var m paxos.Message
		rest, drop = paxos.Decode(rest, &m)
		if m.Kind == wire.KindStatePart {
			x.parts++
		}
		if m.Kind == wire.KindStateAsk { // these tests are about snapshots
			m.Flags &^= wire.FlagLog
		}
		if x.change != nil {
			x.change(f.from, &m)
		}
		messages = append(messages, m)
	}
	if drop != paxos.DropNone {
		x.t.Fatal(drop)
	}
	port := r.ports[fmt.Sprint("e", f.from)]
	port.In = append(port.In, r.frame(f.from, f.to, messages...))
}

// takesState has learner 7 begin when 300 instances are trimmed, while more are delivered, and
// checks that it ends level with the others.
func (x *exchange) takesState(givers ...paxos.NodeID) {
	x.t.Helper()
	x.trims(givers...)
	x.follow(givers...)
}

// trims has 300 instances delivered by some learners and trimmed, and learner 7 hears of it.
func (x *exchange) trims(givers ...paxos.NodeID) {
	for range 300 {
		x.choose(0, givers...)
	}
	for range 40 { // a cycle receives 32 frames
		x.pass(givers...)
	}
	x.choose(300, append(givers, 7)...)
}

// follow runs learner 7 and others until all are level, while more values are delivered.
func (x *exchange) follow(givers ...paxos.NodeID) {
	x.t.Helper()
	all := append([]paxos.NodeID{7}, givers...)
	for k := 0; !x.isLevel(givers[0]); k++ {
		if k == 100_000 {
			x.t.Fatalf("learner 7 is not level after 10 s: %d bytes have come",
				x.roleOf(7).transfer.Taken())
		}
		if k%10 == 0 && x.next < 2000 {
			x.choose(x.next-5, givers...)
		}
		if k%100 == 0 {
			r := x.learners[7]
			r.ports["e4"].In = append(r.ports["e4"].In, r.frame(4, 7, paxos.Message{
				Kind: wire.KindHeartbeat, Ballot: wire.MakeBallot(1, 4), Low: x.next,
			}, paxos.Message{Kind: wire.KindOK}))
		}
		x.pass(all...)
	}
}

func (x *exchange) isLevel(with paxos.NodeID) bool {
	a, _, _ := x.learner(7).Delivered()
	b, _, _ := x.learner(with).Delivered()
	return a == b && x.next >= 2000
}

func (x *exchange) check(with paxos.NodeID) {
	x.t.Helper()
	if got, want := x.diaries[7].entries, x.diaries[with].entries; !slices.Equal(got, want) {
		x.t.Errorf("the application has %d entries, the giver's has %d", len(got), len(want))
	}
	_, _, a := x.learner(7).Delivered()
	_, _, b := x.learner(with).Delivered()
	if a != b {
		x.t.Errorf("hash %x, the giver has %x", a, b)
	}
}

// Parts may be lost, doubled and come in any order.
func TestStateOverABadNetwork(t *testing.T) {
	for _, c := range []struct {
		what          string
		storage       cluster.Storage
		kept, doubled int
		shuffled      bool
	}{
		{"all is well", cluster.StorageMemory, 100, 0, false},
		{"lost", cluster.StorageMemory, 80, 0, false},
		{"doubled", cluster.StorageMemory, 100, 50, false},
		{"reordered", cluster.StorageMemory, 100, 0, true},
		{"all at once", cluster.StorageMemory, 80, 20, true},
		{"all at once, with journals", cluster.StorageWAL, 80, 20, true},
	} {
		t.Run(c.what, func(t *testing.T) {
			x := newExchange(t, c.storage)
			x.kept = c.kept
			x.doubled = c.doubled
			x.shuffled = c.shuffled
			x.takesState(5)
			x.check(5)
			if n := x.diaries[5].frozen; n != 1 {
				t.Errorf("the giver froze its state %d times", n)
			}
		})
	}
}

// Where answers take longer than the time to ask again, the learner waits longer, and little comes
// twice.
func TestStateFromFarAway(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory)
	x.late = 2 * int64(x.learners[7].spec.File.Timing.Retry)
	x.takesState(5)
	x.check(5)
	if most := 3 * padding / 2 / wire.StatePartSize(x.learners[5].node.mtu); x.parts > most {
		t.Errorf("%d parts came, want at most %d", x.parts, most)
	}
}

// A learner whose disk is slow is done with the tail too while values go on.
func TestTailOnASlowDisk(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory)
	r := x.learners[7]
	writes := map[*wal.Work]paxos.Time{}
	r.node.disk.startWrite = func(w *wal.Work) { writes[w] = x.now + 5e6 }
	x.trims(5)
	for taker := x.roleOf(7).transfer; ; {
		for w, due := range writes {
			if x.now >= due {
				delete(writes, w)
				atOnce(w)
			}
		}
		if x.next%10 == 0 {
			r.ports["e4"].In = append(r.ports["e4"].In,
				r.frame(4, 7, paxos.Message{Kind: wire.KindOK}))
		}
		x.choose(300, 5, 7)
		if x.pass(5, 7); !taker.Taking() && x.next > 400 {
			return
		}
		if x.next == 20_000 {
			t.Fatalf("after 2 s it still takes state, and has %d bytes", taker.Taken())
		}
	}
}

// A learner that responds but cannot make a snapshot, since its disk is full, is not asked forever.
func TestGiverWithoutDisk(t *testing.T) {
	for full := paxos.NodeID(5); full <= 6; full++ {
		x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
			if id == full {
				s.StateDir = "/dev/null/no-directory"
			}
		})
		x.takesState(5, 6)
		x.check(5)
	}
}

// A learner that needs a snapshot and cannot write it says so, and installs it once it can.
func TestSnapshotWaitsForTheDisk(t *testing.T) {
	obstacle := filepath.Join(t.TempDir(), "file")
	x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
		if id == 7 {
			s.StateDir = obstacle
		}
	})
	if err := errors.Join(os.RemoveAll(obstacle), os.WriteFile(obstacle, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	told := func() bool {
		s, err := x.learners[7].statusHere()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(fmt.Sprint(s.Trouble), "cannot store an incoming snapshot")
	}
	x.trims(5)
	for range 2000 {
		x.pass(5, 7)
	}
	if !x.learner(7).Behind() || !told() {
		t.Errorf("behind: %v, the status says why: %v", x.learner(7).Behind(), told())
	}
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	x.follow(5)
	x.check(5)
	if told() {
		t.Error("the status still names the disk")
	}
}

// forgetSnapshot makes the sender forget the snapshot that learner 7 is receiving.
func (x *exchange) forgetSnapshot() {
	offer := uint64(0)
	x.change = func(_ paxos.NodeID, m *paxos.Message) {
		switch {
		case m.Kind == wire.KindStateAsk && m.Token != 0 && (offer == 0 || m.Token == offer):
			offer = m.Token
			m.Token++
		case m.Kind == wire.KindStatePart && m.Instance == 0 && m.Token == offer+1:
			m.Token-- // the answer names what was asked for
		}
	}
}

// If the sender dies during a transfer, another learner takes over. An interruption shorter than a
// lease costs nothing, and a restarted sender says at once that it has no such snapshot.
func TestGiverIsGone(t *testing.T) {
	for _, c := range []struct {
		what      string
		gone      paxos.Time
		restarted bool
		frozen    int // snapshots that both senders made
	}{
		{"for a moment", 500e6, false, 1},
		{"for good", 1 << 60, false, 2},
		{"restarted", 0, true, 2},
	} {
		t.Run(c.what, func(t *testing.T) {
			x := newExchange(t, cluster.StorageMemory)
			x.trims(5, 6)
			for x.parts < 100 {
				x.pass(5, 6, 7)
			}
			sender, other := paxos.NodeID(5), paxos.NodeID(6)
			if x.diaries[6].frozen > 0 {
				sender, other = 6, 5
			}
			if c.restarted {
				x.forgetSnapshot()
			}
			for until := x.now + c.gone; x.now < until && x.diaries[other].frozen == 0; {
				x.pass(other, 7)
			}
			x.follow(other, sender)
			x.check(other)
			if n := x.diaries[5].frozen + x.diaries[6].frozen; n != c.frozen {
				t.Errorf("states were frozen %d times, want %d", n, c.frozen)
			}
		})
	}
}

// What is damaged on the way is not restored. If Restore fails, the learner delivers nothing until
// it has another state.
func TestBadState(t *testing.T) {
	for _, c := range []struct {
		what   string
		flag   uint8 // damaged
		fails  int   // Restore
		frozen int
	}{
		{"a damaged checkpoint", 0, 0, 2},
		{"a damaged tail", wire.FlagTail, 0, 2},
		{"an application that cannot be restored", 1, 1, 2},
	} {
		t.Run(c.what, func(t *testing.T) {
			x := newExchange(t, cluster.StorageMemory)
			x.diaries[7].fails = c.fails
			damaged := false
			x.change = func(_ paxos.NodeID, m *paxos.Message) {
				if m.Kind == wire.KindStatePart && m.Flags&wire.FlagTail == c.flag && !damaged &&
					len(m.Data) > 0 {
					m.Data[len(m.Data)/2] ^= 1
					damaged = true
				}
			}
			x.takesState(5)
			x.check(5)
			if n := x.diaries[5].frozen; n != c.frozen {
				t.Errorf("the giver froze its state %d times, want %d", n, c.frozen)
			}
		})
	}
}

// A part of another snapshot is ignored.
func TestPartOfAnotherOffer(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory)
	x.change = func(_ paxos.NodeID, m *paxos.Message) {
		if m.Kind == wire.KindStatePart && x.parts%7 == 0 {
			m.Token++
			m.Data = make([]byte, len(m.Data))
		}
	}
	x.takesState(5)
	x.check(5)
	if n := x.diaries[5].frozen; n != 1 {
		t.Errorf("the giver froze its state %d times", n)
	}
}

// An application has one frozen state at a time: a snapshot waits until the checkpoint is written.
func TestOneFrozenState(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL)
	for x.next < 300 {
		x.choose(0, 5)
	}
	for range 40 {
		x.pass(5)
	}
	r, began := x.learners[5], []*wal.Work(nil)
	r.node.disk.startWrite = func(w *wal.Work) { began = append(began, w) }
	x.roleOf(5).journal.BeginCheckpoint(x.learner(5))
	x.choose(300, 5, 7)
	for range 2000 {
		x.pass(5, 7)
	}
	if n := x.diaries[5].frozen; n != 1 || len(began) != 1 {
		t.Errorf("%d states are frozen, and %d writes began", n, len(began))
	}
	r.node.disk.startWrite = atOnce
	for _, w := range began {
		atOnce(w)
	}
	x.follow(5)
	x.check(5)
}

// A learner that is behind again soon goes on with the tail.
func TestBehindAgain(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory)
	x.takesState(5)
	r := x.learners[7]
	for x.roleOf(7).transfer.Taking() {
		r.ports["e4"].In = append(r.ports["e4"].In,
			r.frame(4, 7, paxos.Message{Kind: wire.KindOK}))
		x.pass(5, 7)
	}
	x.change = func(_ paxos.NodeID, m *paxos.Message) {
		if m.Kind == wire.KindStateAsk && m.Sequence == 0 {
			t.Error("it asks for everything again")
		}
	}
	for range 100 {
		x.choose(x.next, 5)
		x.pass(5)
	}
	x.choose(x.next, 5, 7)
	x.follow(5)
	x.check(5)
	if n := x.diaries[5].frozen; n != 1 {
		t.Errorf("the giver froze its state %d times", n)
	}
}
