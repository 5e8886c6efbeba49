package transport

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/health"
)

// fakeLogs is a log that ends at end, and the positions that its node has heard.
type fakeLogs struct {
	heard  group.Positions
	end    uint64
	source group.Source // from which it has taken state; none: too many
	lacked int          // questions of admitted peers for a position that the log lacks
}

func (l *fakeLogs) Witness(paxos.NodeID) *group.Positions { return &l.heard }

func (l *fakeLogs) Prove(_ paxos.NodeID, sequence uint64) group.Proof {
	last := l.heard.Own.Last(l.end, sequence)
	p := group.Proof{JoinEpoch: 1, Last: last, End: l.end, Found: l.end}
	if l.source.Node != 0 {
		p.Found, p.Sources[0] = l.heard.Own.Found(), l.source
	}
	return p
}

func (l *fakeLogs) Asked(_ paxos.NodeID, contains bool) {
	if !contains {
		l.lacked++
	}
}

func logsOf(h *host) *fakeLogs { return h.config.Logs.(*fakeLogs) }

// The positions of node 1. Its backup ends at backupEnd, and node 3 has heard it vote at lastVote.
const (
	backupEnd = 10
	lastVote  = 20
	laterRun  = 7 << 32
)

// witnessedCluster runs three replicas. Node 3 has heard the last vote of node 1.
func witnessedCluster(t *testing.T) (*internet, [5]*host) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	h[1].SetJoinEpoch(0, 1)
	vote := paxos.Message{From: 1, FromSeat: 1, FromIncarnation: h[1].id.incarnation}
	wire.SetWALPosition(&vote, lastVote)
	ledger := group.Ledger{Durable: true, Recorded: &logsOf(h[3]).heard}
	ledger.Admit(0, &vote, nil)
	w.awaitContact(h[1:4]...)
	return w, h
}

// restart ends a process of node 1. Its successor finds the log at found, and votes up to end.
func (w *internet) restart(old *host, at uint16, found, end uint64) *host {
	w.Hosts = slices.DeleteFunc(w.Hosts, func(h *host) bool { return h == old })
	h := w.start(1, at)
	h.SetJoinEpoch(0, 1)
	logsOf(h).heard.Own.Add(found, laterRun)
	logsOf(h).end = end
	return h
}

func TestStartThatDescendsIsAdmitted(t *testing.T) {
	for _, at := range []uint16{1, 5} {
		w, h := witnessedCluster(t)
		w.awaitContact(w.restart(h[1], at, lastVote, laterRun+1), h[3])
	}
}

func TestCopyIsRefused(t *testing.T) {
	for end, want := range map[uint64]health.State{backupEnd: health.OlderLog,
		laterRun + 1: health.OtherLog} {
		w, h := witnessedCluster(t)
		copied := w.restart(h[1], 5, backupEnd, end)
		w.Await("the refusal", func() bool { return w.link(h[3], 1).Refused })
		w.awaitContact(copied, h[2]) // it has no evidence
		state := h[3].Contact(1, 0).Obstacle
		if heard := h[3].heard[copied.id.incarnation]; heard != 0 || state != want {
			t.Errorf("%d messages of the copy pass, and it has %q, not %q", heard, state, want)
		}
		if logsOf(copied).lacked == 0 {
			t.Error("the copy does not learn that it lacks a vote")
		}
		copied.SetJoinEpoch(0, 0)
		w.awaitContact(copied, h[3]) // without a vote it needs no proof
	}
}

// A backup that has followed a leader before its witness answered may rejoin, if the witness has
// admitted that leader. A copy of the same node does not do.
func TestBackupThatHasFollowedALeader(t *testing.T) {
	for other, want := range []health.State{health.OlderLog, health.OtherLog} {
		w, h := witnessedCluster(t)
		restored := w.restart(h[1], 1, backupEnd, laterRun+1)
		leader := h[2].id.incarnation + paxos.Incarnation(other)
		logsOf(restored).source = group.Source{Node: 2, Start: leader}
		w.Await("the refusal", func() bool { return w.link(h[3], 1).Refused })
		if state := h[3].Contact(1, 0).Obstacle; state != want {
			t.Errorf("it has %q, not %q", state, want)
		}
	}
}

func TestRefusedProcessThatHasEndedIsDown(t *testing.T) {
	w, h := witnessedCluster(t)
	w.restart(h[1], 1, backupEnd, backupEnd)
	w.Await("the refusal", func() bool { return w.link(h[3], 1).Refused })
	w.Hosts = w.Hosts[:len(w.Hosts)-1]
	w.Await("its end", func() bool { return h[3].Contact(1, 0).Obstacle == health.OK })
}

// A refused process goes on answering, but does not keep the address from its original.
func TestOriginalDisplacesARefusedCopy(t *testing.T) {
	w, h := witnessedCluster(t)
	w.restart(h[1], 5, backupEnd, laterRun+1)
	w.Await("the refusal", func() bool { return w.link(h[3], 1).Refused })
	w.awaitContact(w.restart(nil, 6, lastVote, lastVote), h[3])
}
