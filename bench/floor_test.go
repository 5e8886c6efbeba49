//go:build system || long

package bench

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/loopsurvey"
)

const floorHopNs = 100_000

// floorRig has three replicas, at addresses 0 to 2, and a client in virtual time.
type floorRig struct {
	t            *testing.T
	net          *simwire.Net
	ports        []dataplane.Port
	replicas     []*FloorReplica
	client       *FloorClient
	over, served int
	earlyNs      int64 // every other cycle of the client begins so long before it polls
}

// smallRing is a port that tells how few frames it can receive at once.
type smallRing struct{ dataplane.Port }

func (smallRing) RxCapacity() int { return 128 }

func newFloorRig(t *testing.T, size, outstanding int) *floorRig {
	r := &floorRig{t: t, net: simwire.New(simwire.Config{Queue: smallRing{}.RxCapacity()})}
	r.net.SetAllFaults(simwire.Faults{DelayNs: floorHopNs})
	var all []simwire.Address
	for _, name := range []string{"a", "b", "c", "client"} {
		all = append(all, r.net.Address(name))
	}
	for i, a := range all {
		port, err := r.net.Open(r.net.Name(a), slices.Delete(slices.Clone(all), i, i+1))
		if err != nil {
			t.Fatal(err)
		}
		r.ports = append(r.ports, smallRing{port})
	}
	for i, followers := range [][]dataplane.Peer{{0, 1}, nil, nil} {
		r.replicas = append(r.replicas,
			NewFloorReplica(r.ports[i], followers, false, func() { r.served++ }))
	}
	r.load(size, outstanding)
	return r
}

func (r *floorRig) load(size, outstanding int) {
	cfg := LoadConfig{Sessions: 1, Outstanding: outstanding, Size: size, WarmupNs: 30 * floorHopNs,
		DurationNs: 3000 * floorHopNs, ReadyNs: 2e9}
	r.start(cfg, true, 0, 1, 2)
}

func (r *floorRig) start(cfg LoadConfig, batches bool, replicas ...dataplane.Peer) {
	r.over = 0
	var err error
	r.client, err = NewFloorClient(cfg, batches, r.ports[3], replicas, func() { r.over++ })
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *floorRig) step(hops int) {
	for range hops {
		r.net.AdvanceTo(r.net.Now() + floorHopNs)
		for r.client.Cycle(r.net.Now()-r.net.Now()/floorHopNs%2*r.earlyNs) > 0 {
		}
		for _, replica := range r.replicas {
			for replica.Cycle(r.net.Now()) > 0 {
			}
		}
	}
}

func (r *floorRig) finish() (*Report, error) {
	for r.over == 0 && r.net.Now() < 60e9 {
		r.step(1)
	}
	return r.client.Report([]string{"a", "b", "c"})
}

// Every byte reaches every replica, in three hops. The replicas serve one client after another.
func TestFloor(t *testing.T) {
	r := newFloorRig(t, 1, 1)
	for _, c := range []struct{ size, outstanding, frames int }{
		{65536, 1, 46}, {64, 1, 1}, {64, 64, 3},
	} {
		sent, got := *r.ports[3].Counters(), *r.ports[2].Counters()
		r.load(c.size, c.outstanding)
		report, err := r.finish()
		if err != nil || len(report.Problems) > 0 || int(report.LatencyUs.Max) != 300 ||
			int(report.Values) != 1000*c.outstanding || report.DurationS != 0.3 {
			t.Fatalf("%+v: %v, %+v", c, err, report)
		}
		const rounds, queries = 1010, 2
		frames := int(r.ports[3].Counters().TxFrames - sent.TxFrames)
		bytes := int(r.ports[2].Counters().RxBytes-got.RxBytes) - queries*floorHeaderLen
		if frames != rounds*c.frames+3*queries ||
			int(report.Costs.Values) != rounds*c.outstanding ||
			bytes != rounds*(c.size*c.outstanding+c.frames*floorHeaderLen) {
			t.Errorf("%+v: the client sent %d frames, a follower got %d bytes", c, frames, bytes)
		}
		r.served = 0
		r.step(1e9 / floorHopNs)
		if r.served != 3 {
			t.Errorf("%d replicas saw the end", r.served)
		}
	}
}

func TestFloorOverrunsNoRingAndAllocatesNothing(t *testing.T) {
	r := newFloorRig(t, 65536, 64)
	r.step(100)
	if n := testing.AllocsPerRun(10, func() { r.step(10) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if report, err := r.finish(); err != nil || len(report.Problems) > 0 {
		t.Errorf("%v, %+v", err, report)
	}
}

func TestFloorReportsLoss(t *testing.T) {
	r := newFloorRig(t, 4096, 1)
	r.net.SetAllFaults(simwire.Faults{DelayNs: floorHopNs, DropPPM: 100_000})
	report, err := r.finish()
	if err != nil || !strings.Contains(strings.Join(report.Problems, ""), "bytes were lost") {
		t.Errorf("%v, %+v", err, report)
	}
}

func TestFloorNamesWhoIsSilent(t *testing.T) {
	for from, want := range map[simwire.Address]string{
		3: "c does not answer", 0: "through a to c",
	} {
		r := newFloorRig(t, 64, 1)
		r.net.Cut(from, 2)
		if _, err := r.finish(); r.over == 0 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestFloorIgnoresOtherFrames(t *testing.T) {
	r := newFloorRig(t, 64, 1)
	r.step(10)
	r.net.Forge(3, 1, []byte("short"))
	r.client.port.send(1, floorHeader{kind: floorData, length: 9}) // values of no size
	other := floorPort{Port: r.ports[3], run: 2}
	other.send(1, floorHeader{kind: floorData, length: 9, extra: 64})
	if _, err := r.finish(); err != nil || r.replicas[1].received != r.client.sent {
		t.Errorf("%v: received %d of %d bytes", err, r.replicas[1].received, r.client.sent)
	}
}

func TestFloorTimesArrivals(t *testing.T) {
	r := newFloorRig(t, 64, 1)
	r.client.Clock, r.earlyNs = r.net.Now, floorHopNs/2
	got, err := r.finish()
	if err != nil || got.LatencyUs.Min < 299 || got.LatencyUs.Max > 301 {
		t.Errorf("three hops of 100 µs were measured as %+v, %v", got, err)
	}
}

// Replicas describe themselves around each run, and do not end between the steps of a sweep.
func TestFloorSweep(t *testing.T) {
	r, asked := newFloorRig(t, 64, 1), uint64(0)
	r.replicas[1].Survey = func() *loopsurvey.Survey {
		asked++
		return &loopsurvey.Survey{Activity: loopsurvey.Activity{Drops: asked}}
	}
	for range 3 {
		r.load(64, 1)
		r.client.cfg.DurationNs = 11 * floorRetryNs
		got, err := r.finish()
		if err != nil || got.Nodes[0].Setup != nil || got.Nodes[1].Activity.Drops != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
	}
	if r.served != 0 {
		t.Errorf("replicas ended %d times", r.served)
	}
}

func TestUnbatchedFloorHasAFrameForEachValue(t *testing.T) {
	r := newFloorRig(t, 64, 16)
	r.start(r.client.cfg, false, 0, 1, 2)
	got, err := r.finish()
	if err != nil || got.Batch != "off" || got.Problems != nil {
		t.Fatalf("%+v, %v", got, err)
	}
	const queries = 2
	values := got.Costs.Values
	for i, want := range []uint64{2*values + queries, values + queries, values + queries,
		values + 3*queries} {
		if sent := r.ports[i].Counters().TxFrames; sent != want {
			t.Errorf("port %d sent %d frames for %d values, want %d", i, sent, values, want)
		}
	}
}

// At most four values are in flight for three hops, which allows 13,333 values/s.
func TestFloorInAnOpenLoop(t *testing.T) {
	for rate, behind := range map[float64]bool{5000: false, 20000: true} {
		r := newFloorRig(t, 64, 4)
		cfg := r.client.cfg
		cfg.Rate, cfg.Arrivals = rate, "constant"
		r.start(cfg, true, 0, 1, 2)
		r.step(100)
		if n := testing.AllocsPerRun(10, func() { r.step(10) }); n != 0 {
			t.Errorf("%v allocations", n)
		}
		got, err := r.finish()
		if err != nil || got.RatePerS != rate || got.Values+got.Behind != uint64(0.3*rate) {
			t.Fatalf("%v values/s: %+v, %v", rate, got, err)
		}
		if (got.Behind > 0) != behind || (got.LatencyUs.P50 > 1000) != behind {
			t.Errorf("%v values/s: %d are behind, and the latencies are %+v", rate, got.Behind,
				got.LatencyUs)
		}
	}
}

func TestFloorWithAFollowerOnTheClientsLoop(t *testing.T) {
	r := newFloorRig(t, 64, 1)
	const client = 2 // among the leader's peers
	r.replicas[0] = NewFloorReplica(r.ports[0], []dataplane.Peer{client}, false, func() {})
	r.start(r.client.cfg, true, 0)
	r.client.AddFollower()
	for r.over == 0 {
		r.step(1)
	}
	got, err := r.client.Report([]string{"a"})
	if err != nil || got.WireHops != 2 || int(got.LatencyUs.Max) != 200 || got.Problems != nil {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestFloorSurveyMayExceedAFrame(t *testing.T) {
	r, s := newFloorRig(t, 64, 1), &loopsurvey.Survey{}
	s.Setup.Note = strings.Repeat("long ", 1000)
	r.replicas[1].Survey = func() *loopsurvey.Survey { return s }
	got, err := r.finish()
	if err != nil || got.Nodes[1].Setup == nil || got.Nodes[1].Setup.Note != s.Setup.Note {
		t.Errorf("%+v, %v", got, err)
	}
}
