package node

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/internal/vethtest"
	"wirepaxos/paxos/cluster"

	"github.com/vishvananda/netns"
)

// onVeth runs a cluster of one replica on queue 0 of a veth pair's end A. It returns the Spec of a
// client on a queue of that end or the other.
func onVeth(t *testing.T, end string, queue int) Spec {
	vethtest.New(t, 2)
	f, err := cluster.FromPeers(vethtest.MACA.String(), "storage=memory", "window=64", "mode=copy")
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes[0].Interface = vethtest.A
	c := &f.Nodes[1]
	c.Interface, c.Queue = end, queue
	c.MAC = cluster.MAC(vethtest.Link(t, end).Attrs().HardwareAddr)
	p := foundAndOpen(t, Spec{File: f, Nodes: []uint16{1}, StateDir: t.TempDir()}, func() {})
	go p.Run()
	t.Cleanup(func() { p.Stop(); <-p.ended })
	return Spec{File: f, Nodes: []uint16{c.ID}}
}

func foundAndOpen(t *testing.T, s Spec, between func()) *Process {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s.Core = CoreOfFile
	s.Bootstrap, s.Insecure = true, true
	s, err := Found(ctx, s, false)
	if err != nil {
		t.Fatal(err)
	}
	between()
	p, err := Open(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

func TestClientOnTheNICOfAReplica(t *testing.T) {
	tier.System(t)
	foundAndOpen(t, onVeth(t, vethtest.A, 1), func() {})
}

// Many drivers reset their link whenever a program is attached or detached.
func TestProgramStaysFromFoundToOpen(t *testing.T) {
	tier.System(t)
	program := func() uint32 { return vethtest.Link(t, vethtest.B).Attrs().Xdp.ProgId }
	first := uint32(0)
	p := foundAndOpen(t, onVeth(t, vethtest.B, 0), func() { first = program() })
	second := program()
	if p.Close(); first == 0 || second != first || program() != 0 {
		t.Errorf("program %d after Found, %d after Open, %d after Close", first, second, program())
	}
}

// Two replicas found a cluster although all their frames arrive on the other one's wrong queue.
// Each says so, with the command that steers them.
func TestClusterOnTheSlowPath(t *testing.T) {
	tier.System(t)
	vethtest.New(t, 2)
	here, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var replicas [2]*Process
	var opening sync.WaitGroup
	for i, end := range []string{vethtest.A, vethtest.B} {
		f, _ := cluster.FromPeers(fmt.Sprint(vethtest.MACA, ",", vethtest.MACB), "mode=copy",
			"storage=memory", "window=64")
		f.Nodes[i].Interface, f.Nodes[i].Queue = end, i
		s := Spec{File: f, Nodes: []uint16{uint16(i + 1)}, StateDir: t.TempDir(), Core: CoreOfFile,
			Bootstrap: true, Insecure: true}
		opening.Go(func() {
			runtime.LockOSThread() // it ends with the goroutine
			err := netns.Set(here)
			if err == nil {
				s, err = Found(ctx, s, false)
			}
			if err == nil {
				replicas[i], err = Open(s)
			}
			if err != nil {
				t.Error(err)
				return
			}
			go replicas[i].Run()
			t.Cleanup(func() { replicas[i].Stop(); <-replicas[i].ended; replicas[i].Close() })
		})
	}
	opening.Wait()
	for i := 0; i < len(replicas) && !t.Failed(); time.Sleep(10 * time.Millisecond) {
		s, err := replicas[i].Status()
		if ctx.Err() != nil {
			t.Fatalf("replica %d: %v, %+v", i+1, err, s)
		}
		warns := regexp.MustCompile(fmt.Sprintf("queue %d: 100 %% .* cannot steer", i))
		if err == nil && len(s.Unready) == 0 && slices.ContainsFunc(s.Trouble, warns.MatchString) {
			i++
		}
	}
}
