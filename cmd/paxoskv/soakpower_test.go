package main

// The soak test's promise of service: whenever a majority with the state runs, clients get answers
// without an operator, and the status of every member says truly whether they do.
// docs/operations.md, "When a cluster serves", lists the exceptions.

import (
	"fmt"
	"path/filepath"
	"time"

	"wirepaxos/paxos/control"
)

// awaitVerdict waits until each of some machines says that the cluster serves, or that it does not.
func (s *soak) awaitVerdict(serves bool, machines ...*machine) {
	for _, m := range machines {
		s.await(fmt.Sprintf("node %v says that the cluster serves: %v", m, serves), func() error {
			says, err := m.saysServes()
			if err != nil {
				return err
			}
			return unless(says == serves, "it says the opposite")
		})
	}
}

func (m *machine) saysServes() (bool, error) {
	status, err := m.status()
	if err != nil {
		return false, err
	}
	return status.Health.Verdict != control.Down, nil
}

// tear kills machines, and leaves them in doubt about their last write, as a power cut does. A
// damaged end record has that effect, and loses nothing.
func (s *soak) tear(machines ...*machine) {
	s.kill(machines...)
	for _, m := range machines {
		paths, err := filepath.Glob(filepath.Join(m.dir, "*.end"))
		if err != nil || len(paths) != 1 {
			s.t.Fatalf("node %v has the end records %q: %v", m, paths, err)
		}
		s.flip([]extent{{paths[0], 0, 8}})
	}
}

// powerCut tears the last write of all voters, and starts a bare majority. With an odd number of
// voters the cluster has to wait for one more, and must say so.
func (s *soak) powerCut() {
	s.heal()
	all := shuffled(s.rand, s.voters)
	s.tear(all...)
	back := all[:len(all)-minority(all)]
	s.start(back...)
	if len(all)%2 == 1 {
		s.awaitVerdict(false, back...)
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			m := s.oneOf(back)
			if serves, _ := m.saysServes(); serves {
				s.t.Fatalf("node %v says that the cluster serves, while it has to wait", m)
			}
		}
		back = all[:len(back)+1]
		s.start(back...)
	}
	s.serve(back...)
	s.awaitVerdict(true, back...)
	s.heal()
}

// cutInMaintenance shuts a minority down, and tears the last write of another voter.
func (s *soak) cutInMaintenance() {
	s.heal()
	all := shuffled(s.rand, s.voters)
	away, rest := all[:minority(all)], all[minority(all):]
	s.stop(away...)
	s.serve(rest...)
	time.Sleep(absence)
	s.serve(rest...)
	cut := s.victim(rest)
	s.serve(rest...) // the others know the new leader
	s.tear(cut)
	s.start(cut)
	s.serve(rest...)
	s.awaitVerdict(true, rest...)
	s.heal()
}
