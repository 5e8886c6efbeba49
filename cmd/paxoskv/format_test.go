package main

import (
	"fmt"
	"path/filepath"
	"testing"

	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
)

// At level 0 release 0.5.0 writes format 1, and this version format 2. The release takes back both
// a new directory and a converted one, with their values and their votes.
func TestLongReleaseTakesFormat2Back(t *testing.T) {
	tier.Long(t)
	release, p := releasetest.BuildAt(t, "0.5.0", "paxoskv"), newCluster(t, leaderTimeout)
	count := func(pattern string) int {
		paths, err := filepath.Glob(filepath.Join(p.state, "replica?", pattern))
		must(t, err)
		return len(paths)
	}
	keys := 0
	run := func(programs ...string) {
		for i := range p.replicas {
			p.programs[i], p.flags[i] = programs[i], []string{"--hold-level"}
		}
		p.run(0, 1, 2)
		for i := range p.replicas {
			keys++
			insist(t, p.address(i), fmt.Sprintf("SET %d x", keys))
			if got := insist(t, p.address(i), "DBSIZE"); got != fmt.Sprint(":", keys) {
				t.Fatalf("of %d keys replica %d has %s", keys, i+1, got)
			}
		}
		p.awaitLevel(paxos.Level{})
	}
	run(release, release, "")
	if journals, records := count("*.learner.log-1"), count("*.state-2"); journals != 2 ||
		records != 1 {
		t.Fatalf("%d replicas have an old journal, and %d a state record", journals, records)
	}
	p.stop(0, 1, 2)
	run("", "", "")
	await(t, "the old files are gone", func() bool {
		return count("*.learner.log-*")+count("*.rounds") == 0
	})
	p.stop(0, 1, 2)
	run(release, release, release)
	if n := count("*-loss") + count("lost-*") + count("*.learner.log-*"); n != 0 {
		t.Errorf("%d files show a loss, or a return to format 1", n)
	}
	for i := range p.replicas {
		if seat := p.status(i).Acceptors[0].Seat; seat != paxos.FirstEpoch {
			t.Errorf("replica %d has join epoch %d", i+1, seat)
		}
	}
}
