//go:build system || long

package bench

import (
	"slices"
	"testing"
)

// Each aim is held against the point without a log under the same load.
func TestDurableAims(t *testing.T) {
	point := func(storage string, outstanding int, rate, p50 float64, logged int64) Point {
		r := Run{ValuesPerS: rate, LatencyUs: Latency{P50: p50},
			Costs: Costs{Values: 10, LogBytes: logged}}
		if storage == "wal" {
			r.DiskWriteUs = 100
		}
		return Point{Series: storage, Runs: []Run{r}, Config: Config{Transport: "afxdp",
			Storage: storage, Outstanding: outstanding, ValueSize: 64, Acceptors: 3}}
	}
	s := &Scenario{Name: "durable", X: "outstanding", Points: []Point{
		point("memory", 1, 100_000, 10, 0), point("memory", 64, 1_500_000, 40, 0),
		point("memory", 256, 2_000_000, 100, 0),
	}}
	if tables := s.Tables(0); len(tables) != 1 {
		t.Errorf("without a log there are aims: %q", tables)
	}
	memory := s.Points
	for _, c := range []struct {
		verdict string
		wal     []Point
	}{
		{"held", []Point{point("wal", 1, 7000, 140, 4096), point("wal", 64, 256_000, 250, 4096),
			point("wal", 256, 800_000, 300, 3264)}},
		{"missed", []Point{point("wal", 1, 7000, 141, 4096), point("wal", 64, 255_000, 250, 4096),
			point("wal", 256, 799_999, 300, 3300)}},
	} {
		s.Points = append(slices.Clone(memory), c.wal...)
		rows := s.Tables(0)[1]
		for i, aim := range []string{"at most 140.0", "at least 256,000", "at least 800,000",
			"at most 1.70"} {
			if got := rows[i+1][3:]; !slices.Equal(got, []string{aim, c.verdict}) {
				t.Errorf("%q, want %s: %s", rows[i+1], aim, c.verdict)
			}
		}
	}
	if row := s.Tables(0)[0][4]; !slices.Equal(row[4:], []string{"100.0", "2.13"}) {
		t.Errorf("a point with a log: %q", row)
	}
}
