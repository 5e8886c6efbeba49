package bench

import (
	"fmt"
	"slices"
)

// JoinRepeats prepares two suites for a comparison, which pairs points by their names. On each
// side, the files of a client that have the same configuration become rounds of one measurement.
// That gets the name of its counterpart on the other side, if there is one.
func JoinRepeats(a, b *Suite) {
	for _, name := range []string{RunsScenario, SweepScenario} {
		before, after := a.scenario(name), b.scenario(name)
		ofA, ofB := before.fileConfigs(), after.fileConfigs()
		numbers := make([]int, len(ofA))
		for i := range numbers {
			numbers[i] = i
		}
		before.joinRepeats(ofA, numbers)
		after.joinRepeats(ofB, counterparts(ofA, ofB))
	}
}

// scenario returns the scenario of a name, or an empty one.
func (s *Suite) scenario(name string) *Scenario {
	at := slices.IndexFunc(s.Scenarios, func(sc Scenario) bool { return sc.Name == name })
	if at < 0 {
		return &Scenario{}
	}
	return &s.Scenarios[at]
}

// fileConfig returns the configuration of a series, without the load that a sweep varies.
func (s *Scenario) fileConfig(series []*Point) Config {
	c := series[0].Config
	if s.Name == SweepScenario {
		c.Clients = 0
		c.Outstanding = 0
		c.RatePerS = 0
	}
	return c
}

// fileConfigs returns the distinct configurations of the series that are named after their files.
func (s *Scenario) fileConfigs() (all []Config) {
	for _, series := range s.bySeries() {
		if c := s.fileConfig(series); series[0].setup == "" && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all
}

// counterparts returns for each configuration of b the index of its counterpart in a, or else a
// number beyond a's. The order of the files decides nothing: two configurations match if each is
// the other's only candidate, first by all settings, and then by the load alone. If each side has
// one configuration, the user has paired them.
func counterparts(a, b []Config) []int {
	if len(a) == 1 && len(b) == 1 {
		return []int{0}
	}
	numbers := make([]int, len(b))
	for k := range numbers {
		numbers[k] = len(a) + k
	}
	for _, alike := range []func(x, y *Config) bool{hasSameSettings, hasSameLoad} {
		var pairs [][2]int
		inA, inB := make([]int, len(a)), make([]int, len(b)) // the numbers of candidates
		for i := range a {
			for k := range b {
				free := numbers[k] >= len(a) && !slices.Contains(numbers, i)
				if free && alike(&a[i], &b[k]) {
					pairs = append(pairs, [2]int{i, k})
					inA[i]++
					inB[k]++
				}
			}
		}
		for _, p := range pairs {
			if inA[p[0]] == 1 && inB[p[1]] == 1 {
				numbers[p[1]] = p[0]
			}
		}
	}
	return numbers
}

func hasSameSettings(x, y *Config) bool { return len(x.Differences(y)) == 0 }

func hasSameLoad(x, y *Config) bool {
	return x.System == y.System && x.ValueSize == y.ValueSize && x.Arrivals == y.Arrivals &&
		x.Clients == y.Clients && x.Outstanding == y.Outstanding && x.RatePerS == y.RatePerS
}

// joinRepeats joins the series with equal configurations, and names them by their numbers.
func (s *Scenario) joinRepeats(configs []Config, numbers []int) {
	joined := Scenario{Name: s.Name}
	rounds := map[string]int{}
	for _, series := range s.bySeries() {
		name := series[0].setup
		if name == "" {
			name = fmt.Sprint("file-", numbers[slices.Index(configs, s.fileConfig(series))]+1)
		}
		earlier := rounds[name]
		for _, p := range series {
			for _, run := range p.Runs {
				one, round := *p, earlier+max(run.Round, 1)
				one.Runs = []Run{run}
				if run.Nodes != nil {
					one.Nodes = run.Nodes
				}
				joined.AddRound(name, round, []Point{one})
				rounds[name] = max(rounds[name], round)
			}
		}
	}
	s.Points = joined.Points
}
