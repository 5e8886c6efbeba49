package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// transports are those that processes of their own talk over.
var transports = []cluster.Transport{cluster.TransportUDP, cluster.TransportAFXDP}

// Nodes of a bed with 3 acceptors, 2 proposers, 3 learners and 1 client.
const (
	firstLearner = 6
	lastLearner  = 8
	theClient    = 9
)

// Proposers, learners and clients are killed with -9 and started again under load: values go on,
// and every learner ends with the same count and hash, those that restarted included.
func TestKilledAndStartedAgain(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, transport := range tier.Variants(t, 1, transports...) {
		t.Run(string(transport), func(t *testing.T) {
			b := newBed(t, rig.Config{Transport: transport, Proposers: 2, Learners: 3})
			b.startAll()
			b.goesOn("the start")

			leads := b.leader()
			b.kill(leads)
			b.goesOn("the leader's death")
			if now := b.leader(); now == leads {
				t.Errorf("node %d leads, and it is dead", now)
			}
			b.start(leads)
			b.goesOn("its return")

			for id := uint16(firstLearner); id <= lastLearner; id++ {
				b.kill(id)
				b.goesOn("a learner's death")
				b.start(id)
				b.goesOn("its return")
			}

			b.kill(theClient)
			b.start(theClient)
			b.goesOn("the client's return")
			b.agree()
		})
	}
}

// What restarted leads or follows by a ballot that it never used before.
func TestLongRestartedProposerUsesNewRounds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	b.startAll()
	seen := map[string]bool{}
	for range 3 {
		b.goesOn("a start")
		s := b.status(4)
		if ballot := s.Proposers[0].Ballot; seen[ballot] || !s.Proposers[0].Leads {
			t.Fatalf("it leads (%v) by ballot %s, and it led by %v before", s.Proposers[0].Leads,
				ballot, seen)
		}
		seen[s.Proposers[0].Ballot] = true
		b.kill(4)
		b.start(4)
	}
}

// Roles start in any order, each kind once last, the client first.
func TestLongAnyOrderOfStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, order := range map[string][]uint16{
		"acceptors last": {6, 5, 4, 1, 2, 3},
		"proposer last":  {6, 1, 2, 3, 5, 4},
		"learner last":   {6, 1, 2, 3, 4, 5},
		"client last":    {5, 4, 3, 2, 1, 6},
	} {
		for _, transport := range transports {
			t.Run(name+" over "+string(transport), func(t *testing.T) {
				b := newBed(t, rig.Config{Transport: transport})
				b.start(order...)
				b.goesOn("the start")
				b.agree()
			})
		}
	}
}

// An acceptor in memory that restarts has no vote, and says why; the others let it back in. If a
// majority restarts at once, the cluster has stopped, says so and how to recover, and delivers
// nothing any more.
func TestAcceptorsRestarted(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, transport := range tier.Variants(t, 1, transports...) {
		t.Run(string(transport), func(t *testing.T) {
			b := newBed(t, rig.Config{Transport: transport})
			b.startAll()
			b.goesOn("the start")

			for id := uint16(1); id <= 3; id++ {
				b.kill(id)
				b.goesOn("the death of one acceptor")
				b.start(id)
				b.tells(id, fmt.Sprintf("acceptor %d does not vote: it has run before", id))
				b.tells(4, fmt.Sprintf("lets acceptor %d back in", id))
				b.tells(id, fmt.Sprintf("acceptor %d: votes: membership %d let it in", id, id+1))
				b.allVote("its return")
			}

			b.kill(1)
			b.kill(2)
			b.start(1, 2)
			b.tells(4, "no quorum is left: 2 acceptors do not vote")
			b.tells(4, "force a new cluster with `wirepaxos cluster recover`")
			b.tells(6, "the proposer refuses: cluster stopped")
			if s := b.status(4); !s.Proposers[0].Stopped {
				t.Errorf("the proposer's status: %+v", s.Proposers[0])
			}
			before := b.learners()[0]
			time.Sleep(500 * time.Millisecond)
			if after := b.learners()[0]; after.Delivered != before.Delivered ||
				after.Watermark != before.Watermark {
				t.Errorf("%d values were delivered when the cluster had stopped, %d a moment later",
					before.Delivered, after.Delivered)
			}
			told := b.beginAnew("")
			if !strings.Contains(told, "cluster is empty") || strings.Count(told, "\n") > 1 {
				t.Errorf("cluster new told %q", told)
			}
			b.goesOn("a new beginning")
			b.agree()
		})
	}
}

// With a log the acceptors vote again, also if all of them were killed with -9 at once. One whose
// log is gone says so, and the others let it back in.
func TestLongDurableAcceptorsRestarted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Storage: cluster.StorageWAL})
	b.startAll()
	b.goesOn("the start")
	for id := uint16(1); id <= 3; id++ {
		b.kill(id)
	}
	b.start(1, 2, 3)
	b.goesOn("the return of all acceptors")

	b.loseLog(1, os.Remove)
	b.tells(1, "acceptor 1 does not vote: it has run before")
	b.tells(1, "their log is lost")
	b.allVote("its return without its log")
	b.kill(2)
	b.goesOn("the death of another")
	b.agree()
}

// An acceptor whose disk returns zeros does not take that for its first start.
func TestLongZeroedLog(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Storage: cluster.StorageWAL})
	b.startAll()
	b.goesOn("the start")
	b.loseLog(1, func(path string) error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, make([]byte, info.Size()), 0o600)
	})
	b.tells(1, "acceptor 1 does not vote")
	b.tells(1, "acceptor 1: votes: membership 2 let it in")
	b.goesOn("its return without its log")
}

// loseLog kills an acceptor, calls lose with each file of its log, and starts it again.
func (b *bed) loseLog(id uint16, lose func(path string) error) {
	b.t.Helper()
	b.kill(id)
	segments, err := filepath.Glob(filepath.Join(b.state(), fmt.Sprintf("*-n%d.log-*", id)))
	if err != nil || len(segments) == 0 {
		b.t.Fatalf("acceptor %d has no log: %v", id, err)
	}
	for _, path := range segments {
		if err := lose(path); err != nil {
			b.t.Fatal(err)
		}
	}
	b.start(id)
}

// beginAnew does what the message says: every process ends, and the same nodes start as a cluster
// with another id. It continues the state directory, unless that is "". It returns what people are
// told.
func (b *bed) beginAnew(state string) string {
	b.t.Helper()
	for _, q := range b.Processes {
		b.stop(q.Nodes[0])
	}
	from, out := rig.FileIn(b.Dir), filepath.Join(b.t.TempDir(), "new.toml")
	args := []string{"cluster", "new", "--from", from}
	if state != "" {
		args = []string{"cluster", "recover", "--from", from, "--state", state, "--out", out}
	}
	status, anew, stderr := runProgram(b.t, args...)
	if status != 0 {
		b.t.Fatalf("%s: status %d: %s", args, status, stderr)
	}
	if state != "" {
		text, err := os.ReadFile(out)
		if err != nil {
			b.t.Fatal(err)
		}
		anew = string(text)
	}
	old := b.File.Cluster
	b.rewrite(anew)
	if b.File.Cluster == old || len(b.File.Nodes) != len(b.Processes) {
		b.t.Fatalf("the new file:\n%s", anew)
	}
	b.startAll()
	return stderr
}

// A durable cluster that lost two of three acceptors for good is recovered with all that was
// delivered.
func TestLongBeginsAnewWithItsState(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Storage: cluster.StorageWAL,
		Learners: 3})
	b.startAll()
	b.goesOn("the start")
	answered := b.acknowledged()
	for _, q := range b.Processes {
		b.kill(q.Nodes[0])
	}
	for id := uint16(1); id <= 2; id++ {
		b.loseState(id)
	}
	told := b.beginAnew(b.state())
	if !strings.Contains(told, "its acceptors were [1 2 3], and the votes of [1 2] are not") {
		t.Errorf("people are told %q", told)
	}
	b.goesOn("a new beginning")
	sent := b.acknowledged()
	b.agree()
	if l := b.learners()[0]; b.File.First == 0 || l.Delivered < answered+sent {
		t.Errorf("%d values from instance %d on, want %d and %d more; people were told %q",
			l.Delivered, b.File.First, answered, sent, told)
	}
}

// loseState removes all files of a node. An acceptor keeps its identity, which was in its record.
func (b *bed) loseState(id uint16) {
	b.t.Helper()
	files, err := filepath.Glob(filepath.Join(b.state(), fmt.Sprintf("*-n%d.*", id)))
	if err != nil || len(files) == 0 {
		b.t.Fatalf("node %d has no files: %v", id, err)
	}
	for _, path := range files {
		if err := os.Remove(path); err != nil {
			b.t.Fatal(err)
		}
	}
	if n, _ := b.File.Node(id); n.Identity != 0 {
		own := cluster.File{Nodes: []cluster.Node{n}}
		if err := own.KeepIdentities(b.state()); err != nil {
			b.t.Fatal(err)
		}
	}
}

// A learner that took state skipped positions. The check allows that also after its next restart.
func TestLongCheckOfALearnerThatTookState(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Storage: cluster.StorageWAL,
		Learners: 2})
	b.startAll()
	b.goesOn("the start")
	eventually(t, "something is trimmed", func() bool { return b.status(1).Acceptors[0].Low > 0 },
		b.describe)
	b.kill(6)
	b.loseState(6)
	b.start(6)
	b.tells(6, "learner 6: took state")
	eventually(t, "the state is on disk", func() bool {
		files, _ := filepath.Glob(filepath.Join(b.state(), "*-n6.checkpoint"))
		return len(files) == 1
	}, b.describe)
	b.kill(6)
	b.start(6)
	b.goesOn("its second return")
	if err := b.EndLoad(); err != nil {
		t.Fatal(err)
	}
	r, err := b.Check(t.Context())
	if err != nil || len(r.Problems) > 0 || !r.Equal ||
		!strings.Contains(strings.Join(r.Notes, "\n"), "learner 6 took state") {
		t.Errorf("%v, %+v", err, r)
	}
}

// Where no learner with state lives, delivery stops and says so; it never begins again with an
// empty table of sessions.
func TestLoneLearnerRestartedAfterTrimming(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	b.startAll()
	b.goesOn("the start")
	eventually(t, "something is trimmed", func() bool { return b.status(1).Acceptors[0].Low > 0 },
		b.describe)
	b.kill(5)
	b.start(5)
	b.tells(5, "delivery has stopped: this learner needs a snapshot at instance 0")
	if l := b.learners()[0]; !l.Stuck || l.Delivered != 0 || l.Sessions != 0 {
		t.Errorf("the learner: %+v", l)
	}
}

// Two processes behind one MAC: one is killed with -9 and the other goes on; the XDP program goes
// with the last.
func TestSharedNIC(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Layout: rig.LayoutSharedNIC,
		Learners: 2})
	// acceptors 1 and 2; acceptor 3 and proposer 4; learners 5 and 6; client 7
	b.startAll()
	b.goesOn("the start")
	b.kill(3)
	b.goesOn("the death of the acceptor behind the proposer's MAC")
	b.start(3)
	b.tells(3, "does not vote")
	b.goesOn("its return")
	b.kill(5)
	b.goesOn("the death of one of two learners behind one MAC")
	if !b.attached(5) {
		t.Error("the XDP program went with the first of two processes")
	}
	b.start(5)
	b.goesOn("its return")
	b.agree()

	b.kill(6)
	if !b.attached(5) {
		t.Error("the XDP program went with the second of two processes")
	}
	b.kill(5)
	eventually(t, "the XDP program goes with the last process",
		func() bool { return !b.attached(5) }, b.describe)
	// the files of their ring stay with whoever was killed last: those who come back take them up,
	// and away
	b.start(5, 6)
}

// attached tells whether there is an XDP program on the interface of a node's host.
func (b *bed) attached(id uint16) (attached bool) {
	b.t.Helper()
	err := b.Lab.Do(b.nodes[id].Host, func() error {
		link, err := netlink.LinkByName(netlab.Interface)
		if err == nil {
			attached = link.Attrs().Xdp != nil && link.Attrs().Xdp.Attached
		}
		return err
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return attached
}

// A node that runs already cannot be started a second time, and the first is not disturbed.
func TestNodeRunsTwice(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	b.startAll()
	for _, id := range []string{"1", "4"} {
		role := map[string]string{"1": "acceptor", "4": "proposer"}[id]
		status, _, stderr := runProgram(t, role, "--config", rig.FileIn(b.Dir), "--id", id,
			"--state-dir", b.state())
		if status != 2 || strings.Count(stderr, "\n") != 1 ||
			!strings.HasPrefix(stderr, "wirepaxos: ") {
			t.Errorf("status %d: %q", status, stderr)
		}
	}
	b.goesOn("that")
}
