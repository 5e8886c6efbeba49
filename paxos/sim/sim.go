package sim

import (
	"cmp"
	"io"
	"runtime"
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/sim/internal/check"
)

// Config is what to run.
type Config struct {
	Seed    uint64
	Profile *Profile
	Trace   io.Writer // gets a line for each event; may be nil

	// steps replaces those that the profile "ordinary" draws. A pointer keeps Config comparable.
	steps *[]step
	// plainLedger keeps that profile from drawing a kind of ledger, which would change the timing.
	plainLedger bool
}

// Result is the outcome of a run.
type Result struct {
	Seed      uint64           `json:"seed"`
	Profile   string           `json:"profile"`
	Cluster   string           `json:"cluster"`             // a description of the plan
	Violation *check.Violation `json:"violation,omitempty"` // nil: all invariants held
	Trace     uint64           `json:"trace"`               // hash of everything that happened
	VirtualNs int64            `json:"virtual_ns"`
	HealNs    int64            `json:"heal_ns"`   // end of the faults to every client served again
	SettleNs  int64            `json:"settle_ns"` // end of the load to all learners caught up
	BoundNs   int64            `json:"bound_ns"`  // of each of the two
	Turns     uint64           `json:"turns"`     // of all loops
	Messages  uint64           `json:"messages"`
	Frames    uint64           `json:"frames"`
	Values    uint64           `json:"values"`       // delivered by the learner that is furthest
	Leaders   uint64           `json:"leaders"`      // elections won
	Late      uint64           `json:"late_leaders"` // of them after the end of the faults
	Faults    []Count          `json:"faults"`       // by kind
	Features  []Count          `json:"features"`     // parts of the protocol that the run used

	// History has the numbered steps that lead to the violation, in the profiles that shrink them.
	History []string `json:"history,omitempty"`
	steps   []step
}

// Count is a number with a name.
type Count struct {
	Name string `json:"name"`
	N    uint64 `json:"n"`
}

// Tally counts things by name.
type Tally map[string]uint64

// Counts returns what was counted, sorted by name.
func (t Tally) Counts() []Count {
	var list []Count
	for name, n := range t {
		if n > 0 {
			list = append(list, Count{name, n})
		}
	}
	slices.SortFunc(list, func(a, b Count) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

func play(cfg *Config) (w *world) {
	switch {
	case cfg.Profile.followers:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, historyMachines).playFollowers()
	case cfg.Profile.gateways:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, historyMachines).playGateways()
	case cfg.Profile.streams:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, historyMachines).playStreams()
	case cfg.Profile.overload:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, historyMachines).playOverload()
	case cfg.Profile.callers:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, historyMachines).playCallers()
	case cfg.Profile.ordinary:
		w = emptyWorld(cfg)
		o := newOrdinary(w, cfg.Seed, cfg.plainLedger)
		if cfg.steps != nil {
			o.replay(*cfg.steps)
		} else {
			o.playOrdinary(cfg.Seed)
		}
		o.conclude()
	case cfg.Profile.resumes:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, maxFounders).playResumes()
	case cfg.Profile.history:
		w = emptyWorld(cfg)
		newHistory(w, cfg.Seed, historyMachines).play()
	case cfg.Profile.jitters:
		w = newWorld(cfg)
		w.playJitter()
	case cfg.Profile.disks:
		w = newWorld(cfg)
		w.playDisks()
	default:
		w = newWorld(cfg)
		w.play()
	}
	return w
}

// Run runs one seed.
func Run(cfg Config) Result {
	w := play(&cfg)
	defer runtime.KeepAlive(w.memory)
	if w.failure != "" {
		w.suite.Fail("end", "%s", w.failure)
	}
	violation := w.suite.Violation()
	if violation != nil {
		w.trace.text("violation of %s", violation)
	}
	for kind, n := range w.net.Counts() {
		switch kind := simwire.TapKind(kind); kind {
		case simwire.Sent, simwire.Delivered:
		default:
			w.faults.tally["frames "+kind.String()] = n
		}
	}
	w.faults.countLineDrops()
	r := Result{
		Seed: cfg.Seed, Profile: cfg.Profile.Name, Cluster: w.plan.String(),
		Violation: violation, Trace: w.trace.hash, VirtualNs: w.now,
		HealNs: max(0, w.servedAt-w.healedAt), SettleNs: max(0, w.settledAt-w.quietAt),
		BoundNs: w.plan.recoveryBoundNs(),
		Turns:   w.turns, Frames: w.net.Counts()[simwire.Sent],
		Leaders: w.leaders, Late: w.leaders - w.leadersInFaults,
		Faults: w.faults.tally.Counts(), steps: w.steps,
	}
	for _, m := range w.machines {
		if m.up() {
			m.addCounters()
			m.port.Close()
		}
	}
	r.Messages, r.Features = w.messages, w.features.Counts()
	for _, l := range w.end().Learners {
		r.Values = max(r.Values, l.Values)
	}
	return r
}
