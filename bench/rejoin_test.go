package bench

import (
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
)

// A rejoin lasts from the restart until the old leader leads again.
func TestPausesOfARejoinAreReported(t *testing.T) {
	timeline := &Timeline{
		Pauses: []Pause{{AtS: 0.4, Ms: 64}, {AtS: 1, Ms: 200}, {AtS: 1.5, Ms: 300, ClientMs: 290},
			{AtS: 1.9, Ms: 143}, {AtS: 2.5, Ms: 400}},
		Leaders: []LeaderChange{{AtS: 0.5, Node: 2}, {AtS: 2.1, Node: 1}},
	}
	p := Point{Runs: []Run{{Timelines: []*Timeline{timeline}}}}
	kills := []Failover{{AtS: 0.4, Node: 1, OutageMs: 64, RestartAtS: 1.4}}
	for storage, changesMembers := range map[string]bool{"memory": true, "wal": false} {
		p.Config.Storage = storage
		point, err := p.WithFailovers(kills, cluster.Timing{})
		if err != nil {
			t.Fatal(err)
		}
		s := Scenario{Failovers: []FailoverPoint{point}}
		if row := s.killRows()[1]; row[len(row)-1] != "143.0" {
			t.Errorf("the row is %q", row)
		}
		text := strings.Join(s.rejoinRemarks(), " ")
		if !strings.Contains(text, "up to 143.0 ms") ||
			strings.Contains(text, "membership change") != changesMembers {
			t.Errorf("%s: %s", storage, text)
		}
	}
}
