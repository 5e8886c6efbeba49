package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// An identity in the state directory gives the right to vote, and the first promise uses it up. An
// empty directory gives none.
func TestRightToVote(t *testing.T) {
	f, dir := rigFile(t), t.TempDir()
	if err := f.KeepIdentities(dir); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what, dir string
		asked     bool // for a promise
		says      string
	}{
		{"a start that nobody talks to", dir, false, ""},
		{"the first that somebody talks to", dir, true, ""},
		{"the next one", dir, true, "acceptor 1 does not vote: it has run before"},
		{"one where the disk is not mounted", t.TempDir(), true,
			"wirepaxos acceptor init --state-dir "},
	} {
		t.Run(c.what, func(t *testing.T) {
			r := newRig(t, f, "a", func(s *Spec) { s.StateDir = c.dir })
			defer r.Close()
			if c.asked {
				r.receive("m", r.frame(proposer4, acceptor1, paxos.Message{Kind: wire.KindPrepare,
					Ballot: wire.MakeBallot(1, proposer4)}))
			}
			s, err := r.statusHere()
			if err != nil {
				t.Fatal(err)
			}
			votes, told := c.says == "", strings.Join(s.Trouble, "\n")
			if promised := r.kinds("m")[wire.KindPromise] > 0; promised != (votes && c.asked) ||
				s.Acceptors[0].Votes != votes {
				t.Errorf("promised: %v, votes: %v", promised, s.Acceptors[0].Votes)
			}
			if !strings.Contains(told, c.says) || (votes && told != "") {
				t.Errorf("told %q", told)
			}
		})
	}
}

// fullDisk fails to write while it is full.
type fullDisk struct {
	mu    sync.Mutex
	full  bool
	tries int
}

func (d *fullDisk) write() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tries++
	if d.full {
		return errors.New("no space left on device")
	}
	return nil
}

// A proposer that could not reserve rounds leads once the disk has space. Each change is logged
// once.
func TestRoundsAfterAFullDisk(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	s := r.roleOf(proposer4, cluster.Proposer)
	p, disk := s.owner.proposer, &fullDisk{full: true}
	reserve := s.stateWrite
	s.stateWrite = wal.NewWork("proposer 4", "cannot lead", func() error {
		if err := disk.write(); err != nil {
			return err
		}
		return reserve.Do()
	})
	var told strings.Builder
	r.node.disk.startWrite = func(w *wal.Work) {
		w.Tell(func(format string, args ...any) { fmt.Fprintf(&told, format+"\n", args...) })
	}
	p.GrantRounds(1, 1)                                  // there are none
	grace := int64(r.spec.File.Timing.LeaderTimeout) / 2 // for a leader, after this loop was away
	step := func(after paxos.Time) {
		r.now += after
		r.node.setNow(r.now)
		r.node.stepRole(r.now, s)
	}
	warnings := func() []string {
		return warningTexts(r.node.subjectOf(s, r.now).faults(storageFaults))
	}
	step(10e9)
	step(grace)
	if _, want := p.WantRounds(); !want || disk.tries != 1 {
		t.Fatalf("wants rounds: %v, after %d tries", want, disk.tries)
	}
	for range 100 { // it does not try in each cycle
		step(1000)
	}
	step(wal.RetryWork)
	if disk.tries != 2 || len(warnings()) != 1 {
		t.Errorf("%d tries, trouble %q", disk.tries, warnings())
	}
	disk.full = false
	step(wal.RetryWork)
	if _, want := p.WantRounds(); want || len(warnings()) != 0 {
		t.Errorf("wants rounds: %v, trouble %q", want, warnings())
	}
	const want = "proposer 4 cannot lead: no space left on device; it keeps trying\n" +
		"proposer 4: the state directory can be written again\n"
	if told.String() != want {
		t.Errorf("told %q, want %q", told.String(), want)
	}
	step(10e9)
	step(grace)
	r.node.net.Flush()
	if r.kinds("a")[wire.KindProbe] == 0 {
		t.Error("with rounds it does not try to lead")
	}
}

// The loop goes on during a state write, and the acceptor that waits for it gets no messages.
func TestAcceptorWaitsForItsMarker(t *testing.T) {
	r := newRig(t, rigFile(t), "a", nil)
	var out []*wal.Work
	r.node.disk.startWrite = func(w *wal.Work) { out = append(out, w) }
	prepare := func() int {
		r.receive("m", r.frame(proposer4, acceptor1, paxos.Message{Kind: wire.KindPrepare,
			Ballot: wire.MakeBallot(1, proposer4)}))
		r.cycle()
		return r.kinds("m")[wire.KindPromise]
	}
	if promises := prepare() + prepare(); promises != 0 || len(out) != 1 {
		t.Fatalf("it promises before its marker is there; %d state writes", len(out))
	}
	if err := out[0].Do(); err != nil {
		t.Fatal(err)
	}
	if prepare() != 1 || len(out) != 1 {
		t.Errorf("it does not promise once its marker is there; %d state writes", len(out))
	}
}
