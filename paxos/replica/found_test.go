package replica

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// Two clusters begin at once in the same directories. Each finds its state again, in any order.
func TestGroupsShareDirectories(t *testing.T) {
	t.Parallel()
	port, err := cluster.FreePorts(4)
	must(t, err)
	dirs := []string{t.TempDir(), t.TempDir()}
	// run opens a cluster, and has it apply a command. It returns how many it had before.
	run := func(port uint16, group int) (before string) {
		peers := fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d", port, port+1)
		ctx, all := within(t, time.Minute), make([]*Replica, len(dirs))
		var opening sync.WaitGroup
		for i, dir := range dirs {
			opening.Go(func() {
				f, err := cluster.FromPeers(peers, fmt.Sprint("group=", group))
				if err == nil {
					all[i], err = OpenContext(ctx,
						Config{File: f, Node: uint16(i + 1), StateDir: dir, Machine: &journal{},
							Bootstrap: true})
				}
				if err != nil {
					t.Errorf("group %d: %v", group, err)
				}
			})
		}
		opening.Wait()
		for _, r := range all {
			if r != nil {
				defer r.Close()
			}
		}
		if t.Failed() {
			return ""
		}
		result, err := all[0].Submit(ctx, []byte("x"))
		if err != nil {
			t.Errorf("group %d: %v", group, err)
		}
		return string(result)
	}
	var both sync.WaitGroup
	both.Go(func() { run(port, 1) })
	both.Go(func() { run(port+2, 2) })
	both.Wait()
	if second, first := run(port+2, 2), run(port, 1); first != "1" || second != "1" {
		t.Errorf("after a restart the groups have %q and %q commands", first, second)
	}
}

// Neither a changed group nor new addresses make a replica leave its state behind.
func TestOneChangeIsTheSameCluster(t *testing.T) {
	list := func(peers, group string) bootstrap.Charter {
		f, err := cluster.FromPeers(peers, group)
		must(t, err)
		c, err := config.Charter(f)
		must(t, err)
		return c
	}
	first := list("a,b,c", "group=1")
	if isAnother(list("d,e,f", "group=1"), first) || isAnother(list("a,e,f", "group=2"), first) {
		t.Error("it is taken for another cluster")
	}
}
