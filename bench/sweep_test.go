//go:build system || long

package bench

import (
	"testing"

	"wirepaxos/paxos/loopsurvey"
)

func TestSaturation(t *testing.T) {
	for _, rates := range [][]float64{{10, 20, 21, 22}, {10, 9, 30, 60, 20, 50}} {
		var s Scenario
		for i, rate := range rates {
			s.Points = append(s.Points, Point{Runs: []Run{{ValuesPerS: rate}}})
			if s.Saturated() != (i == len(rates)-1) {
				t.Errorf("after %v, saturated: %t", rates[:i+1], s.Saturated())
			}
		}
	}
	for behind, want := range map[uint64]bool{5: false, 20: true} {
		s := Scenario{Points: []Point{{Runs: []Run{{Values: 1000, Behind: behind}}}}}
		if s.Saturated() != want {
			t.Errorf("%d of 1,000 values behind, saturated: %t", behind, !want)
		}
	}
}

// However long the first survey takes, the whole measurement follows it.
func TestHeldLoadMeasuresNothing(t *testing.T) {
	for _, c := range []LoadConfig{{}, {WarmupNs: 5 * rigCycle}, {Rate: 1e6, Arrivals: "constant"},
		{WarmupNs: 5 * rigCycle, Rate: 1e6, Arrivals: "constant"}} {
		c.Sessions, c.Outstanding, c.Size, c.DurationNs = 1, 1, 8, 20*rigCycle
		r := newRig(t, c)
		r.load.Hold()
		for range 100 {
			r.answerAll()
			r.step()
		}
		got := r.result()
		if got.Values != 0 || (got.Warmup > 90) != (c.WarmupNs > 0) || r.load.Deadline() <= r.now {
			t.Errorf("%+v, held: %+v, due at %d", c, got, r.load.Deadline())
		}
		r.load.Release(r.now + rigCycle)
		r.finish(100)
		if got := r.result(); got.Values != 20 || got.Behind != 0 {
			t.Errorf("%+v, released: %+v", c, got)
		}
	}
}

func TestClientAsTheLimit(t *testing.T) {
	busy := func(name string, percent int64) Node {
		return Node{Name: name, Activity: &loopsurvey.Activity{Ns: 100, BusyNs: percent}}
	}
	for _, c := range []struct {
		client, server int64
		want           bool
	}{{99, 40, true}, {99, 95, false}, {50, 40, false}} {
		p := Point{Nodes: []Node{busy("replica 1", c.server), busy("client 4", c.client)}}
		if p.ClientWasLimit() != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
