package node

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/udp"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/seal"
)

// mesh is three replicas and a client over UDP on loopback, whose cycles a test calls in turn. It
// is the client's Source.
type mesh struct {
	t                       testing.TB
	nodes                   []*Node
	now                     paxos.Time
	pattern                 []byte
	size                    int
	wanted, submitted, done uint64
	delivered               uint64 // by all replicas together
}

// The payloads of a UDP packet at the MTUs 9,000 and 1,500.
const jumboPayload, ethernetPayload = 8972, 1472

func newMesh(t testing.TB, mtu, size int, change func(*Config)) *mesh {
	tier.OneGoroutine(t)
	r := &mesh{t: t, now: benchStart, size: size}
	for len(r.pattern) < size+256 {
		r.pattern = binary.LittleEndian.AppendUint32(r.pattern, uint32(len(r.pattern))*0x9e3779b1)
	}
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.MTU = mtu
	f.MaxValue = paxos.MaxValueBytes
	f.Window, f.ValueBytes = 1<<12, 1<<24
	const replica = cluster.Acceptor | cluster.Proposer | cluster.Learner
	for i, roles := range []cluster.Roles{replica, replica, replica, cluster.Client} {
		node := cluster.NewNode(uint16(i+1), roles)
		node.Endpoint = fmt.Sprint("host", i)
		f.Nodes = append(f.Nodes, node)
	}
	drawn, dir := uint64(0), t.TempDir()
	if err := f.KeepIdentities(dir); err != nil {
		t.Fatal(err)
	}
	for i, port := range openMesh(t, len(f.Nodes), mtu) {
		c := Config{
			Spec: Spec{File: f, Nodes: []uint16{uint16(i + 1)}, Deliver: r.deliver,
				Client: &ClientSpec{Sessions: 1, Outstanding: 64, MaxValue: size, Source: r}},
			Ports: []dataplane.Port{port}, MTU: mtu, Ways: map[string]Way{}, Now: r.now,
			Draw: func() uint64 { drawn++; return drawn }, Memory: offHeap(t),
			LibraryLevel: paxos.LibraryLevel,
			State: func(id uint16) (*statedir.State, error) {
				return statedir.OpenState(dir, f.Cluster, f.Group, id)
			},
			WriteState: atOnce, Sizes: UsualSizes(), Notify: func(Notice) {},
		}
		for k, e := range f.Endpoints() {
			if k != i {
				c.Ways[e.Key] = Way{Peer: dataplane.Peer(k)}
			}
		}
		change(&c)
		n, err := New(c)
		if err != nil {
			t.Fatal(err)
		}
		r.nodes = append(r.nodes, n)
	}
	return r
}

// openMesh opens ports on the loopback interface. Peer k of each is port k.
func openMesh(t testing.TB, n, mtu int) (ports []*udp.Port) {
	c := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), MTU: mtu, Frames: 1024}
	for k := range n { // until the addresses are known; nothing is sent there
		c.Peers = append(c.Peers, netip.AddrPortFrom(c.Listen.Addr(), uint16(k+1)))
	}
	for range n {
		p, err := udp.Open(c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { p.Close() })
		ports = append(ports, p)
	}
	for _, p := range ports {
		for k, peer := range ports {
			if !p.SetPeerAddr(dataplane.Peer(k), dataplane.Addr{IP: peer.LocalAddr()}) {
				t.Fatalf("a port refuses the address %v", peer.LocalAddr())
			}
		}
	}
	return ports
}

func (r *mesh) value(sequence uint64) []byte { return r.pattern[sequence%251:][:r.size] }

func (r *mesh) Fill(_ paxos.Time, c *client.Client) {
	for r.submitted < r.wanted && c.Submit(0, r.value(r.submitted+1)) {
		r.submitted++
	}
}

func (r *mesh) Done(paxos.Time, *client.Outcome) { r.done++ }
func (r *mesh) Deadline() paxos.Time             { return 0 }

func (r *mesh) deliver(id paxos.NodeID, d *paxos.Delivery) {
	r.delivered++
	if !bytes.Equal(d.Data, r.value(d.Sequence)) {
		r.t.Fatalf("replica %d delivers other bytes for value %d", id, d.Sequence)
	}
}

// run submits values, and returns when all replicas have delivered them.
func (r *mesh) run(values uint64) {
	r.wanted += values
	for begun := r.now; r.done < r.wanted || r.delivered < 3*r.wanted; r.now += 10_000 {
		for _, n := range r.nodes {
			beginRole(roleOf(n))
			n.Cycle(r.now)
		}
		if r.now-begun > 30e9 {
			r.t.Fatalf("%d of %d values are answered", r.done, r.wanted)
		}
	}
}

// Values arrive whole however they leave the pool, nothing is allocated, and no reference leaks.
func TestPooledValues(t *testing.T) {
	keys := seal.Keys{seal.NewKey()}
	for name, change := range map[string]func(*Config){
		"gathered":  func(*Config) {},
		"sealed":    func(c *Config) { c.Keys, c.File.Encrypt = keys, false },
		"encrypted": func(c *Config) { c.Keys, c.File.Encrypt = keys, true },
	} {
		for _, shape := range []struct{ mtu, size int }{
			{jumboPayload, 4096}, {jumboPayload, paxos.MaxValueBytes},
			{ethernetPayload, 1000}, {ethernetPayload, paxos.MaxValueBytes},
		} {
			t.Run(fmt.Sprint(name, "/", shape.mtu, "/", shape.size), func(t *testing.T) {
				r := newMesh(t, shape.mtu, shape.size, change)
				r.run(uint64(10 << 20 / shape.size)) // more than the pool
				if n := alloctest.PerRun(4, func() { r.run(16) }); n != 0 {
					t.Errorf("%v allocations for 16 values", n)
				}
				for i, n := range r.nodes {
					if !n.pool.HasSpare() {
						t.Errorf("node %d holds most of its pool after the last value", i+1)
					}
				}
			})
		}
	}
}

// BenchmarkReplicas delivers 64 values an operation. tools/counts counts the bytes that it copies.
func BenchmarkReplicas(b *testing.B) {
	for _, size := range []int{1000, 4096, paxos.MaxValueBytes} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			r := newMesh(b, jumboPayload, size, func(*Config) {})
			r.run(1024)
			b.ReportAllocs()
			b.SetBytes(int64(64 * size))
			for b.Loop() {
				r.run(64)
			}
		})
	}
}
