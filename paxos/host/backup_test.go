package host

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/node"
)

// plainCluster has replicas that publish their logs, and a cluster file.
type plainCluster struct {
	t    *testing.T
	file *cluster.File
	dirs []string
}

func (c *plainCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func newPlainCluster(t *testing.T, replicas int) *plainCluster {
	c := &plainCluster{t: t, file: cluster.New()}
	c.file.Transport, c.file.Storage = cluster.TransportUDP, cluster.StorageWAL
	c.file.Window, c.file.ValueBytes = 1<<12, 1<<22
	port, err := cluster.FreePorts(replicas)
	c.check(err)
	for i := range replicas {
		n := cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client)
		n.IP, n.Port = netip.AddrFrom4([4]byte{127, 0, 0, 1}), port+uint16(i)
		c.dirs = append(c.dirs, t.TempDir())
		n.Identity, err = cluster.DrawIdentity(c.dirs[i])
		c.check(err)
		c.file.Nodes = append(c.file.Nodes, n)
	}
	return c
}

// start runs a replica until stop is called, or the test ends.
func (c *plainCluster) start(i int) (log *delivery.Log, stop func()) {
	loops := []*Loop{{Spec: node.Spec{File: c.file, Nodes: []uint16{uint16(i + 1)},
		StateDir: c.dirs[i], Core: node.CoreOfFile}}}
	c.check(Publish(loops, delivery.Config{Name: "test", Dir: c.dirs[i], Bytes: 1 << 18}))
	h, err := Open(loops)
	c.check(err)
	c.check(h.Listen(filepath.Join(c.dirs[i], "control")))
	ended := make(chan error, 1)
	go func() { ended <- h.Run() }()
	log, err = delivery.Open(c.dirs[i], "test")
	c.check(err)
	stop = sync.OnceFunc(func() {
		h.Stop()
		c.check(errors.Join(<-ended, log.Close()))
		h.Close()
	})
	c.t.Cleanup(stop)
	return log, stop
}

func (c *plainCluster) backUp(i int, to io.Writer) error {
	_, err := node.FetchBackup(c.t.Context(), filepath.Join(c.dirs[i], "control"), to,
		func(string) {})
	return err
}

func TestBackupOfPlainReplicas(t *testing.T) {
	t.Parallel()
	old := newPlainCluster(t, 2)
	log, stopFirst := old.start(0)
	old.start(1)
	const values = 20
	for i := range values {
		_, err := log.Submit(t.Context(), fmt.Append(nil, i))
		old.check(err)
	}
	var backup bytes.Buffer
	old.check(old.backUp(1, &backup))
	stopFirst()

	next := newPlainCluster(t, 1)
	next.dirs[0] = t.TempDir() // without the identity in the file
	path := filepath.Join(t.TempDir(), "backup")
	next.check(os.WriteFile(path, backup.Bytes(), 0o600))
	next.check(node.HostDirs(next.dirs).Restore(path, next.file, 7, io.Discard))
	log, _ = next.start(0)
	position, err := log.Submit(t.Context(), fmt.Append(nil, values))
	if err != nil || position != values {
		t.Fatalf("the next value has position %d: %v", position, err)
	}
	var v delivery.Value
	for i := range position {
		if err := log.Read(i, &v); err != nil || string(v.Data) != fmt.Sprint(i) {
			t.Fatalf("value %d is %q: %v", i, v.Data, err)
		}
	}

	err = old.backUp(1, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "no majority answers") {
		t.Errorf("without a quorum a backup gets %v", err)
	}
}
