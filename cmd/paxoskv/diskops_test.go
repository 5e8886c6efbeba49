package main

// The operation sweep fails the file operations of a start in turn, on the real files of
// tools/lazydisk. The simulator sweeps a replica's whole life, but has files of its own.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// Whatever fails during a start, the cluster has all answered writes once the disks work again.
func TestLongDiskOperations(t *testing.T) {
	tier.Long(t)
	length := time.Duration(0)
	if atFullLength(t) {
		length = *soakFor / 4
	}
	disks, seed := startLazyDisks(t, 3), drawSeed()
	for _, life := range []string{"first-start", "restart"} {
		t.Run(life, func(t *testing.T) {
			w := &operationSweep{soak: newSoak(t, seed, 3, ""), lazy: disks,
				first: life == "first-start"}
			w.supervised = true
			for i, m := range w.voters {
				m.dir = disks[i].Dir
			}
			w.empty()
			w.found(setup{})
			w.check(w.voters)
			w.sweep(length)
		})
	}
}

// Each file of a replica in turn has a bad first block at a start. The replica comes back with all
// answered writes. The segments come first, since their loss leaves more files.
func TestLongDiskBlocks(t *testing.T) {
	tier.Long(t)
	disk, s := startLazyDisks(t, 1)[0], newSoak(t, drawSeed(), 3, "")
	sick := s.voters[0]
	s.supervised, sick.dir = true, disk.Dir
	s.found(setup{})
	s.await("the replica has a checkpoint", func() error {
		return unless(sick.sizeOf("*.checkpoint") > 0, "no")
	})
	errnos := strings.Fields("ENODATA EILSEQ EIO EREMOTEIO EBADMSG EUCLEAN")
	const beyondRepair = 2 // parity repairs the first bad checkpoint, and the second one is lost
	for i, pattern := range []string{segments, "*.checkpoint", "*.checkpoint", "*.learner-loss",
		"*.end", "*.state-1", "*.state-2", "c*.lock", "founded.toml"} {
		s.check(s.voters)
		s.stop(sick)
		paths, err := filepath.Glob(filepath.Join(sick.dir, pattern))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file is named %s: %s", pattern, disk.names())
		}
		s.say("%s has a bad block", paths[0])
		offsets := []int{0}
		if i == beyondRepair {
			offsets = []int{4096, 8192}
		}
		name := filepath.Base(paths[0])
		for _, at := range offsets {
			disk.Do(fmt.Sprintf("spoil %s %d %s", name, at, errnos[i%len(errnos)]))
		}
		s.start(sick)
		s.heal()
	}
	s.check(s.voters)
}

// operationSweep is a cluster whose replicas have a lazydisk each.
type operationSweep struct {
	*soak
	lazy  []*lazyDisk
	first bool // each case begins with empty disks
	hits  int  // cases in which an operation has failed
}

// outage is a case of the sweep.
type outage struct {
	errno     string
	operation string // as in lazydisk's trace, with # for each number; "": none fails
	nth       int    // of the start's operations of that kind is the first to fail
	lasts     bool   // all later operations fail too, for a while
	onAll     bool
}

func (o outage) String() string {
	return fmt.Sprintf("%s,%s,%d,lasts=%t,all=%t", o.errno, o.operation, o.nth, o.lasts, o.onAll)
}

// command returns the command of lazydisk that causes the outage.
func (o outage) command() string {
	count := min(o.nth, 1)
	if o.lasts {
		count = 1 << 30
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(o.operation), "#", "[0-9a-f]+")
	return fmt.Sprintf("refuse %d %d %s ^%s$", max(o.nth, 1), count, o.errno, pattern)
}

// numbers matches ids and the numbers of nodes and segments in a file's name.
var numbers = regexp.MustCompile(`[0-9a-f]{16}\b|(-n|log-)\d+`)

// outages returns the cases for the operations of a start without faults. Their order is random,
// but each kind of operation on each kind of file has a case before any has two.
func (w *operationSweep) outages() (all []outage) {
	for _, errno := range []string{"EIO", "ENOSPC"} {
		seen := map[string]int{}
		for _, operation := range w.try(outage{errno: errno}) {
			operation = numbers.ReplaceAllString(operation, "${1}#")
			seen[operation]++
			for variant := range 4 {
				all = append(all,
					outage{errno, operation, seen[operation], variant&1 != 0, variant&2 != 0})
			}
		}
	}
	all = shuffled(w.rand, all)
	turn, turns := map[outage]int{}, map[string]int{}
	for _, o := range all {
		turns[o.errno+o.operation]++
		turn[o] = turns[o.errno+o.operation]
	}
	slices.SortStableFunc(all, func(a, b outage) int { return turn[a] - turn[b] })
	w.say("%d cases for %d kinds of failed operations", len(all), len(turns))
	return all
}

// sweep runs two cases, and more as long as there is time.
func (w *operationSweep) sweep(length time.Duration) {
	all := w.outages()
	end, done := time.Now().Add(length), 0
	for _, o := range all {
		if done >= 2 && time.Now().After(end) {
			break
		}
		passes := w.subtest(o.String(), func() {
			done++
			w.try(o)
		})
		if !passes {
			break
		}
	}
	w.say("%d cases have run, and in %d an operation has failed", done, w.hits)
}

// empty kills the replicas, and forgets their cluster.
func (w *operationSweep) empty() {
	w.kill(w.machines...)
	for _, d := range w.lazy {
		d.Do("refuse 1 0 EIO")
		paths, err := filepath.Glob(filepath.Join(d.Dir, "*"))
		must(w.t, err)
		for _, path := range paths {
			must(w.t, os.Remove(path))
		}
	}
	for _, m := range w.voters {
		m.exits = nil
	}
	w.cluster, w.history = "", history{t: w.t, begun: w.history.begun, counted: map[int]bool{}}
}

// try starts the cluster during an outage, and returns the operations of a replica.
func (w *operationSweep) try(o outage) (trace []string) {
	if w.first {
		w.empty()
	}
	w.kill(w.machines...)
	victims := w.lazy
	if !o.onAll {
		victims = shuffled(w.rand, victims)[:1]
	}
	for _, d := range victims {
		d.Do(o.command())
	}
	w.start(w.voters...)
	// This start may have fewer operations.
	w.await("an operation has failed, or the start is complete", func() error {
		if slices.ContainsFunc(victims, (*lazyDisk).hasRefused) {
			w.hits++
			return nil
		}
		return w.started()
	})
	for end := time.Now().Add(4 * leaderTimeout); o.lasts && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
		w.expectAlive()
	}
	trace = strings.Fields(victims[0].Do("trace"))
	for _, d := range victims {
		if o.lasts {
			d.Do("refuse 1 0 EIO")
		}
	}
	w.heal()
	w.check(w.voters)
	for _, d := range victims {
		d.Do("refuse 1 0 EIO")
	}
	w.heal() // an operation may have failed just now
	w.expectCause(o)
	return trace
}

// started returns nil once the cluster is healthy, and has written its first checkpoints.
func (w *operationSweep) started() error {
	if err := w.health(); err != nil {
		return err
	}
	for _, m := range w.voters {
		// The test's own look at the directory would count as an operation.
		if w.first && !strings.Contains(w.lazy[m.id-1].names(), ".checkpoint ") {
			return fmt.Errorf("node %v has no checkpoint", m)
		}
	}
	return nil
}

// expectCause checks what the replicas have made of an outage.
func (w *operationSweep) expectCause(o outage) {
	cause := regexp.MustCompile(map[string]string{"EIO": "input/output error|the disk's errors",
		"ENOSPC": "no space left"}[o.errno])
	for _, m := range w.voters {
		for _, line := range m.exits {
			if !cause.MatchString(line) || advisesLoss(line) {
				w.t.Errorf("node %v ends with %q", m, line)
			}
		}
		m.exits = nil
		if names := w.lazy[m.id-1].names(); strings.Contains(names, ".damaged") ||
			strings.Contains(names, "lost-") {
			w.t.Errorf("node %v has set files aside: %s", m, names)
		}
	}
}

type lazyDisk struct{ *systemtest.Disk }

// startLazyDisks skips the test if this machine cannot mount them, or fetch their modules.
func startLazyDisks(t *testing.T, n int) (disks []*lazyDisk) {
	program := systemtest.Program(t, "tools/lazydisk")
	for range n {
		disks = append(disks, &lazyDisk{systemtest.Mount(t, exec.Command(program))})
	}
	return disks
}

func (d *lazyDisk) hasRefused() bool { return strings.Contains(d.Do("trace"), "!") }

// names returns the names of the files, each followed by a blank.
func (d *lazyDisk) names() string { return strings.TrimSpace(d.Do("list")) + " " }
