package sim

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/paths"
)

// A hundred seeds include clusters of every size and the largest values.
func TestPlansVary(t *testing.T) {
	p, err := FindProfile("duel")
	if err != nil {
		t.Fatal(err)
	}
	acceptors, learners, largest := map[int]int{}, map[int]int{}, 0
	for seed := uint64(1); seed <= 100; seed++ {
		c := newPlan(seed, p)
		acceptors[len(c.file.Acceptors())-c.file.Members().Spares.Len()]++
		learners[len(c.file.Learners())]++
		largest = max(largest, c.maxValue)
	}
	if len(acceptors) != 3 || acceptors[paxos.MaxAcceptors] == 0 || learners[1] == 0 ||
		learners[5] == 0 || largest != paxos.MaxValueBytes {
		t.Errorf("runs by number of acceptors %v, of learners %v; values of up to %d bytes",
			acceptors, learners, largest)
	}
}

// The profiles for speed replace what the seed drew; the result must be a valid cluster.
func TestSpeedProfilesWorkWithAnySeed(t *testing.T) {
	for _, name := range []string{"idle", "load"} {
		p, err := FindProfile(name)
		if err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(40) {
			newWorld(&Config{Seed: seed, Profile: p})
		}
	}
}

// Only lines with limits lengthen the bounds, and no line is worse than the bounds assume.
func TestBoundsFollowTheLines(t *testing.T) {
	for _, p := range Profiles {
		for seed := range uint64(20) {
			c, r := newPlan(seed, p), newRandom(seed, "test")
			bound, limits := c.recoveryBoundNs(), c.lines
			c.lines = lineLimits{}
			if plain := c.recoveryBoundNs(); bound < plain || p.linesNs == 0 && bound != plain {
				t.Errorf("%s, seed %d: a bound of %d ns, and %d without lines", p.Name, seed, bound,
					plain)
			}
			line := limits.draw(&r, c.file.MTU)
			if 4*line.DelayNs > limits.rttNs || line.BitsPerSecond < limits.bitsPerSecond ||
				line.MTU != 0 && line.MTU < minPathMTU {
				t.Errorf("%s, seed %d: %+v is worse than %+v", p.Name, seed, line, limits)
			}
		}
	}
}

// A queue holds two values in path-MTU fragments. With less, retries alone fill it.
func TestQueuesFitNarrowPaths(t *testing.T) {
	p, _ := FindProfile("chaos")
	for seed := range uint64(500) {
		c := newPlan(seed, p)
		if c.narrows(p) && c.queue*paths.ShortMTU < 2*int(c.file.MaxValue) {
			t.Fatalf("seed %d: a queue of %d frames for values of %d bytes", seed, c.queue,
				c.file.MaxValue)
		}
	}
}

// Clients crash throughout the longest lull, and none of their sessions expires.
func TestAbandonedSessionsFit(t *testing.T) {
	p, _ := FindProfile("slow")
	for seed := range uint64(500) {
		c := newPlan(seed, p)
		crashes := (c.runNs + c.lullNs(maxLullTimeouts)) / c.stretch(p.clientNs)
		opened := (len(c.file.Clients()) + int(crashes)) * c.sessions
		if c.file.Sessions >= manySessions && c.file.Sessions < opened {
			t.Fatalf("seed %d: a table of %d for %d sessions", seed, c.file.Sessions, opened)
		}
	}
}
