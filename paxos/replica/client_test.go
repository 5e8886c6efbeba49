package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/seal"
)

func writeKeys(t testing.TB, path string, keys ...seal.Key) string {
	must(t, os.WriteFile(path, []byte(seal.Keys(keys).String()), 0o600))
	return path
}

func newKeyFile(t testing.TB) string {
	return writeKeys(t, filepath.Join(t.TempDir(), "key"), seal.NewKey())
}

func dial(t *testing.T, cfg ClientConfig) *Client {
	t.Helper()
	c, err := Dial(within(t, time.Minute), cfg)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

// newServed returns three replicas with a key, and a client.
func newServed(t *testing.T, newMachine func(i int) Machine) (*durable, *Client) {
	d := newDurable(t)
	d.keyFile = newKeyFile(t)
	for i := range 3 {
		must(t, d.openWith(i, newMachine(i)))
	}
	return d, dial(t, ClientConfig{File: d.file, KeyFile: d.keyFile})
}

// Goroutines and callbacks share a client while the leader is restarted.
func TestClientAcrossFailovers(t *testing.T) {
	t.Parallel()
	var machines [3]*journal
	fresh := func(i int) Machine {
		machines[i] = &journal{}
		return machines[i]
	}
	d, c := newServed(t, fresh)
	ctx := within(t, 2*time.Minute)
	var places sync.Map // by result
	for round := range 3 {
		var running sync.WaitGroup
		for s := range 8 {
			running.Add(41)
			note := func(line string, result []byte, err error) {
				if _, twice := places.LoadOrStore(string(result), line); twice || err != nil {
					t.Errorf("%s got %q, %v", line, result, err)
				}
				running.Done()
			}
			go func() {
				defer running.Done()
				for i := range 20 {
					a, b := fmt.Sprint(round, s, i, "a"), fmt.Sprint(round, s, i, "b")
					c.Start(ctx, []byte(a), func(result []byte, err error) { note(a, result, err) })
					result, err := c.Submit(ctx, []byte(b))
					note(b, result, err)
				}
			}()
		}
		leader := max(0, slices.IndexFunc(d.replicas, (*Replica).Leads))
		d.close(leader)
		running.Wait()
		must(t, d.openWith(leader, fresh(leader)))
	}
	for i, r := range d.replicas {
		lines := linesOf(t, r, machines[i])
		for k, line := range lines {
			if told, _ := places.Load(fmt.Sprint(k)); told != line || len(lines) != 3*8*40 {
				t.Fatalf("replica %d has %q as %d of %d, which %q was told", i+1, line, k,
					len(lines), told)
			}
		}
	}
}

// mirror returns its command, and for "huge" more than replicas keep.
type mirror struct{ journal }

func (*mirror) IsShort(command []byte) bool { return len(command)%2 == 1 }

func (*mirror) Apply(c Command) []byte {
	if string(c.Data) == "huge" {
		return make([]byte, call.MaxResults)
	}
	return c.Data
}

func TestClient(t *testing.T) {
	d, c := newServed(t, func(int) Machine { return &mirror{} })
	ctx := within(t, 2*time.Minute)
	fails := func(ctx context.Context, command []byte, want ...error) {
		t.Helper()
		_, err := c.Submit(ctx, command)
		for _, w := range want {
			if !errors.Is(err, w) {
				t.Errorf("the error is %v, want %v", err, w)
			}
		}
	}
	long := []byte(strings.Repeat("0123456789abcdefg", 20_000))
	largest := int(c.largest.Load())
	for _, n := range []int{0, 1, largest, largest + 1, call.Burst, call.Burst + 1, len(long)} {
		if result, err := c.Submit(ctx, long[:n]); err != nil || !bytes.Equal(result, long[:n]) {
			t.Errorf("%d bytes came back as %d: %v", n, len(result), err)
		}
	}
	fails(ctx, []byte("huge"), ErrResultLost)
	fails(ctx, make([]byte, MaxCommand+1), ErrNotApplied)
	fails(within(t, 0), nil, ErrNotApplied, context.DeadlineExceeded)

	// The client follows a key rotation.
	next := seal.NewKey()
	writeKeys(t, d.keyFile, next)
	for _, r := range d.replicas {
		must(t, r.ReloadKeys())
	}
	c.members.changed <- struct{}{}
	_, err := c.Submit(ctx, nil)
	must(t, err)

	for _, r := range d.replicas { // Close fails while a slow replica still applies "huge"
		must(t, r.Read(ctx, func() {}))
	}
	d.close(0)
	d.close(1)
	ended := make(chan error, 2)
	canceled, cancel := context.WithCancel(ctx)
	c.Start(canceled, nil, func(_ []byte, err error) { ended <- err })
	c.Start(ctx, long, func(_ []byte, err error) { ended <- err })
	until(t, "a part is sent", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		sent := false
		c.caller.GiveUp(func(k *call.Call) bool {
			sent = sent || k.Sent
			return false
		})
		return sent
	})
	cancel()
	if err := <-ended; !errors.Is(err, ErrUnknown) || !errors.Is(err, context.Canceled) {
		t.Errorf("a command without a quorum: %v", err)
	}
	must(t, c.Close())
	if err := <-ended; !errors.Is(err, ErrNotApplied) || !errors.Is(err, ErrClosed) {
		t.Errorf("a command whose last parts have not left: %v", err)
	}
	fails(ctx, nil, ErrNotApplied, ErrClosed)
}

// A cluster that has never had a quorum is below the level of calls, but that is not the cause.
func TestDialNamesMissingQuorum(t *testing.T) {
	defer func(l time.Duration) { levelGrace = l }(levelGrace)
	levelGrace = 20 * time.Millisecond
	d := newDurable(t)
	d.keyFile = newKeyFile(t)
	d.open(0)
	_, err := Dial(t.Context(), ClientConfig{File: d.file, KeyFile: d.keyFile})
	if err == nil || !strings.HasPrefix(err.Error(), "replica: dial: there is no quorum") {
		t.Errorf("with one of three replicas: %v", err)
	}
}

func TestDialSaysWhy(t *testing.T) {
	defer func(l, k time.Duration) { levelGrace, keyGrace = l, k }(levelGrace, keyGrace)
	levelGrace, keyGrace = 20*time.Millisecond, 20*time.Millisecond
	d := newDurable(t)
	d.keyFile, d.hold = newKeyFile(t), true
	for i := range 3 {
		d.open(i)
	}
	client := writeKeys(t, filepath.Join(t.TempDir(), "key"), seal.NewKey().ForClient(51))
	silent, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer silent.Close()
	foreign := *d.file
	foreign.Cluster++
	for want, cfg := range map[string]ClientConfig{
		"do not hold the level":  {File: d.file, KeyFile: d.keyFile},
		"no replica answers":     {Peers: silent.LocalAddr().String(), KeyFile: d.keyFile},
		"its key or its cluster": {File: d.file, KeyFile: newKeyFile(t)},
		"to another cluster":     {File: &foreign, KeyFile: d.keyFile},
		"set KeyFile":            {File: d.file},
		"need the cluster's key": {File: d.file, KeyFile: client},
		"set Interface":          {Peers: "02:00:00:00:00:01", KeyFile: d.keyFile},
	} {
		limit := time.Minute
		if want == "no replica answers" {
			limit = 50 * time.Millisecond
		}
		ctx := within(t, limit)
		_, err := Dial(ctx, cfg)
		waitedOut := limit == time.Minute && ctx.Err() != nil
		if err == nil || !strings.Contains(err.Error(), want) || waitedOut {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

// A client and a stream that were given one member follow the others as they come and go.
func TestClientFollowsTheMembers(t *testing.T) {
	t.Parallel()
	port, err := cluster.FreePorts(3)
	must(t, err)
	addresses := []string{fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1),
		fmt.Sprint("localhost:", port+2)}
	key := newKeyFile(t)
	ctx := within(t, 2*time.Minute)
	dir := t.TempDir()
	var all []*Replica
	var sockets []string
	join := func(i int) {
		f, err := cluster.FromPeers(strings.Join(addresses[:i+1], ","), "window=4096")
		must(t, err)
		sockets = append(sockets, filepath.Join(dir, fmt.Sprint(i)))
		r, err := OpenContext(ctx, Config{File: f, Node: uint16(i + 1), StateDir: t.TempDir(),
			KeyFile: key, Machine: &journal{}, Join: i > 0, Bootstrap: i == 0, Control: sockets[i]})
		must(t, err)
		t.Cleanup(func() { r.Close() })
		all = append(all, r)
		until(t, "it votes", func() bool {
			m, err := control.AskMembers(sockets, 0)
			return err == nil && len(m.Acceptors) == i+1 && m.Acceptors[i].Votes && !m.Changing
		})
	}
	join(0)
	join(1)
	c := dial(t, ClientConfig{Peers: addresses[1], KeyFile: callerKeyFile(t, key)})
	s := dialStream(t, ClientConfig{Peers: addresses[1], KeyFile: key})
	remove := func(i int) {
		until(t, "it has left", func() bool { // a busy machine may lose its leader meanwhile
			m, err := control.AskMembers(sockets, 0)
			isIt := func(a control.MemberStatus) bool { return int(a.ID) == i+1 }
			if err == nil && m.Leads && !m.Changing && !slices.ContainsFunc(m.Acceptors, isIt) {
				return true
			}
			_, err = control.ChangeMembers(sockets, 0, fmt.Sprint(i+1), "0", func(string) {})
			return err == nil
		})
	}
	join(2)
	until(t, "the client reaches the others", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !c.caller.Silent(1) && !c.caller.Silent(2)
	})
	until(t, "the stream reaches the others", func() bool {
		s.Cycle(dataplane.Now())
		return !s.client.caller.Silent(1) && !s.client.caller.Silent(2)
	})
	remove(1)
	must(t, all[1].Close())
	if result, err := c.Submit(ctx, nil); err != nil || string(result) != "0" {
		t.Errorf("the result is %q, %v", result, err)
	}
	s.offer("a")
	s.expect("1")
	remove(0)
	until(t, "the client drops a founder that has left", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.members.peers[1] == dataplane.Addr{}
	})
}

// A name stands for the whole cluster, and the replica at its first address is down.
func TestDialTriesEachAddressOfAName(t *testing.T) {
	port, err := cluster.FreePorts(1)
	must(t, err)
	key := newKeyFile(t)
	f, err := cluster.FromPeers(fmt.Sprint("127.0.0.2:", port), "storage=memory", "window=4096")
	must(t, err)
	r, err := OpenContext(within(t, time.Minute), Config{File: f, Node: 1, StateDir: t.TempDir(),
		KeyFile: key, Machine: &journal{}, Bootstrap: true})
	must(t, err)
	defer r.Close()
	original := lookupIP
	t.Cleanup(func() { lookupIP = original })
	lookupIP = func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")}, nil
	}
	c := dial(t, ClientConfig{Peers: fmt.Sprint("localhost:", port), KeyFile: key})
	_, err = c.Submit(within(t, time.Minute), nil)
	must(t, err)
}

// The buffers of a client's port lie outside the heap, and package udp tests that Trim frees them.
func TestClientIsSmall(t *testing.T) {
	silent, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer silent.Close()
	cfg := ClientConfig{Peers: silent.LocalAddr().String(), KeyFile: newKeyFile(t)}
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	const clients = 64
	before := heap()
	for range clients {
		c, err := newClient(t.Context(), cfg)
		must(t, err)
		defer c.Close()
		c.mu.Lock()
		c.drive(func() bool { return true })
		c.mu.Unlock()
	}
	if each := (heap() - before) / clients; each > 512<<10 {
		t.Errorf("a client has %d bytes", each)
	}
}
