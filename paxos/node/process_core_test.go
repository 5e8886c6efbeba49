package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/cluster"
)

// A loop that loses its core says so once, reports where it is, and returns when it may.
func TestLostCoreIsToldAndTakenBack(t *testing.T) {
	cores, err := dataplane.Cores()
	if err != nil || len(cores.Allowed) < 2 {
		t.Skip("this needs two cores")
	}
	own, other := cores.Allowed[0], cores.Allowed[1]
	var mu sync.Mutex
	var logged []string
	r := newRig(t, rigFile(t), "a", func(s *Spec) {
		s.Core, s.Idle = own, cluster.IdleBackoff
		s.Warn = func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			logged = append(logged, fmt.Sprintf(format, args...))
		}
	})
	ended := make(chan error, 1)
	go func() { ended <- r.Run() }()
	defer func() {
		r.Stop()
		<-ended
	}()
	var thread int
	r.Inspect(func() { thread = unix.Gettid() })
	lost := fmt.Sprint("has lost core ", own)
	for _, step := range []struct {
		allowed []int
		logs    string
		core    int
	}{
		{[]int{other}, lost, other},
		{[]int{own, other}, fmt.Sprintf("pinned to core %d again", own), own},
	} {
		var set unix.CPUSet
		for _, core := range step.allowed {
			set.Set(core)
		}
		if err := unix.SchedSetaffinity(thread, &set); err != nil {
			t.Fatal(err)
		}
		stalltest.Poll{Pause: 10 * time.Millisecond}.Await(t, "it logs: "+step.logs, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return strings.Count(fmt.Sprint(logged), step.logs) == 1
		})
		s, err := r.Status()
		if err != nil {
			t.Fatal(err)
		}
		warns := strings.Contains(fmt.Sprint(s.Trouble), lost)
		surveyed := r.readSurvey(client8).Setup.Core
		if s.Core != step.core || surveyed != step.core || warns != (step.core != own) {
			t.Errorf("on %v the status has core %d, the survey %d; warnings: %q", step.allowed,
				s.Core, surveyed, s.Trouble)
		}
	}
}

// Only a loop that spins needs its core to itself.
func TestTakenCoreIsTold(t *testing.T) {
	defer func(old func(string, int) []string) { spinners = old }(spinners)
	spinners = func(_ string, core int) []string { return []string{fmt.Sprint("a loop on ", core)} }
	for idle, want := range map[dataplane.IdleKind]bool{dataplane.IdleSpin: true,
		dataplane.IdleBlock: false} {
		var logged []string
		p := &Process{core: 3, idle: idle, spec: Spec{Warn: func(format string, args ...any) {
			logged = append(logged, fmt.Sprintf(format, args...))
		}}}
		p.warnOfTakenCore()
		names := func(line string) bool { return strings.Contains(line, "3 is taken: a loop on 3") }
		if slices.ContainsFunc(logged, names) != want {
			t.Errorf("idle %v: %q", idle, logged)
		}
	}
}
