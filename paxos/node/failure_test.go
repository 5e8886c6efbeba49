package node

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// badBlocks is a log whose blocks cannot be read behind the first of each segment.
type badBlocks struct {
	wal.Store
	works *bool
}

func (s badBlocks) Read(segment int, b []byte) error {
	err := s.Store.Read(segment, b)
	for at := wal.BlockSize; at < 8*wal.BlockSize && !*s.works; at += wal.BlockSize {
		clear(b[at:][:wal.BlockSize])
		copy(b[at:], "wirepaxos: this block of the disk is unreadable.")
	}
	return err
}

// newHeld returns a node that has started with an unreadable end of its log.
func newHeld(t *testing.T, works *bool) (*rig, *acceptorRole) {
	r := newRestored(t)
	r.writeLogs()
	r.Close()
	dir := r.spec.StateDir
	r = newRig(t, r.spec.File, "a", func(s *Spec) {
		s.StateDir, s.Disk = dir, func(files wal.Store) wal.Store {
			return badBlocks{files, works}
		}
	})
	r.node.disk.wakeWriter = func(*wal.Log) {}
	r.node.disk.startWrite = func(w *wal.Work) { _ = w.Do() }
	return r, r.roleOf(acceptor1, cluster.Acceptor).owner.acceptor
}

// An acceptor gives up votes that it cannot read only for a leader that has outlasted its own check
// of the quorum.
func TestUnreadableVotesWaitForALastingLeader(t *testing.T) {
	t.Parallel()
	r, a := newHeld(t, new(bool))
	beat := heartbeat
	for timeouts := range paxos.Time(9) {
		if why := r.node.whyNoVote(a); !strings.Contains(why, "cannot be read") {
			t.Fatalf("after %d leader timeouts: %q", timeouts, why)
		}
		beat.Sent = timeouts * r.node.leaderTimeout
		r.receive("p", r.frame(proposer9, acceptor1, beat))
		r.writeLogs()
	}
	if a.heldBy() != "" || r.node.Err() != nil {
		t.Errorf("it still waits: %s; %v", a.heldBy(), r.node.Err())
	}
}

func TestNodeEndsWhenItsVotesCanBeRead(t *testing.T) {
	t.Parallel()
	works := false
	r, _ := newHeld(t, &works)
	for _, works = range []bool{false, true} {
		r.now += paxos.Time(r.spec.File.Timing.Lease)
		if r.cycle(); (r.node.Err() != nil) != works {
			t.Errorf("the disk works: %v; the node ends: %v", works, r.node.Err())
		}
	}
}

func TestNodeEndsAfterAFailedWrite(t *testing.T) {
	t.Parallel()
	r := newRestored(t)
	log := r.node.disk.logs[0].WAL
	log.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: leaderBallot}}, 0)
	if _, ok := log.Next(r.now); !ok || r.checkDisks() != nil {
		t.Fatalf("nothing is written, or the node ends: %v", r.checkDisks())
	}
	log.Done(r.now, unix.EIO)
	if err := r.checkDisks(); err == nil || !strings.Contains(err.Error(), unix.EIO.Error()) {
		t.Errorf("the node stays up: %v", err)
	}
}

// The operator's command ends a doubt, and the node is not ready before that.
func TestTrustEndsADoubt(t *testing.T) {
	t.Parallel()
	r := newRestored(t)
	r.answerRecall()
	r.receive("p", r.frame(proposer9, acceptor1, r.walPosition(0)))
	local := r.roleOf(acceptor1, cluster.Acceptor)
	a := local.owner.acceptor
	r.receive("p", r.frame(proposer9, acceptor1, paxos.Message{Kind: wire.KindHeartbeat,
		Ballot: wire.MakeBallot(1, proposer9), Sent: 1}))
	a.Doubt()
	unready := func() bool {
		return strings.Contains(strings.Join(r.node.Unready(r.now), "\n"), "acceptor 1 ")
	}
	if !unready() {
		t.Error("a doubtful acceptor is ready")
	}
	if ids := r.node.trust(); len(ids) != 1 || unready() || len(r.node.trust()) > 0 {
		t.Errorf("the acceptors %v have ended their doubt", ids)
	}
}
