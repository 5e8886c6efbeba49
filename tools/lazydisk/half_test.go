package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// One of three replicas has a disk that is full, then one that hangs. The others go on as if it had
// died: they keep their leader, and lose nothing. The replica names its disk, and delivers on until
// it needs a snapshot, for which it has no disk. It counts again when the disk works.
func TestLongHalfAlive(t *testing.T) {
	tier.Long(t)
	c := startReplicas(t)
	sick := c.follower()
	disk := c.disks[sick]
	c.rate("all is well")
	for _, kind := range []struct{ begin, end, says string }{
		{"full", "room", "no space left on device"},
		{"hang", "go on", "has not answered"},
	} {
		disk.Do(kind.begin)
		await(c.t, "nobody waits for it", func() bool { return c.wasEvicted(sick) })
		await(c.t, "it names its disk", func() bool {
			trouble := fmt.Sprint(c.status(sick).Trouble)
			return strings.Contains(trouble, kind.says) && strings.Contains(trouble, disk.Dir)
		})
		await(c.t, "its log says so, too", func() bool {
			return strings.Contains(c.replicas[sick].Said(), kind.says)
		})
		c.rate(kind.begin)
		led, _ := c.leader()
		level := c.status(led).Learners[0].Watermark
		// Nobody waits for it, so one lost packet can leave it below the low watermark.
		await(c.t, "it delivers on, or needs a snapshot", func() bool {
			l := c.status(sick).Learners[0]
			return l.Watermark >= level || l.Behind
		})
		c.leaveBehind(sick)
		disk.Do(kind.end)
		await(c.t, "it counts again", func() bool { return !c.wasEvicted(sick) })
		c.rate(kind.end)
		await(c.t, "it has told so", func() bool {
			_, said, _ := strings.Cut(c.replicas[sick].Said(), kind.says)
			return strings.Contains(said, "works again") || strings.Contains(said, "written again")
		})
	}
	for i := range c.replicas {
		if n := c.status(i).Proposers[0].Causes[paxos.CauseGap.String()]; n > 0 {
			t.Errorf("replica %d saw %d new leaders since somebody missed an instance", i+1, n)
		}
	}
	c.end()
}

// replicas are three replicas, each with a disk of its own, and a client that loads them.
type replicas struct {
	t        *testing.T
	dir      string
	disks    []*program
	replicas []*systemtest.Process
}

func startReplicas(t *testing.T) *replicas {
	t.Helper()
	c := &replicas{t: t, dir: t.TempDir()}
	f, err := cluster.LocalFile(3)
	c.must(err)
	f.Storage, f.MaxValue = cluster.StorageWAL, 1<<14
	f.Timing.LeaderTimeout = 5 * time.Second // a busy machine changes no leader
	for range 3 {
		disk := start(t)
		c.disks = append(c.disks, disk)
		c.must(f.KeepIdentities(disk.Dir))
	}
	c.must(os.WriteFile(rig.FileIn(c.dir), f.Encode(), 0o600))
	program := systemtest.Program(t, "cmd/wirepaxos")
	run := func(id int, args ...string) *systemtest.Process {
		args = append(args, "--config", rig.FileIn(c.dir), "--id", fmt.Sprint(id), "--control",
			c.socket(id-1))
		return systemtest.Start(t, exec.Command(program, args...))
	}
	for i, disk := range c.disks {
		c.replicas = append(c.replicas, run(i+1, "replica", "--state-dir", disk.Dir))
	}
	run(4, "client", "--outstanding", "32", "--size", "10000", "--duration", "1h",
		"--linger", "--progress=false")
	for i := range c.replicas { // two are enough for values to flow, while the third still starts
		await(c.t, "every replica delivers", func() bool {
			return c.status(i).Learners[0].Delivered > 100
		})
	}
	return c
}

func (c *replicas) socket(i int) string { return filepath.Join(c.dir, fmt.Sprint("s", i)) }

func (c *replicas) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// status asks a process until it answers.
func (c *replicas) status(i int) (s *control.Status) {
	c.t.Helper()
	await(c.t, fmt.Sprintf("node %d answers", i+1), func() bool {
		s = &control.Status{}
		return control.Ask(c.socket(i), "status", s) == nil
	})
	return s
}

func (c *replicas) delivered() uint64 { return c.status(3).Clients[0].Counters.Delivered }

// leader returns the replica that leads, and what its proposer says.
func (c *replicas) leader() (led int, says *control.ProposerStatus) {
	c.t.Helper()
	await(c.t, "a replica leads", func() bool {
		for led = range c.replicas {
			says = &c.status(led).Proposers[0]
			if says.Leads {
				return true
			}
		}
		return false
	})
	return led, says
}

func (c *replicas) follower() int {
	led, _ := c.leader()
	return (led + 1) % len(c.replicas)
}

// wasEvicted reports whether the leader has evicted a replica.
func (c *replicas) wasEvicted(i int) bool {
	c.t.Helper()
	_, says := c.leader()
	return slices.Contains(says.LetGo, paxos.NodeID(i+1))
}

// leaveBehind pauses an evicted replica until it is below the low watermark.
func (c *replicas) leaveBehind(i int) {
	c.t.Helper()
	await(c.t, "it needs a snapshot", func() bool {
		if c.status(i).Learners[0].Behind {
			return true
		}
		c.replicas[i].Signal(unix.SIGSTOP)
		defer c.replicas[i].Signal(unix.SIGCONT)
		c.rate("paused")
		return false
	})
}

// rate waits until many values are delivered, and logs how many that were in a second.
func (c *replicas) rate(when string) {
	c.t.Helper()
	const values = 1000
	began, from := time.Now(), c.delivered()
	await(c.t, "values flow: "+when, func() bool { return c.delivered() >= from+values })
	c.t.Logf("%s: %.0f values/s", when, float64(c.delivered()-from)/time.Since(began).Seconds())
}

// end ends the load, and checks that every replica has delivered what the client was told, and the
// same as the others.
func (c *replicas) end() {
	c.t.Helper()
	var stopped, finished bool
	c.must(control.Ask(c.socket(3), "stop", &stopped))
	await(c.t, "every value is answered", func() bool {
		return control.Ask(c.socket(3), "finished", &finished) == nil && finished
	})
	told := c.delivered()
	await(c.t, "all replicas are level", func() bool {
		first := c.status(0).Learners[0]
		for i := range c.replicas {
			l := c.status(i).Learners[0]
			if l.Delivered != told || l.Hash != first.Hash {
				return false
			}
		}
		return true
	})
}
