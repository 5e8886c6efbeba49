package storedtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// A replica replays the rosters of a removal. It starts at a new address, which it can record only
// if it has reached the writer's last roster.
func TestStoredRoster(t *testing.T) {
	t.Parallel()
	dir, want := releasetest.StoredLog(t, "roster", func(dir string) string {
		port := reservePorts(t)
		peers := fmt.Sprintf("127.0.0.2:%d,127.0.0.2:%d", port, port+1) // not that of the replay
		return shrink(t, wire.LevelRoster, "complete", peers, releasetest.StateDir(dir, 1),
			t.TempDir())
	})
	address := fmt.Sprint("127.0.0.1:", reservePorts(t))
	f, err := cluster.FromPeers(address, ShortDistance)
	must(t, err)
	r, l := replay(t, f, wire.LevelRoster, dir)
	stalltest.Await(t, "the replica leads at its new address", func() bool {
		s := status(t, r)
		if n := s.Learners[0].Counters.VoidChanges; n != 0 {
			t.Fatalf("the replica has ignored %d changes of the members", n)
		}
		p := s.Proposers[0]
		return p.Leads && p.Members.Acceptors[0].Address == address
	})
	if got := Members(status(t, r)) + l.Report(); got != want {
		t.Errorf("the replica has\n%s\nand the writer had\n%s", got, want)
	}
}

// Below wire.LevelEmptyTail, commands are chosen between a change of the members and its taking
// effect. The writer crashed there, so its last batches are on disk only as votes, and some exceed
// a packet. The replicas recover the same commands as the writer did from a copy.
func TestStoredTail(t *testing.T) {
	t.Parallel()
	const level = wire.LevelEmptyTail - 1
	dir, want := releasetest.StoredLog(t, "tail", func(dir string) string {
		releasetest.NewCluster(t, dir, 2, reservePorts(t), "distance = 1048576\nmax_value = 256\n")
		run := func(mode, dir string) string {
			return shrink(t, level, mode, filepath.Join(dir, releasetest.ClusterFile),
				releasetest.StateDir(dir, 1), releasetest.StateDir(dir, 2))
		}
		run("crash", dir)
		copied := t.TempDir()
		must(t, os.CopyFS(copied, os.DirFS(dir)))
		return run("restart", copied)
	})
	f := loadFile(t, dir)
	start(t, f, 2, dir)
	_, l := replay(t, f, level, dir)
	if got := l.Report(); got != want {
		t.Errorf("the replica has\n%s\nand the writer had\n%s", got, want)
	}
}

// shrink runs the program testdata/shrink at a library level, and returns its report.
func shrink(t *testing.T, level uint32, args ...string) string {
	writer := exec.CommandContext(t.Context(), buildWriter(t, level, "shrink"), args...)
	writer.Env = append(writer.Environ(), "TMPDIR="+t.TempDir())
	return string(buildtest.Run(t, writer))
}
