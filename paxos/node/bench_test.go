package node

import (
	"fmt"
	"net/netip"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/dataplane/udp"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
)

// benchFile returns a cluster with acceptors and learner at one endpoint, proposer and client at
// the other.
func benchFile(b *testing.B, batch cluster.Batch) *cluster.File {
	b.Helper()
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Batch = batch
	f.Window = 1 << 14
	f.ValueBytes = 1 << 22
	for _, n := range []struct {
		roles    cluster.Roles
		endpoint string
	}{
		{cluster.Acceptor, "far"}, {cluster.Acceptor, "far"}, {cluster.Acceptor, "far"},
		{cluster.Learner, "far"},
		{cluster.Proposer, "near"}, {cluster.Client, "near"},
	} {
		node := cluster.NewNode(uint16(len(f.Nodes)+1), n.roles)
		node.Endpoint = n.endpoint
		f.Nodes = append(f.Nodes, node)
	}
	if err := f.Validate(); err != nil {
		b.Fatal(err)
	}
	return f
}

// newBenchNode makes the node of an endpoint, with a port to the other one and a fixed random seed.
func newBenchNode(b *testing.B, f *cluster.File, endpoint string, port dataplane.Port,
	spec *ClientSpec, voteDelay paxos.Time) *Node {
	b.Helper()
	drawn, dir := uint64(0), b.TempDir()
	if err := f.KeepIdentities(dir); err != nil {
		b.Fatal(err)
	}
	c := Config{
		Spec:  Spec{File: f, Client: spec, Deliver: func(paxos.NodeID, *paxos.Delivery) {}},
		Ports: []dataplane.Port{port}, Ways: map[string]Way{}, MTU: mem.DefaultMTU,
		Now: benchStart, Draw: func() uint64 { drawn++; return drawn },
		State: func(id uint16) (*statedir.State, error) {
			return statedir.OpenState(dir, f.Cluster, f.Group, id)
		},
		WriteState: atOnce, Sizes: UsualSizes(), Notify: func(Notice) {},
		VoteDelay: voteDelay,
	}
	for _, e := range f.Endpoints() {
		if e.Nodes[0].Endpoint != endpoint {
			c.Ways[e.Key] = Way{}
			continue
		}
		for _, n := range e.Nodes {
			c.Nodes = append(c.Nodes, n.ID)
		}
	}
	n, err := New(c)
	if err != nil {
		b.Fatal(err)
	}
	return n
}

const benchStart paxos.Time = 1e9

// round is a cluster of two nodes whose cycles a benchmark calls in turn, so that nothing waits.
// Each cycle takes 2 µs of its clock.
type round struct {
	b         *testing.B
	near, far *Node
	source    *steady
	now       paxos.Time
}

func newRound(b *testing.B, outstanding int, near, far dataplane.Port,
	voteDelay paxos.Time) *round {
	f := benchFile(b, cluster.BatchInstance)
	r := &round{b: b, source: &steady{}, now: benchStart}
	r.far = newBenchNode(b, f, "far", far, nil, voteDelay)
	r.near = newBenchNode(b, f, "near", near, &ClientSpec{Sessions: 1, Outstanding: outstanding,
		MaxValue: 64, Source: r.source}, voteDelay)
	r.until(1000)
	return r
}

// until runs cycles until that many values are delivered.
func (r *round) until(values uint64) {
	for n := 0; r.source.done < values; n++ {
		r.now += 2000
		r.near.Cycle(r.now)
		r.far.Cycle(r.now)
		if n > 10_000_000 {
			r.b.Fatalf("%d values after %d cycles", r.source.done, n)
		}
	}
}

// measure runs the benchmark with outstanding values in flight. syscalls returns the system calls
// of the ports; nil: they make none.
func (r *round) measure(outstanding uint64, syscalls func() uint64) {
	r.b.ReportAllocs()
	before := uint64(0)
	if syscalls != nil {
		before = syscalls()
	}
	first := r.source.done
	for r.b.Loop() {
		r.until(r.source.done + outstanding)
	}
	values := float64(r.source.done - first)
	r.b.ReportMetric(float64(r.b.Elapsed().Nanoseconds())/values, "ns/value")
	if syscalls != nil {
		r.b.ReportMetric(float64(syscalls()-before)/values, "syscalls/value")
	}
}

// BenchmarkCycle measures a value from submission to reply, through the cycles of two nodes. Only
// in "spin" do they delay votes, as loops that spin do.
func BenchmarkCycle(b *testing.B) {
	inMemory := func(outstanding int, voteDelay paxos.Time) func(*testing.B) {
		return func(b *testing.B) {
			near, far, err := mem.NewPair(mem.Config{Frames: 2048})
			if err != nil {
				b.Fatal(err)
			}
			newRound(b, outstanding, near, far, voteDelay).measure(uint64(outstanding), nil)
		}
	}
	b.Run("spin/1", inMemory(1, spinVoteDelay))
	for _, outstanding := range []int{1, 64} {
		b.Run(fmt.Sprint("mem/", outstanding), inMemory(outstanding, 0))
		b.Run(fmt.Sprint("udp/", outstanding), func(b *testing.B) {
			near, far := newUDPPair(b)
			newRound(b, outstanding, near, far, 0).measure(uint64(outstanding), func() uint64 {
				return near.Counters().Syscalls() + far.Counters().Syscalls()
			})
		})
	}
}

// newUDPPair opens two ports on the loopback interface.
func newUDPPair(b *testing.B) (near, far *udp.Port) {
	b.Helper()
	open := func(listen string, peer netip.AddrPort) *udp.Port {
		p, err := udp.Open(udp.Config{Listen: netip.MustParseAddrPort(listen),
			Peers: []netip.AddrPort{peer}, Frames: 2048})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { p.Close() })
		return p
	}
	// The address of a port is known when it is open, and its peers must be known before: the first
	// is opened twice.
	first := open("127.0.0.1:0", netip.MustParseAddrPort("127.0.0.1:9"))
	address := first.LocalAddr()
	far = open("127.0.0.1:0", address)
	first.Close()
	return open(address.String(), far.LocalAddr()), far
}

// nullPort drops what it sends, and frees its frames at once.
type nullPort struct {
	frame    []byte // fills each burst that it receives
	cells    [][]byte
	counters dataplane.Counters
}

func newNullPort() *nullPort {
	p := &nullPort{cells: make([][]byte, 512)}
	for i := range p.cells {
		p.cells[i] = make([]byte, 0, mem.DefaultMTU)
	}
	return p
}

func (p *nullPort) RxBurst(frames []dataplane.Frame) int {
	for i := range frames {
		frames[i].Data = p.frame
	}
	return len(frames)
}

func (p *nullPort) Alloc(frames []dataplane.Frame) (n int) {
	for n = 0; n < len(frames) && len(p.cells) > 0; n++ {
		frames[n] = dataplane.Frame{Data: p.cells[len(p.cells)-1]}
		p.cells = p.cells[:len(p.cells)-1]
	}
	return n
}

func (p *nullPort) TxBurst(frames []dataplane.Frame) int {
	p.counters.TxFrames += uint64(len(frames))
	p.Free(frames)
	return len(frames)
}

func (p *nullPort) Free(frames []dataplane.Frame) {
	for i := range frames {
		p.cells = append(p.cells, frames[i].Data[:0])
	}
}

func (p *nullPort) Flush()                        {}
func (p *nullPort) MTU() int                      { return mem.DefaultMTU }
func (p *nullPort) Info() dataplane.Info          { return dataplane.Info{Transport: "null"} }
func (p *nullPort) Counters() *dataplane.Counters { return &p.counters }
func (p *nullPort) FD() int                       { return -1 }
func (p *nullPort) Arm() bool                     { return true }
func (p *nullPort) Close() error                  { return nil }

// benchBatches are the numbers of 64-byte values in a frame that the benchmarks use.
var benchBatches = []int{1, 8}

// BenchmarkReceive measures a frame from its port to the inboxes.
func BenchmarkReceive(b *testing.B) {
	for _, messages := range benchBatches {
		b.Run(fmt.Sprint(messages, "-messages"), func(b *testing.B) {
			port := newNullPort()
			n := newBenchNode(b, benchFile(b, cluster.BatchFrame), "far", port, nil, 0)
			data := make([]byte, mem.DefaultMTU)
			value := make([]byte, paxos.ValueOverhead+64)
			var w paxos.FrameWriter
			w.Start(data, n.header(5, 1))
			for i := range messages {
				m := paxos.Message{Kind: wire.KindAccept, Ballot: wire.MakeBallot(1, 5),
					Instance: paxos.Instance(i), Total: uint32(len(value)), Data: value}
				if !w.Append(&m) {
					b.Fatal("the messages do not fit a frame")
				}
			}
			port.frame = data[:w.Finish()]
			inbox, left := &n.roles.all[0].inbox, n.net.Poll(0)
			b.ReportAllocs()
			for b.Loop() {
				if left == 0 {
					left = n.net.Poll(0)
				}
				left--
				n.readFrame()
				if len(*inbox) != messages {
					b.Fatalf("%d messages came in, want %d", len(*inbox), messages)
				}
				*inbox = (*inbox)[:0]
			}
			reportPer(b, messages, "ns/message")
		})
	}
}

// BenchmarkTransmit measures messages from the outbox to the port: a frame to each acceptor and one
// to the learner, each in a process of its own.
func BenchmarkTransmit(b *testing.B) {
	for _, messages := range benchBatches {
		b.Run(fmt.Sprint(messages, "-messages"), func(b *testing.B) {
			port := newNullPort()
			f := benchFile(b, cluster.BatchFrame)
			if err := f.SetMulticast(string(cluster.CastingApart)); err != nil {
				b.Fatal(err)
			}
			n := newBenchNode(b, f, "near", port, nil, 0)
			value := make([]byte, paxos.ValueOverhead+64)
			s := n.roles.all[0]
			b.ReportAllocs()
			for b.Loop() {
				s.out.Reset()
				for i := range messages {
					for to := paxos.NodeID(1); to <= 4; to++ {
						m := s.out.Send(wire.KindAccept, to)
						m.Ballot = wire.MakeBallot(1, 5)
						m.Instance = paxos.Instance(i)
						m.Total = uint32(len(value))
						m.Data = value
					}
				}
				before := port.counters.TxFrames
				n.sendOutbox(s)
				n.net.Flush()
				if got := port.counters.TxFrames - before; got != 4 {
					b.Fatalf("%d frames were sent, want 4", got)
				}
			}
			reportPer(b, 4*messages, "ns/message")
		})
	}
}

// reportPer reports the time for one of the n things that an operation did.
func reportPer(b *testing.B, things int, unit string) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*things), unit)
}
