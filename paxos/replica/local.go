package replica

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/seal"
)

// Local starts a cluster of n replicas in this process, for tests and trials. It needs no network
// and no privilege. newMachine makes the state machine of each replica. The cluster forgets
// everything when most replicas are closed.
//
// A short test on such a cluster takes no checkpoint and reuses no memory. Test the state machine
// itself with package replicatest.
func Local(n int, newMachine func() Machine) (all []*Replica, err error) {
	return LocalWith(n, func(c *Config) { c.Machine = newMachine() })
}

// LocalWith is Local for replicas that need more than a Machine. complete gets the Config of each,
// with File, Node and StateDir.
func LocalWith(n int, complete func(c *Config)) (all []*Replica, err error) {
	all, _, err = openLocal(localFile(n), complete)
	return all, err
}

// LocalWithClients is LocalWith for a cluster that Dial can reach with the returned ClientConfig.
// Its replicas have a new key, and listen on UDP ports of 127.0.0.1.
func LocalWithClients(n int, complete func(c *Config)) ([]*Replica, ClientConfig, error) {
	port, err := cluster.FreePorts(n)
	if err != nil {
		return nil, ClientConfig{}, err
	}
	f := localFile(n)
	f.Transport = cluster.TransportUDP
	for i := range f.Nodes {
		f.Nodes[i].IP, f.Nodes[i].Port = netip.AddrFrom4([4]byte{127, 0, 0, 1}), port+uint16(i)
	}
	all, keyFile, err := openLocal(f, complete)
	return all, ClientConfig{File: f, KeyFile: keyFile}, err
}

func localFile(n int) *cluster.File {
	f := cluster.New()
	f.Transport = cluster.TransportMem
	for i := range n {
		f.Nodes = append(f.Nodes, cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client))
	}
	return f
}

// localCluster is what the replicas of Local share.
type localCluster struct {
	dir   string       // has the key file and the state directories
	users atomic.Int32 // of dir

	mu    sync.Mutex
	next  paxos.Instance // no replica has begun to apply it, or a later one
	skips []skip
}

// skip is the sum of all calls of AdvanceClock before an instance.
type skip struct {
	from  paxos.Instance
	total paxos.Time
}

// openLocal opens the replicas of a file, joined by rings. They get a key if they have a network.
func openLocal(f *cluster.File, complete func(*Config)) (all []*Replica, keyFile string, _ error) {
	if err := f.Validate(); err != nil {
		return nil, "", err
	}
	dir, err := os.MkdirTemp("", "replica")
	if err != nil {
		return nil, "", err
	}
	l := &localCluster{dir: dir, skips: []skip{{}}}
	l.users.Add(1)
	defer l.release()
	if f.Transport != cluster.TransportMem {
		keyFile = filepath.Join(dir, "key")
		err := os.WriteFile(keyFile, []byte(seal.Keys{seal.NewKey()}.String()), 0o600)
		if err != nil {
			return nil, "", err
		}
	}
	var endpoints []string
	for _, e := range f.Endpoints() {
		endpoints = append(endpoints, e.Key)
	}
	links, err := node.Join(f, endpoints)
	if err != nil {
		return nil, "", err
	}
	for i, n := range f.Nodes {
		c := Config{File: f, Node: n.ID, StateDir: filepath.Join(dir, fmt.Sprint(n.ID)),
			KeyFile: keyFile}
		var r *Replica
		err := os.Mkdir(c.StateDir, 0o700)
		if err == nil {
			complete(&c)
			s := c.spec()
			s.Links = links[i]
			r, err = open(context.Background(), c, s, l)
		}
		if err != nil {
			for _, r := range all {
				r.Close()
			}
			return nil, "", fmt.Errorf("replica %d: %w", n.ID, err)
		}
		l.users.Add(1)
		all = append(all, r)
	}
	return all, keyFile, nil
}

func (l *localCluster) release() error {
	if l.users.Add(-1) > 0 {
		return nil
	}
	return os.RemoveAll(l.dir)
}

// skippedAt returns the time to add to an instance's timestamp. All replicas get the same answer.
func (l *localCluster) skippedAt(i paxos.Instance) paxos.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next = max(l.next, i+1)
	later := sort.Search(len(l.skips), func(k int) bool { return l.skips[k].from > i })
	return l.skips[later-1].total
}

// skipped returns the sum of all calls of AdvanceClock.
func (l *localCluster) skipped() paxos.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.skips[len(l.skips)-1].total
}

// add skips a time before the next instance. It reports false if the clock might overflow.
func (l *localCluster) add(d paxos.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	total := l.skips[len(l.skips)-1].total
	if d > never/4-total {
		return false
	}
	l.skips = append(l.skips, skip{l.next, total + (d+wire.Tick-1)/wire.Tick*wire.Tick})
	return true
}

// AdvanceClock moves the replicated clock of a Local cluster forward, so that a test need not
// sleep. It adds d and a millisecond, so a deadline that was d away has passed. If one has, Expire
// has been called for any later command or linearizable read. The clock also runs by itself.
func (r *Replica) AdvanceClock(ctx context.Context, d time.Duration) error {
	switch l := r.applier.local; {
	case l == nil:
		return errors.New("replica: AdvanceClock needs a cluster of Local")
	case r.applier.isCaller():
		return &Error{Outcome: ErrNotApplied, Cause: errNested}
	case d < 0 || !l.add(min(int64(d), never/2)+wire.Tick):
		return fmt.Errorf("replica: the clock cannot advance by %v: it goes only forward, by 70 "+
			"years in all", d)
	}
	_, err := r.submit(ctx, newRequest(kindRead, []byte(tickValue[kindSize:])))
	return err
}
