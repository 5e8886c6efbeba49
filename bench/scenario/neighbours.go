package scenario

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"strconv"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
)

func neighbours() *Scenario {
	return &Scenario{
		Name:  "neighbours",
		Title: "what a busy process on each core costs, with one value in flight", rounds: 7,
		Short: "What a busy process on each core costs",
		Long: `One client has one value of 64 bytes in flight in the packed layout, in turn on the quiet machine and
with one process on each core that does nothing but compute. Roles run at nice -10, which leaves a busy
neighbour a tenth of a core. These neighbours are in the session of the roles: "wirepaxos doctor" tells
whether others count alike. Seven runs of each point, unless --rounds says otherwise.`,
		Example: "  wirepaxos bench neighbours\n" +
			"  wirepaxos bench neighbours --transport afxdp,udp --idle yield",
		points: func(o *Options) (points []*point) {
			for _, t := range o.over("afxdp") {
				c := o.defaults(t)
				points = append(points, &point{name: t + "-quiet", series: titles[t], trial: c})
				c.neighbours = true
				points = append(points, &point{name: t + "-neighbours",
					series: titles[t] + ", busy neighbours", trial: c})
			}
			return points
		},
		notes: shares("the quiet machine", 50),
	}
}

// shares returns a function that writes a scenario's remarks. The configurations come in pairs, and
// each remark gives the second's throughput as a percentage of the first's. before names the first
// in the text, and aim is the target percentage.
func shares(before string, aim int) func(*bench.Scenario) []string {
	return func(s *bench.Scenario) (notes []string) {
		for i := 1; i < len(s.Points); i += 2 {
			p := &s.Points[i]
			share := bench.Ratio(p, &s.Points[i-1], (*bench.Run).Rate)
			if share.N > 0 {
				notes = append(notes, fmt.Sprintf("%s, %d outstanding: %.0f %% (%.0f-%.0f) of the "+
					"values/s of %s in the same round; the aim is at least %d %%.", p.Series,
					p.Config.Outstanding, 100*share.Median, 100*share.Min, 100*share.Max, before,
					aim))
			}
		}
		return notes
	}
}

// startNeighbours starts a busy process on each core; nil means all usable ones. end ends them.
func startNeighbours(cores []int) (n int, end func(), err error) {
	var running []*rig.Child
	end = func() {
		for _, c := range running {
			c.Kill()
		}
	}
	self, err := os.Executable()
	if err != nil {
		return 0, end, fmt.Errorf("cannot find the program to start as a neighbour: %w", err)
	}
	if cores == nil {
		cores = topology.Usable(dataplane.Cores()).IDs()
	}
	for _, core := range cores {
		c := &rig.Child{Name: fmt.Sprintf("the neighbour on core %d", core)}
		if err := c.Start(exec.Command(self, "bench", "neighbour", strconv.Itoa(core)), nil,
			""); err != nil {
			return 0, end, err
		}
		running = append(running, c)
	}
	return len(running), end, nil
}

// busyTask only burns CPU time.
type busyTask struct{}

func (busyTask) Cycle(int64) int { return 0 }
func (busyTask) Deadline() int64 { return math.MaxInt64 }

// RunNeighbour keeps a core busy until the process ends.
func RunNeighbour(core int) error {
	loop, err := dataplane.NewLoop(dataplane.LoopConfig{Name: "neighbour", Core: core}, busyTask{})
	if err != nil {
		return err
	}
	return loop.Run()
}
