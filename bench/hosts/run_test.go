package hosts

import (
	"reflect"
	"testing"

	"wirepaxos/bench"
)

func TestEachWinnerGetsARecipe(t *testing.T) {
	sc := &bench.Scenario{Name: bench.SweepScenario}
	step := func(rate, p50, p99 float64) bench.Point {
		return bench.Point{
			Config: bench.Config{Clients: 1, RatePerS: rate, P99LimitUs: 1000},
			Runs:   []bench.Run{{ValuesPerS: rate, LatencyUs: bench.Latency{P50: p50, P99: p99}}},
		}
	}
	sc.AddRound("AF_XDP", 1, []bench.Point{step(1000, 20, 100), step(2000, 20, 5000)})
	sc.AddRound("UDP", 1, []bench.Point{step(1000, 40, 100), step(2000, 40, 100)})
	want := []Recipe{{Setup: "UDP", Why: "the highest rate with p99 ≤ 1ms"},
		{Setup: "AF_XDP", Why: "the lowest median latency"}}
	if got := winners(sc); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
