package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/node"
)

// site is three machines whose replicas run with a list of peers.
type site struct {
	t         *testing.T
	peers     string
	dir, key  string
	replicas  [3]*Replica
	bootstrap bool
}

func newSite(t *testing.T) *site {
	port, err := cluster.FreePorts(3)
	must(t, err)
	s := &site{t: t, dir: t.TempDir(), key: newKeyFile(t),
		peers: fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", port, port+1, port+2)}
	t.Cleanup(s.stop)
	return s
}

func (s *site) path(i int, ending string) string {
	return filepath.Join(s.dir, fmt.Sprint(i, ending))
}

func (s *site) file() *cluster.File {
	f, err := cluster.FromPeers(s.peers)
	must(s.t, err)
	return f
}

func (s *site) start(machine func(i int) Machine) {
	var opening sync.WaitGroup
	errs := make([]error, len(s.replicas))
	for i := range s.replicas {
		c := Config{File: s.file(), Node: uint16(i + 1), StateDir: s.path(i, ""), KeyFile: s.key,
			Control: s.path(i, ".sock"), Machine: machine(i), Bootstrap: s.bootstrap,
			Events: EventRing{Name: fmt.Sprint(i), Dir: s.dir}}
		opening.Go(func() { s.replicas[i], errs[i] = OpenContext(within(s.t, time.Minute), c) })
	}
	opening.Wait()
	must(s.t, errors.Join(errs...))
}

func (s *site) stop() {
	for i, r := range s.replicas {
		if r != nil {
			must(s.t, r.Close())
		}
		s.replicas[i] = nil
	}
}

func (s *site) dial() *Client { return dial(s.t, ClientConfig{Peers: s.peers, KeyFile: s.key}) }

func (s *site) backUp(i int) (path string) {
	var b bytes.Buffer
	_, err := node.FetchBackup(within(s.t, time.Minute), s.path(i, ".sock"), &b, func(string) {})
	must(s.t, err)
	must(s.t, os.WriteFile(s.path(i, ".backup"), b.Bytes(), 0o600))
	return s.path(i, ".backup")
}

// restore gives the first so many machines the state of a backup.
func (s *site) restore(backup string, machines int) error {
	var dirs []string
	for i := range machines {
		dirs = append(dirs, s.path(i, ""))
	}
	return node.HostDirs(dirs).Restore(backup, s.file(), cluster.New().Cluster, io.Discard)
}

func newCounter(int) Machine { return &counter{} }

func TestBackupUnderLoadOutlivesAllNodes(t *testing.T) {
	t.Parallel()
	old := newSite(t)
	old.bootstrap = true
	old.start(newCounter)
	c := old.dial()
	gateway := dialStream(t, ClientConfig{Peers: old.peers, KeyFile: old.key, StreamName: "gate"})
	gateway.offer("1", "1")
	gateway.expect("", "")
	var answered atomic.Uint64
	var load sync.WaitGroup
	ctx, endLoad := context.WithCancel(t.Context())
	for range 8 {
		load.Go(func() {
			for ctx.Err() == nil {
				if _, err := c.Submit(ctx, []byte("1")); err == nil {
					answered.Add(1)
				}
			}
		})
	}
	until(t, "there is load", func() bool { return answered.Load() > 500 })
	before := answered.Load() + 2
	backup := old.backUp(2)
	atEnd := answered.Load()
	until(t, "the cluster goes on", func() bool { return answered.Load() > atEnd+100 })
	endLoad()
	load.Wait()
	stored := positionAfter(t, c.Follow(EventPosition{}), answered.Load())
	if err := old.restore(backup, 1); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("a directory in use gets %v", err)
	}
	old.stop()
	dir := t.TempDir()
	err := node.HostDirs([]string{dir, dir}).Restore(backup, old.file(), 1, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "twice") {
		t.Errorf("a directory that is named twice gets %v", err)
	}

	for _, machines := range []int{1, 3} {
		next := newSite(t)
		must(t, next.restore(backup, machines))
		next.start(newCounter)
		c = next.dial()
		result, err := c.Query(within(t, time.Minute), nil)
		must(t, err)
		has, _ := strconv.ParseUint(string(result), 10, 64)
		if has < before || has >= stored.Index {
			t.Fatalf("%d writes are restored, and %d were answered before", has, before)
		}
		emit(t, c, 1000)
		expectEvents(t, c.Follow(EventPosition{}), 0, has+1000)
		_, err = c.Follow(stored).Next(within(t, time.Minute))
		if !errors.Is(err, delivery.ErrOtherHistory) {
			t.Errorf("a follower of the old cluster gets %v", err)
		}
		next.stop()
		next.start(newCounter)
		for i := range next.replicas {
			expectRing(t, openRing(t, next.dir, fmt.Sprint(i)), 0, has+1000)
		}
		dialStream(t, ClientConfig{Peers: next.peers, KeyFile: next.key,
			StreamName: "gate"}).expectLastTag(1, true)
		next.stop()
	}
}

// quietLedger is a DiskMachine that may have a ring, and emits nothing.
type quietLedger struct{ ledger }

func (*quietLedger) Emitted() uint64 { return 0 }

func TestBackupOfADatabase(t *testing.T) {
	t.Parallel()
	var first, second [3]quietLedger
	old := newSite(t)
	old.bootstrap = true
	old.start(func(i int) Machine { return &first[i] })
	c := old.dial()
	for range 5 {
		emit(t, c, 1)
	}
	backup := old.backUp(1)
	old.stop()
	old.start(func(i int) Machine { return &first[i] })
	status, err := old.replicas[0].Status()
	must(t, err)
	if !strings.Contains(fmt.Sprint(status.Trouble), "still runs with --bootstrap") {
		t.Errorf("a restart with Bootstrap warns of %q", status.Trouble)
	}
	old.stop()

	next := newSite(t)
	must(t, next.restore(backup, 2))
	next.start(func(i int) Machine { return &second[i] })
	emit(t, next.dial(), 2)
	want := append(slices.Clone(first[1].lines), "5:2")
	for i, r := range next.replicas {
		must(t, r.Read(within(t, time.Minute), func() {
			if !slices.Equal(second[i].lines, want) {
				t.Errorf("database %d has %q, want %q", i, second[i].lines, want)
			}
		}))
	}
}

func TestWrongRingFailsBeforeTheBootstrap(t *testing.T) {
	s := newSite(t)
	for want, ring := range map[string]EventRing{"power of two": {Name: "a", Bytes: 1e6},
		"needs a Name": {Bytes: smallRing}, "no such file": {Name: "a", Dir: s.path(0, "gone")}} {
		_, err := OpenContext(within(t, time.Minute), Config{File: s.file(), Node: 1,
			StateDir: s.dir, Machine: &counter{}, Events: ring})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v gets %v", ring, err)
		}
	}
}
