package bench

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"wirepaxos/paxos/cluster"
)

// The roles into which faults are injected.
const (
	RoleProposer = "proposer" // the leader
	RoleAcceptor = "acceptor"
	RoleLearner  = "learner"
	RoleAll      = "all" // all roles but the client
)

// DiskHung is the Failover.How of an injected disk stall.
const DiskHung = "disk hung"

// Failover is one injected fault: a leader killed or paused, an acceptor or all servers killed, or
// a disk stalled. Times in milliseconds count from just before the fault.
type Failover struct {
	AtS  float64 `json:"at_s"` // since the run began
	How  string  `json:"how"`  // "killed", "paused" or DiskHung
	Role string  `json:"role"`
	Node uint16  `json:"node"`
	// the longest time without an answer, whatever its cause
	StallMs float64 `json:"stall_ms"`

	HungMs float64 `json:"hung_ms,omitempty"` // for how long the disk hung

	// For RoleAcceptor and RoleAll: the time until every acceptor voted again.
	VotesMs float64 `json:"votes_ms,omitempty"`

	// For leader faults.
	Ballot string `json:"ballot"`
	Next   uint16 `json:"next"` // the new leader
	NextBy string `json:"next_ballot"`
	// to the first answer, most often of a value that was chosen before the leader died
	FirstMs float64 `json:"first_ms"`
	LeadsMs float64 `json:"leads_ms"` // until another led, by its own clock; 0: one just did
	// to the first answer after that: the next delivered value
	ValueMs float64 `json:"value_ms"`
	// to the end of the longest time without an answer: StallReport.Outage
	OutageMs float64 `json:"outage_ms"`

	// On real machines the killed leader is started again, and then takes the lead back.
	RestartAtS float64 `json:"restart_at_s,omitempty"` // since the run began
	RejoinMs   float64 `json:"rejoin_ms,omitempty"`    // the longest pause until it led again
}

// durable reports whether the fault hit acceptors, which must vote again afterwards.
func (f *Failover) durable() bool { return f.Role == RoleAcceptor || f.Role == RoleAll }

// Who names who was killed or paused.
func (f *Failover) Who() string {
	if f.Role == RoleAll {
		return "all servers"
	}
	return fmt.Sprintf("%s %d", f.Role, f.Node)
}

// String describes the fault in one line.
func (f *Failover) String() string {
	if f.How == DiskHung {
		return fmt.Sprintf("%7.2f s  the disk of %s hung for %.0f ms; at most %.1f ms without a value",
			f.AtS, f.Who(), f.HungMs, f.StallMs)
	}
	if f.durable() {
		return fmt.Sprintf("%7.2f s  %s %s, voting again after %.0f ms; at most %.1f ms without a "+
			"value", f.AtS, f.How, f.Who(), f.VotesMs, f.StallMs)
	}
	return fmt.Sprintf("%7.2f s  %s node %d, which led by ballot %s; node %d leads by %s, "+
		"values went on after %.1f ms", f.AtS, f.How, f.Node, f.Ballot, f.Next, f.NextBy, f.ValueMs)
}

// FailoverTimes sum up many times, in milliseconds. Percentiles are of the nearest rank.
type FailoverTimes struct {
	Min    float64 `json:"min"`
	Median float64 `json:"median"`
	P90    float64 `json:"p90"`
	Max    float64 `json:"max"`
}

// TakeFailovers fills in the failovers of the run.
func (r *Report) TakeFailovers(list []Failover, restarts int) {
	r.Failovers, r.Restarts, r.failover = list, restarts, newHistogram()
	var leads, value, outage, votes, stall, hung []float64
	for _, f := range list {
		switch {
		case f.How == DiskHung:
			r.DiskHangs++
			hung = append(hung, f.StallMs)
			continue
		case f.durable():
			if f.Role == RoleAll {
				r.AllKills++
			} else {
				r.AcceptorKills++
			}
			votes, stall = append(votes, f.VotesMs), append(stall, f.StallMs)
			continue
		case f.How == "paused":
			r.Pauses++
		default:
			r.Kills++
		}
		leads, value, outage = append(leads, f.LeadsMs), append(value, f.ValueMs),
			append(outage, f.OutageMs)
		record(r.failover, min(int64(f.ValueMs*1e6), highestNs), 1)
	}
	r.LeadsMs, r.FailoverMs = shortOf(leads), shortOf(value)
	if len(outage) > 0 {
		r.OutageMs = shortOf(outage)
	}
	r.AcceptorVotesMs, r.AcceptorStallMs, r.DiskStallMs = shortOf(votes), shortOf(stall),
		shortOf(hung)
}

func shortOf(ms []float64) (t FailoverTimes) {
	if len(ms) == 0 {
		return t
	}
	slices.Sort(ms)
	at := func(percent int) float64 { return ms[(len(ms)*percent+99)/100-1] }
	return FailoverTimes{Min: ms[0], Median: at(50), P90: at(90), Max: ms[len(ms)-1]}
}

// WriteFailoverHgrm writes the times to the next delivered value to a file in HdrHistogram's text
// format of percentiles, in microseconds.
func (r *Report) WriteFailoverHgrm(path string) error { return writeHgrm(path, r.failover) }

// FailoverPoint returns the report of a run with failovers as a point of a scenario.
func (r *Report) FailoverPoint(name, series string, c Config) (FailoverPoint, error) {
	run, err := r.Run(0)
	if err != nil {
		return FailoverPoint{}, err
	}
	encoded, err := encodeHistogram(r.failover)
	if err != nil {
		return FailoverPoint{}, err
	}
	r.Config(&c)
	return FailoverPoint{
		Name: name, Series: series, Config: c, HeartbeatMs: r.HeartbeatMs,
		LeaderTimeoutMs: r.LeaderTimeoutMs, Kills: r.Kills, LeadsMs: r.LeadsMs,
		ValueMs: r.FailoverMs, OutageMs: r.OutageMs, Failovers: r.Failovers, HistogramV2: encoded,
		Values: r.Values, StealPercent: r.StealPercent,
		Problems: run.Problems,
	}, nil
}

// WithFailovers returns the failovers that happened during a client's only run, as a point.
func (p *Point) WithFailovers(list []Failover, t cluster.Timing) (FailoverPoint, error) {
	run := &p.Runs[0]
	r := Report{Values: run.Values, Equal: true, Problems: run.Problems, measured: newHistogram(),
		HeartbeatMs: float64(t.Heartbeat) / 1e6, LeaderTimeoutMs: float64(t.LeaderTimeout) / 1e6}
	r.StealPercent = run.StealPercent
	for _, timeline := range run.Timelines {
		for i := range list {
			list[i].RejoinMs = timeline.rejoinMs(&list[i])
		}
	}
	r.TakeFailovers(list, len(list))
	f, err := r.FailoverPoint(p.Series+", pauses", p.Series, p.Config)
	f.Config = p.Config
	return f, err
}

// rejoinMs returns the longest pause between the restart of a killed leader and the first answer
// under its lead. It leaves out the client's own pauses.
func (t *Timeline) rejoinMs(f *Failover) (longest float64) {
	if f.RestartAtS == 0 {
		return 0
	}
	endS := math.Inf(1)
	for _, l := range t.Leaders {
		if l.Node == f.Node && l.AtS > f.RestartAtS {
			endS = min(endS, l.AtS)
		}
	}
	for _, p := range t.Pauses {
		if p.AtS >= f.RestartAtS && p.AtS < endS && !p.IsOfClient() {
			longest = max(longest, p.Ms)
		}
	}
	return longest
}

// rejoinMs returns the longest pause during any rejoin, or 0 if there was none.
func (p *FailoverPoint) rejoinMs() (longest float64) {
	for i := range p.Failovers {
		longest = max(longest, p.Failovers[i].RejoinMs)
	}
	return longest
}

// rejoinRemarks explains the pauses that follow the restarts of the killed leader.
func (s *Scenario) rejoinRemarks() []string {
	longest, inMemory := 0.0, false
	for i := range s.Failovers {
		longest = max(longest, s.Failovers[i].rejoinMs())
		inMemory = s.Failovers[i].Config.Storage == string(cluster.StorageMemory)
	}
	if longest == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf("After each kill the old leader restarts, rejoins, and takes the "+
		"lead back. Meanwhile answers paused again, for up to %s ms. The latencies include both "+
		"pauses.", decimals(longest))}
	if inMemory {
		lines = append(lines, "With --storage memory it has lost its promises, so it rejoins by a "+
			"membership change. Values wait while the leader fills a window of instances with "+
			"no-ops for that. --storage wal needs no such change, and "+
			"--set window=4096 shortens it.")
	}
	return lines
}

// killRows returns the table of the kills on real machines. Their clocks differ, so it has only
// what the client saw.
func (s *Scenario) killRows() [][]string {
	rows := [][]string{{"leader killed", "kills", "leader timeout ms", "pause ms: shortest",
		"median", "longest", "longest in its rejoin"}}
	for i := range s.Failovers {
		p := &s.Failovers[i]
		rejoin := "-"
		if ms := p.rejoinMs(); ms > 0 {
			rejoin = decimals(ms)
		}
		rows = append(rows, []string{p.Series, fmt.Sprint(p.Kills), fmt.Sprint(p.LeaderTimeoutMs),
			decimals(p.OutageMs.Min), decimals(p.OutageMs.Median), decimals(p.OutageMs.Max),
			rejoin})
	}
	return rows
}

// FailoverText writes the report of a run with failovers: what ran where, and how long no value was
// delivered after each.
func (r *Report) FailoverText(w io.Writer) error {
	var b strings.Builder
	r.conditions(&b)
	r.amounts(&b)
	r.failovers(&b)
	plot(&b, "to the next delivered value", r.failover, plotRows)
	_, err := io.WriteString(w, b.String())
	return err
}

// failovers writes how long no value was delivered after leaders or acceptors died.
func (r *Report) failovers(b *strings.Builder) {
	if len(r.Failovers) == 0 {
		return
	}
	type row struct {
		name string
		t    *FailoverTimes
	}
	var rows []row
	if n := r.Kills + r.Pauses; n > 0 {
		fmt.Fprintf(b, "failovers  %14d   %d killed with -9, %d paused, %s\n", n, r.Kills, r.Pauses,
			count(r.Kills, "restart"))
		rows = []row{{"another proposer leads", &r.LeadsMs},
			{"next delivered value", &r.FailoverMs}, {"longest outage's end*", &r.OutageMs}}
	}
	if n := r.AcceptorKills + r.AllKills; n > 0 {
		fmt.Fprintf(b, "kills      %14d   with -9: %s, %s all servers at once\n", n,
			count(r.AcceptorKills, "acceptor"), count(r.AllKills, "time"))
		fmt.Fprintf(b, "voting     %14d   of %s at the end\n", r.Voting,
			count(r.Acceptors, "acceptor"))
		rows = append(rows, row{"acceptors vote again", &r.AcceptorVotesMs},
			row{"time without a value*", &r.AcceptorStallMs})
	}
	if r.DiskHangs > 0 {
		fmt.Fprintf(b, "disks      %14d   hung, one at a time\n", r.DiskHangs)
		rows = append(rows, row{"no value, disk hangs*", &r.DiskStallMs})
	}
	fmt.Fprintf(b,
		"timers     %14s   heartbeat %g ms, leader timeout %g ms, client retry %g ms\n\n", "",
		r.HeartbeatMs, r.LeaderTimeoutMs, r.ClientRetryMs)
	fmt.Fprintf(b, "from the strike, in ms          min     median        p90      worst\n")
	for _, row := range rows {
		fmt.Fprintf(b, "  %-22s %10.2f %10.2f %10.2f %10.2f\n", row.name, row.t.Min, row.t.Median,
			row.t.P90, row.t.Max)
	}
	b.WriteString(
		"* the longest time without an answer that began within a second, whatever its cause\n\n")
}
