package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/control"
)

// Two replicas are restored from backups, and take writes before the third one starts. Then all
// stop and say why, whichever side is further, and each side keeps its writes.
func TestRestoredMajorityIsNoticed(t *testing.T) {
	tier.System(t)
	t.Parallel()
	restoreMajority(t, 20, 3)
}

func TestLongRestoredMajorityIsFurther(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	restoreMajority(t, 3, 40)
}

func restoreMajority(t *testing.T, lost, later int) {
	p, backup := startProcesses(t), t.TempDir()
	dir := func(root string, i int) string {
		return filepath.Join(root, fmt.Sprint("replica", i+1))
	}
	// run stops all replicas, changes the disks of the first two, and starts some.
	run := func(change func(i int), replicas ...int) {
		for i := range 3 {
			p.replicas[i].Kill()
		}
		change(0)
		change(1)
		p.run(replicas...)
	}
	write := func(i int, key string, n int) {
		for range n {
			insist(t, p.address(i), "SET "+key+" yes")
		}
	}
	run(func(i int) { must(t, os.CopyFS(dir(backup, i), os.DirFS(dir(p.state, i)))) }, 0, 1, 2)
	write(2, "before", lost)
	await(t, "the third replica has the writes on its disk", func() bool {
		l := p.status(2).Learners[0]
		return l.Log.Saved == l.Watermark
	})
	run(func(i int) {
		must(t, os.RemoveAll(dir(p.state, i)))
		must(t, os.Rename(dir(backup, i), dir(p.state, i)))
	}, 0, 1)
	write(0, "after", later)
	// The third forgets the positions that it has recorded. Otherwise it refuses the two.
	notes, _ := filepath.Glob(filepath.Join(dir(p.state, 2), "*.end")) // the pattern is sound
	must(t, os.Remove(notes[0]))
	p.start(2)
	for i, key := range []string{"after", "", "before"} {
		await(t, fmt.Sprint("replica ", i+1, " says that the log has forked"), func() bool {
			reply := ask(p.address(i), "GET before")
			return strings.HasPrefix(reply, "-CLUSTERDOWN") && strings.Contains(reply, "has forked")
		})
		if key == "" {
			continue
		}
		file := filepath.Join(backup, key+".rdb")
		exporting(t, file, p.address(i), "--stale").succeeds()
		if !strings.Contains(string(read(t, file)), key) {
			t.Errorf("replica %d has lost the key %q", i+1, key)
		}
	}
}

// The first two replicas are restored from backups, and start together with the third, which has
// recorded their later votes. Nobody serves, and each status names the way out.
func TestRestoreOfAllWaitsForARecovery(t *testing.T) {
	tier.System(t)
	t.Parallel()
	p, backup := startProcesses(t), t.TempDir()
	restart := func(change func(own, copied string)) {
		for i := range 3 {
			p.replicas[i].Kill()
		}
		for _, name := range []string{"replica1", "replica2"} {
			change(filepath.Join(p.state, name), filepath.Join(backup, name))
		}
	}
	restart(func(own, copied string) { must(t, os.CopyFS(copied, os.DirFS(own))) })
	p.run(0, 1, 2)
	insist(t, p.address(2), "SET later yes")
	must(t, p.replicas[2].Stop()) // a clean stop records the positions at once
	restart(func(own, copied string) {
		must(t, os.RemoveAll(own))
		must(t, os.Rename(copied, own))
	})
	for i := range 3 {
		p.start(2 - i)
	}
	for i := range 3 {
		await(t, fmt.Sprint("replica ", i+1, " names the recovery"), func() bool {
			var s control.Status
			err := control.Ask(p.control(i), "status", &s)
			return err == nil && s.Health.Verdict == control.Down &&
				strings.Contains(fmt.Sprint(s.Health.Causes, s.Trouble), "cluster recover")
		})
	}
}
