package replica

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// The times of onDisks, in its steps of a millisecond.
const (
	readTimeoutMs   = 10
	leaderTimeoutMs = 50
	diskWaitMs      = 2000 // two leases
)

// onDisks is a replica whose leader and three durable acceptors answer as its fields say.
type onDisks struct {
	*feedReads
	remote  bool // the reads are remote queries
	machine batched
	began   int // reads
	inbox   []paxos.Message

	reachable wire.NodeSet // the acceptors that answer a Hi
	leased    wire.NodeSet // those of them that answer a Read
	markFlags uint8
	accepted  paxos.Instance // their high watermark

	ballot   paxos.Ballot   // of the heartbeats; 0: none come
	proposed paxos.Instance // their high watermark
}

var allAcceptors = wire.SetOfAll([]paxos.NodeID{1, 3, 4})

// forReadsAndQueries runs a test with local reads, and again with remote queries.
func forReadsAndQueries(t *testing.T, name string, test func(*testing.T, *onDisks)) {
	for _, kind := range []string{"reads", "queries"} {
		t.Run(name+"/"+kind, func(t *testing.T) {
			members := paxos.Members{Acceptors: []paxos.NodeID{1, 3, 4},
				Proposers: []paxos.NodeID{1}, Learners: []paxos.NodeID{2}, Durable: true}
			d := &onDisks{feedReads: newFeedReadsOf(members, leaderTimeoutMs*1e6),
				remote: kind == "queries", reachable: allAcceptors, leased: allAcceptors,
				ballot: wire.MakeBallot(1, 1), inbox: make([]paxos.Message, 0, 64)}
			d.out.Log = make([]paxos.Record, 0, 16)
			d.applier.machine = &d.machine
			d.service.client.MaxValue = call.MaxValue
			d.service.serveCalls(1)
			d.run(5)
			test(t, d)
		})
	}
}

func (d *onDisks) read() {
	d.began++
	if d.remote {
		d.service.callee.Query(callsOf(uint64(d.began), "a"), false)
	} else {
		d.add(newRead(func() { d.machine.Query(nil) }))
	}
}

// run takes some steps. Each message is answered in the next one.
func (d *onDisks) run(ms int) {
	for range ms {
		if d.ballot != 0 {
			d.inbox = append(d.inbox, paxos.Message{Kind: wire.KindHeartbeat, From: 1,
				Ballot: d.ballot, High: d.proposed, Epoch: wire.FirstEpoch})
		}
		d.out.Room = 1 << 20 // in the learner's journal
		d.step(d.inbox...)
		d.inbox = d.inbox[:0]
		for _, m := range d.out.Now {
			answer := d.answer(d.accepted)
			answer.From = m.To
			switch {
			case !d.reachable.Has(m.To):
				continue
			case m.Kind == wire.KindHi && m.Flags&wire.FlagUpdate == 0:
				answer.Kind = wire.KindOK
			case m.Kind == wire.KindRead && d.leased.Has(m.To):
				answer.Flags = d.markFlags
			default:
				continue
			}
			d.inbox = append(d.inbox, answer)
		}
	}
}

// readFor begins a read every 5 ms.
func (d *onDisks) readFor(ms int) {
	for range ms / 5 {
		d.read()
		d.run(5)
	}
}

// propose has the acceptors accept an instance. Their votes wait for their disks until commit.
func (d *onDisks) propose() {
	d.inbox = append(d.inbox, paxos.Message{Kind: wire.KindAccept, From: 1, Ballot: d.ballot,
		Instance: d.proposed})
	d.proposed++
	d.accepted = d.proposed
}

func (d *onDisks) commit(i paxos.Instance) {
	list := make([]byte, wire.AcceptedEntrySize)
	wire.PutAcceptedRange(list, wire.AcceptedRange{First: i, Count: 1})
	for _, id := range []paxos.NodeID{1, 3} {
		d.inbox = append(d.inbox, paxos.Message{Kind: wire.KindAccepted, From: id, FromSeat: 1,
			FromIncarnation: 1, Ballot: d.ballot, Data: list})
	}
}

// entries returns how many values the replica has queued for the log.
func (d *onDisks) entries() (n int) {
	for r := d.queue.first; r != nil; r = r.next {
		n++
	}
	return n
}

// allRunWithoutTheLog checks that all reads run, now that nothing holds them up.
func (d *onDisks) allRunWithoutTheLog(t *testing.T) {
	t.Helper()
	d.run(2 * readTimeoutMs)
	if ran := len(d.machine.seen); ran != d.began || d.entries() != 0 {
		t.Errorf("%d of %d reads ran, and they made %d log entries", ran, d.began, d.entries())
	}
}

// fallsBack checks that the next log entry comes within a range of milliseconds.
func (d *onDisks) fallsBack(t *testing.T, minMs, maxMs int) {
	t.Helper()
	before := d.entries()
	if d.run(minMs); d.entries() != before {
		t.Fatalf("a read goes through the log within %d ms", minMs)
	}
	if d.run(maxMs - minMs); d.entries() == before {
		t.Fatalf("no read goes through the log within %d ms", maxMs)
	}
}

func TestWaitForTheDiskLeaseMakesNoEntry(t *testing.T) {
	for _, diskMs := range []int{30, 400, 900} {
		forReadsAndQueries(t, fmt.Sprint(diskMs), func(t *testing.T, d *onDisks) {
			d.reachable = wire.SetOf(1) | wire.SetOf(3) // a bare quorum
			d.leased = 0
			d.readFor(diskMs)
			if _, flags := d.service.callee.Limit(d.now); flags&call.Stalled != 0 {
				t.Error("the replica sends its callers elsewhere")
			}
			d.leased = allAcceptors
			d.allRunWithoutTheLog(t)
		})
	}
}

func TestWaitForACommitMakesNoEntry(t *testing.T) {
	for _, diskMs := range []int{30, 400, 900} {
		forReadsAndQueries(t, fmt.Sprint(diskMs), func(t *testing.T, d *onDisks) {
			for i := range paxos.Instance(4) {
				d.propose()
				d.readFor(diskMs)
				d.commit(i)
			}
			d.allRunWithoutTheLog(t)
		})
	}
}

// A read that is late already gives the leader a timeout to show that it has proposed the index.
func TestAnswersThatOvertakeAnAcceptMakeNoEntry(t *testing.T) {
	forReadsAndQueries(t, "lease", func(t *testing.T, d *onDisks) {
		d.leased = 0
		d.readFor(100)
		d.leased = allAcceptors
		d.accepted = 1
		for d.l.ReadAnswered() == 0 {
			d.run(1)
		}
		d.run(readTimeoutMs / 2)
		d.propose()
		d.run(100)
		d.commit(0)
		d.allRunWithoutTheLog(t)
	})
}

func TestShortSilenceMakesNoEntry(t *testing.T) {
	forReadsAndQueries(t, "lease", func(t *testing.T, d *onDisks) {
		d.leased = 0
		d.readFor(100)
		d.reachable = 0
		d.readFor(leaderTimeoutMs / 2)
		d.reachable = allAcceptors
		d.readFor(100)
		d.leased = allAcceptors
		d.allRunWithoutTheLog(t)
	})
}

func TestFallbackWithoutAQuorumIsPrompt(t *testing.T) {
	forReadsAndQueries(t, "from the start", func(t *testing.T, d *onDisks) {
		d.reachable = wire.SetOf(1)
		d.read()
		d.fallsBack(t, readTimeoutMs, 2*readTimeoutMs+1)
		if d.remote { // the next no-op waits for this one
			d.queue.prompt = func() {}
			d.queue.first.read()
		}
		d.read()
		d.fallsBack(t, readTimeoutMs, readTimeoutMs+1)
	})
	forReadsAndQueries(t, "during a wait for disks", func(t *testing.T, d *onDisks) {
		d.leased = 0
		d.readFor(100)
		d.reachable = wire.SetOf(1)
		d.fallsBack(t, 0, leaderTimeoutMs+2*readTimeoutMs)
	})
	forReadsAndQueries(t, "with a doubtful log", func(t *testing.T, d *onDisks) {
		d.reachable = wire.SetOf(1) | wire.SetOf(3)
		d.markFlags = wire.FlagDoubt
		d.read()
		d.fallsBack(t, readTimeoutMs, 2*readTimeoutMs+1)
	})
}

func TestFallbackForAnUnchosenInstanceIsPrompt(t *testing.T) {
	forReadsAndQueries(t, "never proposed by this leader", func(t *testing.T, d *onDisks) {
		d.accepted = 1
		d.readFor(readTimeoutMs) // later answers do not postpone the first read
		d.fallsBack(t, 0, 2)
	})
	forReadsAndQueries(t, "dropped by the next leader", func(t *testing.T, d *onDisks) {
		d.propose()
		d.readFor(100)
		d.ballot = wire.MakeBallot(2, 1)
		d.proposed = 0
		d.fallsBack(t, 0, 1)
	})
	forReadsAndQueries(t, "proposed by a silent leader", func(t *testing.T, d *onDisks) {
		d.propose()
		d.readFor(100)
		d.ballot = 0
		d.fallsBack(t, leaderTimeoutMs, 2*leaderTimeoutMs+1)
	})
}

func TestWaitForDisksIsLimited(t *testing.T) {
	forReadsAndQueries(t, "lease", func(t *testing.T, d *onDisks) {
		d.leased = 0
		d.read()
		d.fallsBack(t, diskWaitMs, diskWaitMs+readTimeoutMs)
	})
	forReadsAndQueries(t, "commit", func(t *testing.T, d *onDisks) {
		d.propose()
		d.read()
		d.fallsBack(t, diskWaitMs, diskWaitMs+readTimeoutMs)
	})
}

// The client has no value in flight, so it cannot say why a read times out.
func TestLateReadIsExplained(t *testing.T) {
	forReadsAndQueries(t, "lease", func(t *testing.T, d *onDisks) {
		d.leased = 0
		d.readFor(100)
		if text := d.service.explain(""); strings.Contains(text, "disks") == d.remote {
			t.Errorf("the diagnosis is %q", text)
		}
		d.leased = allAcceptors
		if d.run(2 * readTimeoutMs); d.service.explain("") != "" {
			t.Errorf("after the wait the diagnosis is %q", d.service.explain(""))
		}
	})
}

func TestWaitForDisksAllocatesNothing(t *testing.T) {
	forReadsAndQueries(t, "lease", func(t *testing.T, d *onDisks) {
		d.leased = 0
		d.read()
		if n := testing.AllocsPerRun(20, func() { d.run(readTimeoutMs) }); n != 0 {
			t.Errorf("%v allocations in each timeout", n)
		}
	})
}
