package bench

import (
	"cmp"
	"slices"
)

// Aim is a performance target: a measured figure and its bound.
type Aim struct {
	What     string  `json:"what"`
	Measured Spread  `json:"measured"`
	Bound    float64 `json:"bound"`
	IsLeast  bool    `json:"is_least"` // the bound is a minimum, not a maximum

	// For comparisons with other systems. Measured is over AF_XDP unless Row says otherwise.
	Row       string  `json:"row,omitempty"` // table row; each ValueSize has a column
	ValueSize int     `json:"value_size,omitempty"`
	UDP       *Spread `json:"udp,omitempty"`  // the same figure over kernel UDP
	Peer      string  `json:"peer,omitempty"` // the system that the figure is a ratio to
	// the open loops that are left out since they did not keep up: "udp-replicas and etcd"
	Behind string `json:"behind,omitempty"`
	// of a 99th percentile: the highest steal time of the runs that it compares
	StealPercent float64 `json:"steal_percent,omitempty"`

	Other *Spread `json:"other,omitempty"` // of `bench links`: the same figure of etcd/raft

	format func(float64) string // nil: decimals
}

func (a *Aim) verdict() string {
	if a.Measured.N == 0 && a.Behind != "" {
		return a.Behind + " did not keep up"
	}
	if a.Measured.N == 0 {
		return "not measured"
	}
	if a.Measured.Median != a.Bound && a.Measured.Median > a.Bound != a.IsLeast {
		return "missed"
	}
	return "held"
}

func (a *Aim) text() string {
	if a.IsLeast {
		return "at least " + a.format(a.Bound)
	}
	return "at most " + a.format(a.Bound)
}

// ownAimRows returns the table of Scenario.Aims.
func (s *Scenario) ownAimRows() [][]string {
	if len(s.Aims) > 0 && s.Aims[0].Row != "" {
		return aimGrid(s.Aims)
	}
	rows := [][]string{{"", "measured", "aim", ""}}
	if len(s.Aims) > 0 && s.Aims[0].UDP != nil {
		rows[0] = []string{"", "best other", "kernel UDP", "AF_XDP", "aim", ""}
	}
	others := slices.ContainsFunc(s.Aims, func(a Aim) bool { return a.Other != nil })
	if others {
		rows[0] = []string{"", "etcd/raft", "wirepaxos", "aim", ""}
	}
	for _, a := range s.Aims {
		a.format = decimals
		row := []string{a.What}
		switch {
		case others:
			row = append(row, cmp.Or(a.Other, &Spread{}).text(a.format))
		case len(rows[0]) > 4:
			row = append(row, a.Peer, cmp.Or(a.UDP, &Spread{}).text(a.format))
		}
		rows = append(rows, append(row, a.Measured.text(a.format), a.text(), a.verdict()))
	}
	return rows
}
