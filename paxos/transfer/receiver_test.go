package transfer

import (
	"slices"
	"syscall"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// A quarantined learner asks only the replicas whose digest matched, however long they are silent.
func TestQuarantinedLearnerAsksItsSources(t *testing.T) {
	members := paxos.Members{Acceptors: []paxos.NodeID{1}, Proposers: []paxos.NodeID{1}}
	l := paxos.NewLearner(paxos.LearnerConfig{ID: 5, Members: members, Window: 16,
		ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 100, Retry: 1}, 0)
	x := New(Config{Learner: 5, Others: []paxos.NodeID{1, 2, 3, 4}, MTU: 536, Retry: 1, Lease: 100})
	sources := paxos.SetOf(1) | paxos.SetOf(3)
	l.Quarantine()
	x.Restrict(true, sources)
	var asked paxos.NodeSet
	out := paxos.NewOutbox()
	for now := range paxos.Time(1000) {
		out.Reset()
		x.Step(now, l, nil, out, Disk{Saved: true})
		for _, m := range out.Now {
			asked |= paxos.SetOf(m.To)
		}
	}
	if asked != sources {
		t.Errorf("it asks the nodes %b, want %b", asked, sources)
	}
}

type closeCounter struct {
	Scratch
	closed *int
}

func (c closeCounter) Close() error { *c.closed++; return nil }

// Once a snapshot is installed, its file makes way for the learner's own checkpoint.
func TestInstalledSnapshotFreesItsFile(t *testing.T) {
	x, closed := New(Config{Learner: 5, MTU: 536, Start: func(w *wal.Work) { _ = w.Do() }}), 0
	x.receiver.checkpoint = closeCounter{closed: &closed}
	for _, s := range []stage{waiting, following} {
		x.receiver.stage = s
		if x.receiver.look(x, nil, nil); (closed == 1) != (s == following) {
			t.Errorf("in stage %d the file was closed %d times", s, closed)
		}
	}
}

// A learner has not stopped delivering while the answers to its requests wait for a narrow link.
func TestCongestedLinkIsNoMissingSender(t *testing.T) {
	const now, longAgo = 10e9, 1
	for name, c := range map[string]struct {
		link  link.State
		stuck bool
	}{
		"clear":  {link.State{LossAt: longAgo}, true},
		"far":    {link.State{PeerRepeats: true, LossAt: longAgo}, true},
		"silent": {link.State{PeerRepeats: true, LossAt: now, Silent: true}, true},
		"lossy":  {link.State{PeerRepeats: true, LossAt: now}, false},
		"queued": {link.State{LossAt: longAgo, RTT: 1e9}, false},
	} {
		members := paxos.Members{Acceptors: []paxos.NodeID{1}, Proposers: []paxos.NodeID{1}}
		l := paxos.NewLearner(paxos.LearnerConfig{ID: 5, Members: members, Window: 16,
			ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 100, Retry: 1}, 0)
		x := New(Config{Learner: 5, Others: []paxos.NodeID{1}, MTU: 536, Retry: 1, Lease: 100,
			Links: &link.Table{1: &c.link}})
		l.Quarantine()
		out := paxos.NewOutbox()
		for passed := range paxos.Time(1000) {
			out.Reset()
			x.Step(now+passed, l, nil, out, Disk{Saved: true})
		}
		if l.Stuck() != c.stuck {
			t.Errorf("over a link that is %s it has stopped: %v", name, l.Stuck())
		}
	}
}

// A learner that goes on from a sender's log needs no file, so an earlier failure to write one is
// no fault any more.
func TestTailForgetsAFailedWrite(t *testing.T) {
	x := New(Config{Learner: 5, MTU: 536,
		Scratch: func() (Scratch, error) { return nil, syscall.ENOSPC }})
	write := x.receiver.exchange
	write.Poll(0, func(w *wal.Work) { _ = w.Do() })
	for s, want := range map[stage]*wal.Work{fetching: write, following: nil, resting: nil} {
		x.receiver.stage = s
		if got := x.FailedWork(); got != want {
			t.Errorf("stage %d: the warning is %q, want %q", s, got.Trouble(), want.Trouble())
		}
	}
}

// A disk that stays full gets a write about once a second, and space is noticed within a second.
func TestFailingWriteBacksOff(t *testing.T) {
	const ms, second = 1e6, 1e9
	dir := t.TempDir()
	tries := 0
	var failure error = syscall.ENOSPC
	x := New(Config{Learner: 5, MTU: 536, Start: func(w *wal.Work) { _ = w.Do() },
		Scratch: func() (Scratch, error) {
			tries++
			if failure != nil {
				return nil, failure
			}
			return OpenScratch(dir)
		}})
	defer x.Close()
	r := &x.receiver
	r.stage = fetching
	r.in.add(&paxos.Message{Data: []byte("state")})
	pass := func(d paxos.Time) {
		for end := x.now + d; x.now < end; x.now += ms {
			r.look(x, nil, nil)
			r.work(x, nil, false)
		}
	}
	pass(20 * second)
	if tries < 20 || tries > 25 {
		t.Errorf("%d tries in 20 s", tries)
	}
	failure = nil
	pass(second + 2*ms)
	if r.in.stored != r.in.have {
		t.Errorf("%d of %d bytes are stored", r.in.stored, r.in.have)
	}
}

// A follower with a full disk announces snapshots that it cannot write. The learner asks it first,
// to spare the leader, and then turns to the leader.
func TestFailingFollowerMakesWayForTheLeader(t *testing.T) {
	const leader, follower = 1, 2
	for _, others := range [][]paxos.NodeID{{leader, follower}, {follower, leader}} {
		members := paxos.Members{Acceptors: others, Proposers: others}
		l := paxos.NewLearner(paxos.LearnerConfig{ID: 5, Members: members, Window: 16,
			ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 100, Retry: 1}, 0)
		x := New(Config{Learner: 5, Others: slices.Clone(others), MTU: 536, Retry: 1, Lease: 100,
			Start: func(w *wal.Work) { _ = w.Do() }})
		out := paxos.NewOutbox()
		l.Step(0, []paxos.Message{{Kind: wire.KindHeartbeat, From: leader,
			Ballot: wire.MakeBallot(1, leader)}}, out)
		l.Quarantine()
		var asked []paxos.NodeID
		var answers []paxos.Message
		for now := range paxos.Time(50) {
			out.Reset()
			x.Step(now, l, answers, out, Disk{Saved: true})
			answers = nil
			for _, m := range out.Now {
				asked = append(asked, m.To)
				if m.To == follower {
					answers = append(answers, announceAndFail(&m, uint64(now)+1))
				}
			}
		}
		if asked[0] != follower || !slices.Contains(asked, leader) {
			t.Errorf("of %v it asks %v, want the follower and then the leader", others, asked)
		}
	}
}

// announceAndFail announces a snapshot to a first request, and tells a later one that it is gone.
func announceAndFail(request *paxos.Message, id uint64) paxos.Message {
	m := paxos.Message{Kind: wire.KindStatePart, From: request.To}
	wire.SetSnapshotID(&m, wire.SnapshotID(request))
	if wire.SnapshotID(request) == 0 {
		wire.SetSnapshotID(&m, id)
		m.Instance = 100
	}
	return m
}

// Learners that are down may cost more time than a sender is allowed to be silent. The one that
// then announces its log has not been silent.
func TestAnnouncedLogCountsAsAnAnswer(t *testing.T) {
	const sender, token = 4, 7
	others := []paxos.NodeID{1, 2, 3, sender}
	members := paxos.Members{Acceptors: others, Proposers: others}
	l := paxos.NewLearner(paxos.LearnerConfig{ID: 5, Members: members, Window: 16,
		ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 100, Retry: 1}, 0)
	x := New(Config{Learner: 5, Others: others, MTU: 536, Retry: 1, Lease: 100})
	out := paxos.NewOutbox()
	x.receiver.begin(0, l)
	offer := paxos.Message{Kind: wire.KindStatePart, From: sender, Instance: 1, Flags: wire.FlagLog}
	wire.SetSnapshotID(&offer, token)
	x.now = 10 * x.receiver.maxSilence
	x.receiver.onPart(x, l, &offer)
	x.receiver.ask(x, l, out)
	if len(out.Now) != 1 || out.Now[0].To != sender || wire.SnapshotID(&out.Now[0]) != token {
		t.Errorf("it sends %v, want one request for the announced log", out.Now)
	}
}
