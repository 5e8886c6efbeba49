package node

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/node/internal/transport"
	"wirepaxos/paxos/wal"
)

// twins is an internet whose nodes send health reports, and keep their logs.
type twins struct {
	*internet
	h    [5]*roamingHost
	logs map[paxos.NodeID]*strings.Builder // of the last start of each node

	notices [5][]Notice // by node
}

// newTwins starts a cluster. Without a key it has no client, and stays idle.
func newTwins(t *testing.T, keyed bool) *twins {
	t.Parallel()
	w := &twins{internet: newInternet(t, 1, keyed, cluster.LinkUDP4),
		logs: map[paxos.NodeID]*strings.Builder{}}
	w.change = func(c *Config) {
		log := new(strings.Builder)
		w.logs[paxos.NodeID(c.Nodes[0])] = log
		c.Reports = true
		c.Notify = func(n Notice) { w.notices[n.Node] = append(w.notices[n.Node], n) }
		c.Warn = func(format string, args ...any) { fmt.Fprintf(log, format+"\n", args...) }
	}
	w.h = w.startAll()
	w.awaitVerdict(control.Well, w.h[1:4]...)
	return w
}

func (w *twins) awaitVerdict(want control.Verdict, hosts ...*roamingHost) {
	w.T.Helper()
	for _, h := range hosts {
		w.Await(fmt.Sprintf("node %d says %v", h.id, want),
			func() bool { return h.node.Health(w.Now).Verdict == want })
	}
}

func (h *roamingHost) hasYielded() bool { return h.node.duplicates.yielded.Load() }

func (w *twins) expectNoYield(hosts ...*roamingHost) {
	w.T.Helper()
	for _, h := range hosts {
		if h.hasYielded() {
			w.T.Fatalf("node %d at %v has yielded", h.id, h.At)
		}
	}
}

func (w *twins) expectText(got string, want ...string) {
	w.T.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			w.T.Errorf("want %q in: %s", text, got)
		}
	}
}

// restart ends a process, and starts the next one with its disk.
func (w *twins) restart(h *roamingHost, at uint16) *roamingHost {
	w.Stop(h)
	return w.start(w.copyOf(h), at)
}

// A copy yields to its original, whether that has voted since or not. It stays out while the
// original is down, also after a restart of its own and of the peers.
func TestCopyYields(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		t.Run(fmt.Sprint("key=", keyed), func(t *testing.T) {
			w := newTwins(t, keyed)
			h, original := &w.h, w.logs[3]
			second := w.start(w.copyOf(h[3]), 13)
			if !keyed { // only there would it be followed
				second.At.IP = netip.AddrPortFrom(h[3].At.IP.Addr(), 999)
				second.Source = second.At
			}
			w.Await("the copy yields", second.hasYielded)
			w.Run(6000)
			w.awaitVerdict(control.Degraded, h[1:4]...)
			at := second.At.String()
			w.expectText(w.logs[1].String(), "node 3 runs twice: at 10.0.0.3:7471, and at "+at)
			w.expectText(original.String(), "node 3 runs twice: here, and ", at)
			w.expectText(fmt.Sprint(h[3].node.Health(w.Now).Causes), "as a copy at "+at)
			w.expectText(original.String(), "and as a copy at "+at, "Stop the copy")
			w.expectText(w.logs[3].String(), "it is a copy", "The other process is at 10.0.0.3:7471")
			if says := w.status(second).Trouble; len(says) != 1 || !strings.Contains(says[0], ".yielded") {
				t.Errorf("the copy says %q", says)
			}
			if n := strings.Count(w.logs[1].String(), "runs twice"); n != 1 {
				t.Errorf("node 1 has logged the copy %d times", n)
			}

			w.Stop(h[3])
			second = w.restart(second, 13)
			h[2] = w.restart(h[2], 2)
			w.Run(1500)
			if moves := w.link(h[1], 3).Moves + w.link(h[2], 3).Moves; moves != 0 {
				t.Errorf("the peers have followed the copy %d times", moves)
			}
			if !second.hasYielded() || len(second.stepped) > 0 {
				t.Errorf("the restarted copy has got messages of %v", second.stepped)
			}
			h[3] = w.restart(h[3], 3)
			w.Await("the original votes", func() bool { return w.status(h[3]).Acceptors[0].Votes })
			w.Stop(second)
			w.awaitVerdict(control.Well, h[1:4]...)
			if seat := w.status(h[3]).Acceptors[0].Seat; seat != 1 {
				t.Errorf("the original has join epoch %d", seat)
			}
		})
	}
}

// Several copies at once all yield, and do not keep the original from moving.
func TestSeveralCopiesYield(t *testing.T) {
	w := newTwins(t, true)
	var copies []*roamingHost
	for at := range uint16(3) {
		copies = append(copies, w.start(w.copyOf(w.h[3]), 13+at))
	}
	for _, h := range copies {
		w.Await("each copy yields", h.hasYielded)
	}
	w.h[3] = w.restart(w.h[3], 23)
	w.awaitValues(w.h[1:4]...)
}

// Copies that start with their mark need no trial, so they take turns quickly as the candidate.
func TestPeersNameSeveralFencedCopies(t *testing.T) {
	w := newTwins(t, true)
	first := w.start(w.copyOf(w.h[3]), 13)
	w.Await("the copy yields", first.hasYielded)
	w.Run(1000)
	w.Stop(first)
	w.h[1] = w.restart(w.h[1], 1) // it forgets the copy
	w.Run(8000)
	w.start(w.copyOf(first), 13)
	w.Run(300) // their frames alternate
	w.start(w.copyOf(first), 14)
	w.Run(6000)
	if link := w.link(w.h[1], 3); !link.Duplicate {
		t.Errorf("node 1 names no second process: %+v", link)
	}
}

// A restart at another address is no duplicate, though frames of the old process still arrive.
func TestQuickRestartIsNoDuplicate(t *testing.T) {
	w := newTwins(t, true)
	old, next := w.h[3], w.start(w.copyOf(w.h[3]), 13)
	w.Run(int(w.File.Timing.LeaderTimeout/1e6) / 2) // the old one is still ending
	var late [][]byte
	w.Filter = func(from, to *roamingHost, frame []byte) bool {
		if from == old && to == w.h[1] {
			late = append(late, append([]byte(nil), frame...))
		}
		return from != old
	}
	w.Run(20)
	w.Stop(old)
	for _, frame := range late {
		w.h[1].Port.Inject(frame, old.At)
		w.Run(int(w.File.Timing.LeaderTimeout/1e6) / 2)
	}
	w.awaitValues(w.h[1], w.h[2], next)
	w.expectNoYield(next)
	if text := w.logs[1].String(); strings.Contains(text, "twice") {
		t.Errorf("node 1 has logged: %s", text)
	}
}

// A copy comes up while the original is down, and its peers follow it. It is behind, so it is the
// one that yields when the original starts.
func TestOriginalIsTheLaterStart(t *testing.T) {
	for name, remembered := range map[string]bool{"without a vote": true, "with one": false} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t, true)
			h, backup := &w.h, w.copyOf(w.h[3])
			w.awaitValues(h[1:4]...)
			w.Stop(h[1])
			w.Stop(h[3])
			if !remembered {
				h[2] = w.restart(h[2], 2)
				w.Run(1)
				h[2].node.audible = paxos.SetOf(2) // the copy waits in its rollback check
			}
			w.start(backup, 13)
			w.Await("node 2 follows the copy", func() bool {
				return w.link(h[2], 3).Address == fakeport.Addr(13).String()
			})
			w.Await("the copy has lost its vote, or cannot learn of that", func() bool {
				return (backup.node.standing().JoinEpoch == 0) == remembered
			})
			h[3] = w.start(w.copyOf(h[3]), 3)
			w.Await("the copy yields", backup.hasYielded)
			h[2].node.audible = ^paxos.NodeSet(0)
			w.awaitValues(h[2], h[3])
			w.expectNoYield(h[3])
		})
	}
}

// The disk of an idle node moves to a new process. The old one lingers, and its writes hang.
func TestMovedDiskDoesNotYield(t *testing.T) {
	w := newTwins(t, true)
	w.Stop(w.h[4])
	w.Run(3000)
	old := w.h[3]
	old.node.duplicates.probe.start = func(*wal.Work) {}
	next := w.start(w.copyOf(old), 13)
	w.awaitVerdict(control.Degraded, w.h[1], w.h[2])
	w.Run(3000)
	w.expectNoYield(next, old)
	says := fmt.Sprint(old.node.Health(w.Now).Causes, w.logs[1])
	if strings.Contains(says, "copy") || !strings.Contains(says, "Stop one of them") {
		t.Errorf("the process with the only disk is called a copy: %s", says)
	}
	w.Stop(old)
	w.Await("it votes", func() bool { return w.status(next).Acceptors[0].Votes })
	if seat := w.status(next).Acceptors[0].Seat; seat != 1 {
		t.Errorf("it has join epoch %d", seat)
	}
}

// One peer has gone over to a copy that is ahead. The original yields only when the other has too.
func TestVoterWithAListenerDoesNotYield(t *testing.T) {
	w := newTwins(t, true)
	n := w.h[3].node
	n.recallAgain() // as after the challenge of a peer that has heard a later start
	notice := transport.Duplicate{Node: 3, Heard: fakeport.Addr(13),
		Other: transport.Standing{JoinEpoch: 2, Confirmed: true}}
	n.noteDuplicate(notice)
	w.Filter = func(from, _ *roamingHost, _ []byte) bool { return from != w.h[1] }
	w.Run(3000)
	n.noteDuplicate(notice)
	w.expectNoYield(w.h[3])

	w.Filter = func(from, _ *roamingHost, _ []byte) bool { return from == w.h[4] }
	w.Run(3000)
	n.noteDuplicate(transport.Duplicate{Node: 3, Ignored: notice.Heard, Other: notice.Other})
	w.expectNoYield(w.h[3]) // the sender of that notice listens to it
	n.noteDuplicate(notice)
	if !w.h[3].hasYielded() {
		t.Error("it does not yield, although no server listens to it")
	}
}

// A peer backs a process only while it listens, and only under its present join epoch.
func TestOnlyVotersThatListenCount(t *testing.T) {
	w := newTwins(t, true)
	n := w.h[3].node
	w.Filter = func(from, _ *roamingHost, _ []byte) bool { return from != w.h[1] }
	w.Run(3000)
	members := n.roles.acceptors[0].Members()
	if got := n.backers(&members); got != paxos.SetOf(2)|paxos.SetOf(3) {
		t.Errorf("the backers are %b", got)
	}
	members.Voter(2).Seat++
	if got := n.backers(&members); got != paxos.SetOf(3) {
		t.Errorf("with node 2 replaced, the backers are %b", got)
	}
}

// A process that yields while its peers follow it sends them nothing more, and keeps its log.
func TestYieldedProcessIsMute(t *testing.T) {
	w := newTwins(t, true)
	h := w.h[3]
	h.node.yield()
	w.Run(100)
	high := h.node.roles.acceptors[0].High()
	clear(w.h[1].stepped)
	w.awaitValues(w.h[1], w.h[2])
	w.awaitVerdict(control.Degraded, w.h[1], w.h[2])
	if w.h[1].stepped[h.node.incarnation] || h.node.roles.acceptors[0].High() != high {
		t.Error("its roles still take part")
	}
}

// The roles of a process that has yielded hear nobody, and must not blame the other nodes for that.
func TestYieldedProcessGivesNoOtherAdvice(t *testing.T) {
	w := newTwins(t, true)
	n := w.h[3].node
	n.yield()
	w.notices[3] = nil
	n.tellEvent(n.roles.learners[0].localRole, paxos.Event{Kind: paxos.EventNoState})
	w.Stop(w.h[1])
	w.Run(6000)
	if len(w.notices[3]) > 0 {
		t.Errorf("it has logged %v", w.notices[3])
	}
}

// A node that follows another process sends its reports there. That says nothing of its release.
func TestIgnoredProcessKnowsWhyReportsAreMissing(t *testing.T) {
	w := newTwins(t, true)
	next := w.start(w.disk(3), 13)
	w.Run(6000)
	h, _ := next.node.reports.Status(w.Now, func(paxos.NodeID) string { return "" })
	w.expectText(fmt.Sprint(h.Causes), "nodes 1 and 2 do not report their state to this process: "+
		"another process may run as this node")
}

// An empty replacement that is started early waits, says so, and then takes over.
func TestEarlyReplacementWaits(t *testing.T) {
	w := newTwins(t, true)
	next := w.start(w.disk(3), 13)
	w.awaitVerdict(control.Degraded, w.h[1:4]...)
	w.Run(3000)
	w.expectNoYield(next, w.h[3])
	causes := next.node.Health(w.Now).Causes
	if len(causes) != 1 || !strings.Contains(causes[0], "the one at 10.0.0.3:7471 answers") {
		t.Errorf("the replacement says %q", causes)
	}
	w.Stop(w.h[3])
	w.Await("it votes", func() bool { return w.status(next).Acceptors[0].Votes })

	old := w.start(w.copyOf(w.h[3]), 3) // the replaced machine comes back
	w.Await("the replaced machine yields", old.hasYielded)
	w.expectNoYield(next)
}

// The leader admits a replacement while the other node still listens to the old process. That one
// yields all the same, so the replacement and the other node outlive the leader.
func TestReplacedProcessYieldsDespiteAListener(t *testing.T) {
	w := newTwins(t, true)
	w.awaitValues(w.h[1:4]...)
	id := w.status(w.h[1]).Proposers[0].Leader
	leader := w.h[id]
	listener := w.h[id%3+1]
	old := w.h[(id+1)%3+1]
	w.Filter = func(from, to *roamingHost, _ []byte) bool { return from != old || to != leader }
	next := w.start(w.disk(old.id), 13)
	w.Await("the replacement votes", func() bool { return w.status(next).Acceptors[0].Votes })
	w.Await("the replaced process yields", old.hasYielded)
	w.Run(3000)
	w.Stop(leader)
	w.Await("the two have a new leader", func() bool {
		heir := w.status(next).Proposers[0].Leader
		return heir != 0 && heir != id && w.status(listener).Proposers[0].Leader == heir
	})
	w.Stop(old) // the client stays with it for as long as it answers
	w.awaitValues(listener, next)
	w.expectNoYield(listener, next)
}

func TestWhoIsBehind(t *testing.T) {
	type standing = transport.Standing
	voter := standing{JoinEpoch: 2, Promised: 5, High: 9}
	for name, c := range map[string]struct {
		other         standing
		behind, ahead bool
	}{
		"its equal":  {voter, false, false},
		"confirmed":  {standing{JoinEpoch: 2, Promised: 5, High: 9, Confirmed: true}, true, false},
		"more votes": {standing{JoinEpoch: 2, Promised: 5, High: 10}, true, false},
		"a promise":  {standing{JoinEpoch: 2, Promised: 6, High: 9}, true, false},
		"older":      {standing{JoinEpoch: 2, Promised: 5, High: 8, Confirmed: true}, false, true},
		"a fork":     {standing{JoinEpoch: 2, Promised: 6, High: 8}, false, false},
		"readmitted": {standing{JoinEpoch: 3}, true, false},
		"no vote":    {standing{Promised: 6, High: 10, Confirmed: true}, false, true},
	} {
		if isBehind(voter, c.other) != c.behind || isBehind(c.other, voter) != c.ahead {
			t.Errorf("beside %s: want behind %v, ahead %v", name, c.behind, c.ahead)
		}
	}
	if isBehind(standing{}, standing{High: 1, Confirmed: true}) {
		t.Error("a process yields to one without a vote")
	}
}
