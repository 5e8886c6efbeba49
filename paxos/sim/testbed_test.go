package sim

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/wal"
)

var (
	bedSeed  = flag.Uint64("links.seed", 1, "first seed of the clusters of TestLinks")
	bedTrace = flag.Bool("links.trace", false, "print every frame and event of TestLinks")
)

// setup describes a testbed.
type setup struct {
	replicas   int   // 0: three
	rttNs      int64 // between any two
	line       simwire.Line
	valueSize  int
	stateBytes int64       // of a snapshot
	adjust     func(*plan) // may be nil
	varies     bool        // the outcome depends much on the seed, so linkCase runs several
	seedOffset uint64      // added to -links.seed
}

// testbed is a cluster with the settings of `cluster new` and the sizes of a real process, which
// sleeps when idle and sends UDP over an MTU of 1,500. Each replica has a client. The simulator's
// checkers are off, for speed; replicas must still deliver the same values in the same order.
type testbed struct {
	*world
	setup
	t     *testing.T
	apps  []*bedApp // by machine
	value []byte
	order []uint64 // hash of the log up to each position

	sample sample
}

// sample is what happened on a testbed in some time. Slices are by machine.
type sample struct {
	ns        int64
	elections uint64
	latencies []int64 // of answered writes
	delivered []uint64
	gapNs     []int64  // longest time without a delivered value
	framesTo  []uint64 // sent, perhaps lost
	valuesTo  []uint64 // bytes of values in those
	upBytes   []uint64 // carried by the uplink, with all headers
	dropped   uint64   // frames, by any queue or MTU
}

// marker is every byte of a value. Counting it finds values in frames of any format.
const marker = 0xA5

// stateMarker fills a snapshot.
const stateMarker = 0x5A

func newTestbed(t *testing.T, c setup) *testbed {
	b := &testbed{setup: c, t: t, value: bytes.Repeat([]byte{marker}, c.valueSize)}
	cfg := Config{Seed: *bedSeed + c.seedOffset,
		Profile: &Profile{Name: "testbed", fixed: b.fillPlan}}
	if *bedTrace {
		cfg.Trace = os.Stdout
	}
	b.world = newWorld(&cfg)
	b.net.SetAllFaults(simwire.Faults{DelayNs: c.rttNs / 2})
	for _, m := range b.machines {
		b.apps = append(b.apps, &bedApp{b: b, m: m})
		b.setLines(m, c.line, c.line)
	}
	b.resetSample()
	b.net.Tap(b.countFrame)
	t.Cleanup(func() {
		if b.over() {
			t.Errorf("at %v: %s%v", time.Duration(b.now), b.failure, b.suite.Violation())
		}
	})
	return b
}

func (b *testbed) fillPlan(p *plan) {
	f := cluster.New()
	f.Cluster, f.Transport, f.MTU = p.file.Cluster, cluster.TransportMem, simwire.DefaultMTU
	if b.valueSize > paxos.MaxValue(f.MTU) {
		f.MaxValue = int64(b.valueSize)
	}
	for i := range cmp.Or(b.replicas, 3) {
		n := cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client)
		n.Endpoint = fmt.Sprint("r", n.ID)
		f.Nodes = append(f.Nodes, n)
	}
	*p = plan{file: f, sizes: node.UsualSizes(), queue: 4096, cells: 4096, coalesceNs: 1 * ms,
		turnNs: 1 * us, workNs: 200, application: b.startApp}
	if b.adjust != nil {
		b.adjust(p)
	}
}

func (b *testbed) startApp(m *machine, c *node.Config) {
	a := b.apps[m.index]
	*a = bedApp{b: b, m: m}
	c.Deliver, c.States = a.deliver, func(paxos.NodeID) node.State { return a }
	c.Observe, c.Left, c.Readers, c.AllowGaps = nil, nil, nil, false
	c.LibraryLevel, c.Level = paxos.LibraryLevel, 0
	c.Client = &node.ClientSpec{Source: a, Sessions: 1, Outstanding: paxos.SessionSpan,
		MaxValue: b.valueSize, Reopen: true, Patient: true}
	c.WriteState = func(e *wal.Work) { // as fast as the page cache
		b.events.Add(b.now+100*us, func() {
			if err := e.Do(); err != nil {
				b.failure = err.Error()
			}
			m.wake(b.now)
		})
	}
}

func (b *testbed) setLines(m *machine, up, down simwire.Line) {
	b.net.SetLines(simwire.Address(m.index), up, down)
}

// until runs until done reports true, for at most ns. It reports whether it did.
func (b *testbed) until(ns int64, done func() bool) bool {
	b.run(b.now+ns, done)
	return done()
}

// elect waits until each replica has got a write of one byte through. It returns the leader and
// the others. The leader is nil if that takes too long.
func (b *testbed) elect() (leader *machine, followers []*machine) {
	b.pass(5 * ms) // all have started
	whole := b.value
	b.value = whole[:1]
	for _, a := range b.apps {
		a.write(1, 0)
	}
	served := b.until(2*s+40*b.rttNs, func() bool {
		return !slices.ContainsFunc(b.apps, func(a *bedApp) bool { return a.answeredAt == 0 })
	})
	b.drain()
	b.value = whole
	i := slices.IndexFunc(b.machines, (*machine).leads)
	if !served || i < 0 {
		return nil, nil
	}
	return b.machines[i], slices.Delete(slices.Clone(b.machines), i, i+1)
}

// drain stops all writers, and waits a while for their answers and for what is on the wire.
func (b *testbed) drain() {
	for _, a := range b.apps {
		a.outstanding = 0
	}
	b.until(2*s+10*b.rttNs, func() bool {
		return !slices.ContainsFunc(b.apps, func(a *bedApp) bool { return a.open > 0 })
	})
	b.pass(2*b.rttNs + 5*ms)
}

func (b *testbed) app(m *machine) *bedApp { return b.apps[m.index] }

func (b *testbed) resetSample() {
	n := len(b.machines)
	b.sample = sample{delivered: make([]uint64, n), gapNs: make([]int64, n),
		framesTo: make([]uint64, n), valuesTo: make([]uint64, n), upBytes: make([]uint64, n)}
	for _, a := range b.apps {
		a.deliveredAt = b.now
	}
}

// measure lets time pass and returns what happened.
func (b *testbed) measure(ns int64) sample { return b.during(func() { b.pass(ns) }) }

// during returns what happened while do ran.
func (b *testbed) during(do func()) sample {
	b.resetSample()
	began, leaders := b.now, b.leaders
	var before []simwire.LineCounts
	for i := range b.machines {
		up, _ := b.net.LineCounts(simwire.Address(i))
		before = append(before, up)
	}
	do()
	got := b.sample
	got.ns, got.elections = b.now-began, b.leaders-leaders
	for i, a := range b.apps {
		up, _ := b.net.LineCounts(simwire.Address(i))
		got.upBytes[i] = up.Bytes - before[i].Bytes
		got.gapNs[i] = max(got.gapNs[i], b.now-a.deliveredAt)
	}
	slices.Sort(got.latencies)
	b.resetSample()
	return got
}

func (b *testbed) countFrame(e simwire.TapEvent) {
	switch e.Kind {
	case simwire.Sent:
		b.sample.framesTo[e.To]++
		n := bytes.Count(e.Data, []byte{marker})
		if n >= 16 { // fewer are there by chance
			b.sample.valuesTo[e.To] += uint64(n)
		}
	case simwire.Dropped, simwire.QueueFull, simwire.WireFull:
		b.sample.dropped++
	}
}

func sum(list []uint64) (total float64) {
	for _, n := range list {
		total += float64(n)
	}
	return total
}

// perSecond returns the rate at which a machine delivered values.
func (x sample) perSecond(m *machine) float64 {
	return float64(x.delivered[m.index]) * 1e9 / float64(x.ns)
}

func (x sample) droppedPercent() float64 { return 100 * float64(x.dropped) / sum(x.framesTo) }

// latency returns a percentile of the writes' latencies; an hour if none was answered.
func (x sample) latency(percentile int) time.Duration {
	if len(x.latencies) == 0 {
		return time.Hour
	}
	return time.Duration(x.latencies[(len(x.latencies)-1)*percentile/100])
}

func (x sample) String() string {
	return fmt.Sprintf("in %v: delivered %v, elections %d, latency p50 %v max %v, longest gap %v, "+
		"frames to %v, value bytes to %v, uplink bytes %v, dropped %d", time.Duration(x.ns),
		x.delivered, x.elections, x.latency(50), x.latency(100),
		time.Duration(slices.Max(x.gapNs)), x.framesTo, x.valuesTo, x.upBytes, x.dropped)
}

// bedApp is the application of a replica and its writer. It implements node.State and node.Source.
type bedApp struct {
	b *testbed
	m *machine

	state       struct{ Next, Hash uint64 }
	deliveredAt int64
	restoredAt  int64

	outstanding, open int
	paceNs, dueAt     int64 // dueAt is by the machine's clock
	answeredAt        int64
	answeredFrom      int64 // when the newest answered write was submitted
}

// write starts a writer that keeps so many writes outstanding. With perSecond above 0 it submits no
// more than that.
func (a *bedApp) write(outstanding int, perSecond int64) {
	a.outstanding, a.paceNs, a.dueAt = outstanding, 0, a.m.clock.local(a.b.now)
	if perSecond > 0 {
		a.paceNs = s / perSecond
	}
	a.b.until(writerIdleNs, func() bool { return a.open > 0 })
}

const (
	writerTickNs = 500 * us // the shortest sleep of a paced writer; it then submits all that is due
	writerIdleNs = 20 * ms  // the sleep of one that is stopped: only a Process can be prompted
)

func (a *bedApp) Fill(now paxos.Time, c *client.Client) {
	a.dueAt = max(a.dueAt, now-2*writerTickNs)
	for a.open < a.outstanding && a.dueAt <= now {
		if !c.Submit(0, a.b.value) {
			a.dueAt = now + writerTickNs
			return
		}
		a.open++
		a.dueAt += a.paceNs
	}
}

func (a *bedApp) Deadline() paxos.Time {
	switch {
	case a.outstanding == 0:
		return a.m.clock.local(a.b.now) + writerIdleNs
	case a.open >= a.outstanding:
		return never
	case a.paceNs == 0:
		return a.dueAt
	}
	return (a.dueAt + writerTickNs - 1) / writerTickNs * writerTickNs
}

func (a *bedApp) Done(now paxos.Time, o *client.Outcome) {
	a.open--
	if o.Status == paxos.StatusDelivered {
		a.b.sample.latencies = append(a.b.sample.latencies, now-o.Submitted)
		a.answeredAt = a.b.now
		a.answeredFrom = max(a.answeredFrom, a.m.clock.world(o.Submitted))
	}
}

func (a *bedApp) deliver(_ paxos.NodeID, d *paxos.Delivery) {
	b, i := a.b, a.m.index
	a.state.Hash = (a.state.Hash^uint64(d.Client))*0x9FB21C651E98DF25 + d.Sequence
	if d.Position == uint64(len(b.order)) {
		b.order = append(b.order, a.state.Hash)
	}
	if d.Position != a.state.Next || b.order[d.Position] != a.state.Hash ||
		len(d.Data) != 1 && !bytes.Equal(d.Data, b.value) {
		b.failure = fmt.Sprintf("%s differs at position %d", a.m.name, d.Position)
	}
	a.state.Next++
	b.sample.delivered[i]++
	b.sample.gapNs[i], a.deliveredAt = max(b.sample.gapNs[i], b.now-a.deliveredAt), b.now
}

func (a *bedApp) Checkpoint() (write func(io.Writer) error) {
	frozen := a.state
	return func(w io.Writer) error {
		err := binary.Write(w, binary.LittleEndian, frozen)
		_, padErr := w.Write(bytes.Repeat([]byte{stateMarker}, int(a.b.stateBytes)))
		return errors.Join(err, padErr)
	}
}

func (a *bedApp) Restore(r io.Reader) error {
	a.restoredAt = a.b.now
	err := binary.Read(r, binary.LittleEndian, &a.state)
	_, padErr := io.CopyN(io.Discard, r, a.b.stateBytes)
	return errors.Join(err, padErr)
}
