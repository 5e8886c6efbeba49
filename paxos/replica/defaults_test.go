package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// A replica refuses an unsafe choice that its program has not named, before it writes anything.
func TestUnsafeChoicesAreNamed(t *testing.T) {
	for want, change := range map[string]func(c *Config){
		"Config.Insecure": func(c *Config) {
			c.KeyFile = ""
			c.File.Nodes[0].Bind = "0.0.0.0"
		},
		"storage=memory": func(c *Config) { c.File.Storage = cluster.StorageMemory },
	} {
		c := asInTheGuide(t)
		change(&c)
		_, err := OpenContext(within(t, time.Minute), c)
		written, _ := filepath.Glob(c.StateDir + "/*.pin")
		if !strings.Contains(fmt.Sprint(err), want) || written != nil {
			t.Errorf("it says %v, want %q; it has written %q", err, want, written)
		}
	}
}

func TestMemoryCannotBecomeDurable(t *testing.T) {
	t.Parallel()
	c := asInTheGuide(t)
	must(t, c.File.Set("storage=memory"))
	r, err := OpenContext(within(t, time.Minute), c)
	must(t, err)
	must(t, r.Close())
	must(t, c.File.Set("storage=wal"))
	_, err = OpenContext(within(t, time.Minute), c)
	if !strings.Contains(fmt.Sprint(err), "keeps its data in memory") {
		t.Errorf("it says %v", err)
	}
}

// waitingReplica is a replica with an empty directory, and without a permission to bootstrap.
type waitingReplica struct {
	Config
	t     *testing.T
	ended chan error // gets the result of its start
}

func startWaiting(t *testing.T) *waitingReplica {
	w := &waitingReplica{Config: asInTheGuide(t), t: t, ended: make(chan error, 1)}
	dir, err := os.MkdirTemp("", "r") // short, for a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	w.Bootstrap, w.Control = false, dir+"/control"
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		r, err := OpenContext(t.Context(), w.Config)
		w.ended <- err
		if err == nil {
			<-t.Context().Done()
			r.Close()
		}
	}()
	w.awaitStatus("run `wirepaxos admin bootstrap` once")
	return w
}

func (w *waitingReplica) awaitStatus(text string) {
	stalltest.Await(w.t, "the status says "+text, func() bool {
		return strings.Contains(fmt.Sprint(control.Ask(w.Control, "status", new(any))), text)
	})
}

func (w *waitingReplica) askUntil(state control.BootstrapState) {
	stalltest.Await(w.t, "the bootstrap "+string(state), func() bool {
		var b control.Bootstrap
		must(w.t, control.Ask(w.Control, control.BootstrapRequest, &b))
		return b.State == state
	})
}

func TestOperatorBootstraps(t *testing.T) {
	t.Parallel()
	w := startWaiting(t)
	w.askUntil(control.BootstrapBegan)
	must(t, <-w.ended)
}

// A waiting replica founds nothing beside a state that is being copied into its directory.
func TestStateIsCopiedIn(t *testing.T) {
	t.Parallel()
	original := asInTheGuide(t)
	r, err := OpenContext(within(t, time.Minute), original)
	must(t, err)
	must(t, r.Close())
	w := startWaiting(t)
	records, _ := filepath.Glob(original.StateDir + "/*.state-1")
	must(t, os.Link(records[0], filepath.Join(w.StateDir, filepath.Base(records[0]))))
	w.awaitStatus("restart the node once the copy is complete")
	w.askUntil(control.BootstrapExists)
}

func TestVolumeComesLate(t *testing.T) {
	t.Parallel()
	w := startWaiting(t)
	must(t, os.Rename(w.StateDir, t.TempDir()+"/hidden"))
	must(t, os.Mkdir(w.StateDir, 0o700))
	if err := <-w.ended; !strings.Contains(fmt.Sprint(err), "start the node again") {
		t.Errorf("it ends with %v", err)
	}
}
