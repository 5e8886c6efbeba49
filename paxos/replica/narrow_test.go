package replica

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/vethtest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// echo is a machine that answers each command with itself.
type echo struct{}

func (echo) Apply(c Command) []byte            { return append([]byte(nil), c.Data...) }
func (echo) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }
func (echo) Restore(io.Reader) error           { return nil }

// openOnVeth opens two replicas over AF_XDP, on interfaces with these MTUs. Both are the quorum.
func openOnVeth(t *testing.T, fileMTU int, mtus [2]int) (all []*Replica) {
	vethtest.New(t, 1)
	f := cluster.New()
	f.MTU = fileMTU
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	f.Idle = cluster.IdleBlock
	if err := f.Set("storage=memory"); err != nil {
		t.Fatal(err)
	}
	dirs := []string{t.TempDir(), t.TempDir()}
	for i, name := range []string{vethtest.A, vethtest.B} {
		link := vethtest.Link(t, name)
		n := cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client)
		n.Interface, n.MAC = name, cluster.MAC(link.Attrs().HardwareAddr)
		var err error
		n.Identity, err = cluster.DrawIdentity(dirs[i])
		if err = errors.Join(err, netlink.LinkSetMTU(link, mtus[i])); err != nil {
			t.Fatal(err)
		}
		f.Nodes = append(f.Nodes, n)
	}
	for i, dir := range dirs {
		r, err := Open(Config{File: f, Node: uint16(i + 1), StateDir: dir, Machine: echo{},
			Insecure: true})
		if errors.Is(err, afxdp.ErrNoAFXDP) {
			t.Skipf("needs AF_XDP: %v", err)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close() })
		all = append(all, r)
	}
	return all
}

// Replicas start on interfaces with a small MTU, and take values as large as on any Ethernet.
func TestNarrowInterfaces(t *testing.T) {
	tier.System(t)
	for name, c := range map[string]struct {
		fileMTU int
		mtus    [2]int
	}{
		"1460":             {0, [2]int{1460, 1460}},
		"1280":             {0, [2]int{1280, 1280}},
		"first is narrow":  {0, [2]int{1280, 1500}},
		"second is narrow": {0, [2]int{1500, 1280}},
		"written mtu":      {1472, [2]int{1280, 1280}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for i, r := range openOnVeth(t, c.fileMTU, c.mtus) {
				if want := paxos.MaxValue(1472) - kindSize; r.largest != want {
					t.Errorf("an entry has up to %d bytes, want %d", r.largest, want)
				}
				for _, size := range []int{1, r.largest, 5000} {
					got, err := r.Submit(ctx, make([]byte, size))
					if err != nil || len(got) != size {
						t.Fatalf("replica %d, %d bytes: %d came back, %v", i+1, size, len(got), err)
					}
				}
			}
		})
	}
}
