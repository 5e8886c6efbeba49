package server

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

// startAlone starts the only server of a cluster, and waits for the end of its first probe.
func startAlone(t *testing.T, f *cluster.File, dir string) *trio {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Node: 1, Quorum: 1, Address: l.Addr().String(), Warn: t.Logf})
	s.quorum.timeout.Store(int64(peekTimeout))
	r, err := replica.Open(replica.Config{File: f, Node: 1, StateDir: dir, Machine: s.Store,
		Level: store.Level})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	one := &trio{t: t, servers: []*Server{s}, ended: []chan error{ended}}
	go func() { ended <- s.Serve(r, l) }()
	t.Cleanup(func() { one.stop(0) })
	one.await(func() bool { return !s.loading() })
	return one
}

// Without a quorum a replica serves stale reads only if it has not lost its state.
func TestLostStateIsNotServed(t *testing.T) {
	t.Parallel()
	f, dir := cluster.New(), t.TempDir()
	f.Transport, f.Storage = cluster.TransportMem, cluster.StorageWAL
	f.Nodes = []cluster.Node{cluster.NewNode(1, cluster.Replica|cluster.Client)}
	if err := errors.Join(f.KeepIdentities(dir), f.Validate()); err != nil {
		t.Fatal(err)
	}
	one := startAlone(t, f, dir)
	writer := one.dial(0)
	one.servers[0].quorum.timeout.Store(int64(testTimeout))
	one.await(func() bool { return writer.do("SET a 1") == "+OK" })
	files := func(pattern string) []string {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		return paths
	}
	one.await(func() bool { return files("*-n1.log-3") != nil && files("*.checkpoint") != nil })
	one.stop(0) // only a later group of the log names the new segment
	one = startAlone(t, f, dir)
	one.servers[0].quorum.timeout.Store(int64(testTimeout))
	writer = one.dial(0)
	one.await(func() bool { return writer.do("SET a 1") == "+OK" })
	const refused = "GET a => -CLUSTERDOWN…\n" + askExport + "\nSYNC => -CLUSTERDOWN…"
	for _, start := range []struct{ removed, script string }{
		{"*-n1.log-3", "GET a => $1 1"}, // without the end record it might have had votes
		{"*-n1.log-?", refused},
		{"nothing", refused},
	} {
		one.stop(0)
		for _, path := range append(files(start.removed), files("*.end")...) {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		one = startAlone(t, f, dir)
		one.dial(0).expect("GET a => -CLUSTERDOWN…\nREADONLY => +OK\n" + start.script)
	}
}
