package local

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

const (
	clusterFileName = "cluster.toml"
	keyFileName     = "cluster.key"
)

// clusterFile returns the path of the cluster file, which it creates at the first start, and the
// cluster ID.
func (c *Config) clusterFile() (path string, id uint64, err error) {
	path = filepath.Join(c.StateDir, clusterFileName)
	f, _, err := cluster.Load(path)
	if _, missing := os.Stat(path); errors.Is(missing, fs.ErrNotExist) {
		f, err = c.newCluster()
	}
	if err != nil {
		return "", 0, err
	}
	for i := range f.Nodes {
		f.Nodes[i].Port = uint16(c.Port + i + toLogPort)
	}
	return path, f.Cluster, replaceFile(path, f.Encode(), 0o600)
}

// keyFile returns the path of the replicas' key, which it creates if it is missing.
func (c *Config) keyFile() (string, error) {
	path := filepath.Join(c.StateDir, keyFileName)
	if _, err := seal.Load(path); err == nil {
		return path, nil
	}
	return path, replaceFile(path, []byte(seal.Keys{seal.NewKey()}.String()), 0o600)
}

// replaceFile replaces a file atomically. It skips an unchanged file, which needs no disk space.
func replaceFile(path string, text []byte, mode fs.FileMode) error {
	if before, err := os.ReadFile(path); err == nil && bytes.Equal(before, text) {
		return nil
	}
	return atomicfile.Write(path, mode, 0, text)
}

// toLogPort is the offset from a replica's client port to its UDP peer port.
const toLogPort = 10_000

func (c *Config) newCluster() (*cluster.File, error) {
	f := cluster.New()
	f.Transport, f.Storage = cluster.TransportUDP, cluster.StorageWAL
	// The replicas share few cores, so they sleep when idle.
	f.Idle = cluster.IdleBlock
	f.Timing.Heartbeat, f.Timing.LeaderTimeout = 30*time.Millisecond, 120*time.Millisecond
	f.Timing.Retry, f.Timing.ClientRetry = 50*time.Millisecond, 50*time.Millisecond
	f.Window, f.ValueBytes, f.Sessions = 1<<12, 1<<21, 1<<8
	f.MTU, f.MaxValue = 4096, 1<<16
	for i := range Replicas {
		n := cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client)
		n.IP = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		var err error
		n.Identity, err = cluster.DrawIdentity(c.directory(i))
		if err != nil {
			return nil, err
		}
		f.Nodes = append(f.Nodes, n)
	}
	return f, nil
}

// forget removes the data of the replicas, and the directory if nothing else is there.
func (c *Config) forget() {
	for i := range Replicas {
		_ = os.RemoveAll(c.directory(i))
	}
	_ = os.Remove(filepath.Join(c.StateDir, clusterFileName))
	_ = os.Remove(filepath.Join(c.StateDir, keyFileName))
	_ = os.Remove(c.StateDir)
}

// lock locks a state directory until file is closed here and in all child processes. It waits
// briefly for the replicas of a killed run to exit.
func lock(dir string) (file *os.File, err error) {
	file, err = os.Open(dir)
	if err != nil {
		return nil, err
	}
	for end := time.Now().Add(exitTimeout); ; time.Sleep(exitTimeout / 100) {
		if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
			return file, nil
		}
		if time.Now().After(end) {
			file.Close()
			return nil, fmt.Errorf("another `paxoskv local` has its data in %s: choose another --port, "+
				"or end it with --stop", dir)
		}
	}
}

// exitTimeout is how long replicas may take to exit: one may be in the middle of an fsync.
const exitTimeout = 5 * time.Second

// directory returns the state directory of a replica.
func (c *Config) directory(i int) string {
	return filepath.Join(c.StateDir, fmt.Sprintf("replica%d", i+1))
}
