//go:build system || long

package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/tools/vmlab/internal/script"
)

func TestWindowMustBeACount(t *testing.T) {
	const ms = time.Millisecond
	begin := reading{values: 500, at: 7 * ms, busy: 3 * ms, packets: 40}
	end := reading{values: 1500, at: 107 * ms, now: begin.now.Add(100 * ms), busy: 103 * ms,
		packets: 2040}
	c, err := perValue(begin, end, 0)
	if c.instructions != 100_000 || c.packets != 2 || err != nil {
		t.Errorf("%+v: %v", c, err)
	}
	if _, err := perValue(begin, end, 1); err == nil || !strings.Contains(err.Error(), "lost") {
		t.Errorf("with a lost frame: %v", err)
	}
	end.busy -= 2 * ms
	_, err = perValue(begin, end, 0)
	if !errors.Is(err, errDisturbed) || !strings.Contains(err.Error(), "idle") {
		t.Errorf("with an idle CPU: %v", err)
	}
}

func TestSetupIsTheOneNamed(t *testing.T) {
	ports := map[string]dataplane.Info{script.UDP: {}, script.Copy: {Mode: "copy"},
		script.ZeroCopy: {Mode: "zerocopy"}}
	for named := range ports {
		for got, info := range ports {
			w := &wirepaxos{point: script.Point{Setup: named}}
			s := &control.Status{Ports: []control.PortStatus{{Info: info}}}
			if err := w.checkSetup(s, false); (err == nil) != (named == got) {
				t.Errorf("%s in place of %s: %v", got, named, err)
			}
			w.point.Key = true
			if w.checkSetup(s, false) == nil {
				t.Errorf("%s is taken without its key", named)
			}
		}
	}
}

func TestFollowerMustAnswerSmallValues(t *testing.T) {
	all := hosts{{}, {}, {}, {}}
	w := &wirepaxos{point: script.Point{Setup: script.UDP, Size: 64}, hosts: all, leader: all[1]}
	for learner := paxos.NodeID(1); learner <= replicas; learner++ {
		s := &control.Status{Ports: make([]control.PortStatus, 1),
			Clients: []control.ClientStatus{{Learner: learner}}}
		if err := w.checkSetup(s, false); errors.Is(err, errFar) != (learner == 2) {
			t.Errorf("node 2 leads, and node %d answers: %v", learner, err)
		}
	}
}

func TestKernelShare(t *testing.T) {
	const leader, other = 10, 20
	words := map[rune]event{
		'L': {kind: inKernel, pid: leader}, 'O': {kind: inKernel, pid: other},
		'u': {kind: inProgram, pid: leader},
		'(': {kind: interruptBegins}, ')': {kind: interruptEnds},
		'1': {kind: pollEnds, raw: []byte("..igb-1\x00")},
		'2': {kind: pollEnds, raw: []byte("..igb-2\x00")},
	}
	for trace, want := range map[string]float64{
		"LuOOO":        0.25,   // system calls
		"(OOO1)O":      0.75,   // the leader's NIC interrupts another process
		"(LLL2)L":      0.25,   // and the reverse
		"(O(O1L2L)":    0.5,    // two NICs; the rest of the interrupt follows the last
		"(L)(O)":       0.5,    // timers
		"(O1)L2O1OOOO": 2. / 7, // a process that polls by itself
	} {
		var events []event
		for _, word := range trace {
			events = append(events, words[word])
		}
		if got := kernelShare(events, leader, "igb-1"); got != want {
			t.Errorf("%s: the leader has %v, want %v", trace, got, want)
		}
	}
}

func TestTCPLosses(t *testing.T) {
	n, err := tcpLosses("TcpExt: TCPFastRetrans TCPLossProbes TCPTimeouts TCPLossProbeRecovery\n" +
		"TcpExt: 1 90 2 4\nIpExt: InOctets\nIpExt: 5\n")
	if n != 7 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
}

// The leader's clock is not rounded, although it has led for much longer than a window.
func TestProgressHasTheExactTime(t *testing.T) {
	const led = 7*time.Second + 123456*time.Microsecond
	s := &control.Status{Learners: make([]control.LearnerStatus, 1),
		Proposers: []control.ProposerStatus{{SinceS: led.Seconds()}}}
	if _, at := progressOf(s); (at - led).Abs() > time.Nanosecond {
		t.Errorf("it has led for %v, want %v", at, led)
	}
}

// A disturbed window is repeated, but not for ever.
func TestDisturbedWindowIsRepeated(t *testing.T) {
	for _, disturbed := range []int{maxDisturbed, maxDisturbed + 1} {
		counted := 0
		c, err := undisturbed(func() (cost, error) {
			counted++
			if counted <= disturbed {
				return perValue(reading{}, reading{values: 1}, 1)
			}
			return cost{instructions: float64(counted)}, nil
		})
		fails := disturbed > maxDisturbed
		if (err != nil) != fails || (!fails && c.instructions != float64(disturbed+1)) {
			t.Errorf("after %d disturbed windows: %+v, %v", disturbed, c, err)
		}
	}
}

func TestCountLeavesOutUnusualWindows(t *testing.T) {
	windows := [countedWindows]cost{{80, 1}, {540, 2}, {20, 3}, {65, 4}, {45, 5}}
	counted := 0
	usual, err := usualCost(func() (cost, error) {
		counted++
		return windows[counted-1], nil
	})
	if usual != windows[4] || err != nil {
		t.Errorf("%+v: %v", usual, err)
	}
}
