package bench

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// The table is read back from JSON, as the page does.
func TestPeerAims(t *testing.T) {
	point := func(system, transport, layout string, outstanding int, rate, p50 float64) Point {
		return Point{Series: system, Config: Config{System: system, Transport: transport,
			Layout: layout, Outstanding: outstanding},
			Runs: []Run{{Round: 1, ValuesPerS: rate, LatencyUs: Latency{P50: p50},
				Wire: &Wire{RatioFloor: 2}}}}
	}
	sized := func(size int) Scenario {
		points := []Point{
			point("wirepaxos", "afxdp", "replicas", 1, 1, 60),
			point("wirepaxos", "udp", "replicas", 1, 1, 80),
			point("wirepaxos", "afxdp", "packed", 1, 1, 7),
			point("wirepaxos", "afxdp", "replicas", 64, 200, 1),
			point("wirepaxos", "udp", "packed", 64, 900, 1),
			point("quick", "tcp", "replicas", 1, 1, 100),
			point("fast", "tcp", "replicas", 1, 9, 200),
			point("quick", "tcp", "replicas", 64, 50, 1),
			point("fast", "tcp", "replicas", 64, 100, 9),
			point("broken", "tcp", "replicas", 64, 1e9, 1),
		}
		points[len(points)-1].Runs[0].Problems = []string{"it lost values"}
		for i := range points {
			points[i].Config.ValueSize = size
		}
		return Scenario{Points: points}
	}
	aims := PeerAims([]Scenario{sized(64), sized(100), sized(65536)})
	text, err := json.Marshal(Scenario{Aims: aims})
	var s Scenario
	if err != nil || json.Unmarshal(text, &s) != nil {
		t.Fatal(err)
	}
	var got []string
	for _, row := range s.Tables(0)[0][1:] {
		got = append(got, strings.Join(row, "|"))
	}
	if want := []string{
		"replicas, 64 B, 1 outstanding: p50, ratio|quick|0.80|0.60|at most 0.50|missed",
		"replicas, 65,536 B, 1 outstanding: p50, ratio|quick|0.80|0.60|at most 0.70|held",
		"replicas, 64 B, 64 outstanding: values/s, ratio|fast|-|2.00|at least 3.00|missed",
		"replicas, 65,536 B, 64 outstanding: values/s, ratio|fast|-|2.00|at least 1.50|held",
		"packed, 64 B, 64 outstanding: values/s, ratio|fast|9.00|-|at least 9.00|not measured",
		"packed, 65,536 B, 64 outstanding: values/s, ratio|fast|9.00|-|at least 3.00|not measured",
		"packed, 64 B, 1 outstanding: p50, µs||-|7.00|at most 7.50|held",
		"packed, 64 B, 1 outstanding: p50, ratio|the echo|-|2.00|at most 1.70|missed",
	}; !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}
