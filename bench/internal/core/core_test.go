//go:build system || long

package core

import (
	"context"
	"errors"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// memory serves all tests, which run one after the other.
var memory Memory

// The client sends each value once, and the leader sends it to both followers.
func TestCounts(t *testing.T) {
	for _, p := range []Point{
		{Size: 1000, Outstanding: 1, MTU: 1500},
		{Size: 4096, Key: true, Outstanding: 64, MTU: 1500},
		{Size: 4096, Key: true, Log: true, Outstanding: 64, MTU: 1500},
	} {
		r, err := Measure(t.Context(), p, &memory, 1, 1)
		if err != nil {
			t.Fatalf("%+v: %v", p, err)
		}
		if r.Values != 256 || r.Dropped != 0 {
			t.Errorf("%+v: %d values, %d packets dropped", p, r.Values, r.Dropped)
		}
		for name, c := range map[string]struct {
			Traffic
			copies float64
		}{
			"client out": {r.Client.Out, 1}, "leader in": {r.Leader.In, 1},
			"leader out": {r.Leader.Out, 2}, "follower in": {r.Follower.In, 1},
		} {
			copies := c.Bytes / float64(p.Size)
			if copies < 0.9*c.copies || copies > 1.9*c.copies ||
				c.Packets*float64(p.MTU+wireOverhead) < c.Bytes {
				t.Errorf("%+v, %s: %+v, want %g copies of a value", p, name, c.Traffic, c.copies)
			}
		}
	}
}

func TestVerifyFindsAWrongValue(t *testing.T) {
	bed, err := newTestbed(t.Context(), Point{Size: 64, Outstanding: 8, MTU: 1500}, &memory)
	if err != nil {
		t.Fatal(err)
	}
	defer bed.close()
	if err := errors.Join(bed.round(16), bed.verify()); err != nil {
		t.Fatal(err)
	}
	bed.hosts[2].checker.deliver(3, &paxos.Delivery{Data: bed.load.value}) // the last one again
	var failure bench.Failure
	if err := bed.verify(); !errors.As(err, &failure) ||
		!strings.Contains(err.Error(), "replica 3 delivered 17 of 16 values, 1 of them wrong") {
		t.Errorf("a duplicate gives %v", err)
	}
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := bed.measure(stopped, Point{Size: 64, Outstanding: 8}, 1000); !errors.Is(err,
		context.Canceled) {
		t.Errorf("an interrupted run gives %v", err)
	}
}

func TestCheckerComparesBytes(t *testing.T) {
	c := checker{value: newLoad(16).value, allBytes: true}
	c.deliver(1, &paxos.Delivery{Data: make([]byte, 16)})
	c.deliver(1, &paxos.Delivery{Data: []byte{1}})
	if c.wrong != 2 {
		t.Errorf("%d of 2 damaged values are found", c.wrong)
	}
}

func TestPortCountsLostPackets(t *testing.T) {
	heap := func(n int) []byte { return make([]byte, n) }
	from, to := newPort(minMTU, heap), newPort(minMTU, heap)
	frames := make([]dataplane.Frame, rxCells+3)
	from.Alloc(frames)
	for i := range frames {
		frames[i].Data, frames[i].Peer = append(frames[i].Data, 1), 1
	}
	frames[0].Peer, frames[1].Data = dataplane.NoPeer, []byte{1}
	from.TxBurst(frames)
	from.transmit([]*port{from, to}, 0)
	if n := to.RxBurst(frames); n != rxCells || to.counters.RxDropped != 1 ||
		from.counters.TxErrors != 2 || len(from.free) != portCells {
		t.Errorf("%d arrived; sender %+v, receiver %+v", n, from.counters, to.counters)
	}
}

func TestAim(t *testing.T) {
	for want, result := range map[string]Result{
		"2.00, met":    {Point: Point{Size: 1000, Key: true}, Ratio: 2},
		"2.01, missed": {Point: Point{Size: 1000, Key: true}, Ratio: 2.01},
		"not measured": {Point: Point{Size: 1000}, Ratio: 1},
	} {
		var text strings.Builder
		r := Begin(&text, "", result.Point, 1)
		r.Add(result)
		r.End()
		if !strings.HasSuffix(text.String(), "with a key, in memory: "+want+"\n") {
			t.Errorf("it does not say %q:\n%s", want, &text)
		}
	}
}

// Only a lone value has a path. It takes six packets, and a share of the votes between followers.
func TestPath(t *testing.T) {
	for outstanding, has := range map[int]bool{1: true, 2: false} {
		r, err := Measure(t.Context(), Point{Size: 64, Outstanding: outstanding, MTU: 1500},
			&memory, 1, 2)
		if err != nil || (r.Path != nil) != has {
			t.Fatalf("%d outstanding: path %+v, %v", outstanding, r.Path, err)
		}
		if p := r.Path; has && (p.Packets < 6 || p.Packets >= 7 ||
			p.Ns != p.Client.Ns+p.Leader.Ns+p.Follower.Ns) {
			t.Errorf("%+v", p)
		}
	}
}
