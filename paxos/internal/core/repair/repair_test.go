package repair

import (
	"testing"

	"wirepaxos/paxos/internal/core/learnertest"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

const wait wire.Time = 10e6

type rig struct {
	*learnertest.Parts
	Repair
}

func newRig() *rig {
	p := learnertest.New()
	r := &rig{p, New(Config{Wait: wait, MTU: 1472, Repeats: new(uint64)}, &p.Group, &p.Window,
		&p.Register)}
	r.Tick(0, p.Out)
	return r
}

// Without an answer each round asks another acceptor for values, later than the one before, until
// the leader is told.
func TestRoundsBackOffAndEndAtTheLeader(t *testing.T) {
	r, now, last := newRig(), wire.Time(0), wire.NodeID(0)
	r.Window.NoteHigh(5)
	r.Tick(now, r.Out)
	for round := range maxFailures {
		if due := r.Deadline(); due-now != wait<<min(round, maxBackoff) {
			t.Fatalf("round %d begins after %d ns", round, due-now)
		}
		now = r.Deadline()
		r.Heartbeat(now)
		r.Tick(now, r.Out)
		sent, to := r.Sent()
		var sources []wire.NodeID
		for _, m := range sent {
			if m.Kind == wire.KindRepeat && m.Flags == wire.FlagValues && m.Until == 5 {
				sources = append(sources, m.To)
			}
		}
		if to.Len() != 3 || len(sources) != 1 || sources[0] == last ||
			(sent[0].Kind == wire.KindHi) != (round == maxFailures-1) {
			t.Fatalf("round %d sends %+v", round, sent)
		}
		last = sources[0]
	}
}

// A round reaches further with each answer, and asks for nothing twice.
func TestRoundSpeedsUp(t *testing.T) {
	r, asked := newRig(), wire.Instance(0)
	r.Window.NoteHigh(1000)
	r.Tick(0, r.Out)
	for ahead := wire.Instance(minAhead); asked < 1000; ahead = min(2*ahead, maxAhead) {
		r.Tick(wait, r.Out)
		sent, _ := r.Sent()
		if len(sent) == 0 || sent[0].Instance != asked ||
			sent[len(sent)-1].Until != min(asked+ahead, 1000) {
			t.Fatalf("at instance %d it sends %+v", asked, sent)
		}
		asked = sent[len(sent)-1].Until
		r.Window.SkipTo(asked)
	}
	if r.Tick(wait, r.Out); len(r.Out.Now) > 0 || r.Deadline() != wire.Never {
		t.Error("it goes on although nothing is missing")
	}
}

// vouch hands over a heartbeat that vouches for the instances below high.
func (r *rig) vouch(now wire.Time, high wire.Instance) {
	m := r.Heartbeat(now)
	m.Flags, m.High = wire.FlagTail, high
	r.OnHeartbeat(now, m, false)
}

// A leader that was cut off has proposed instances that nobody chose. Its learner knows of them.
func TestNoLagBehindWhatWasNeverChosen(t *testing.T) {
	r := newRig()
	r.Links[2] = &link.State{Window: 1 << 16}
	r.Window.NoteHigh(500)
	for n := range wire.Time(3) {
		r.vouch(n*wait, 0)
	}
	if r.Register.Lagging() {
		t.Error("it has all that is chosen, and says that it lags")
	}
}

// Round trips that were measured across a stall do not keep a learner lagging: it would refuse
// clients for seconds.
func TestLaggingEndsSoonAfterAStall(t *testing.T) {
	r := newRig()
	r.Links[2], r.tail.mark = &link.State{Window: 1 << 16, RTT: 1e8, PTO: 5e8}, 5
	if r.vouch(wait, 5); !r.Register.Lagging() {
		t.Fatal("it is missing values, and does not lag")
	}
	r.Window.SkipTo(5)
	r.Links[2].Recent = 1000
	r.vouch(2*wait, 5)
	if r.vouch(3*wait, 5); r.Register.Lagging() {
		t.Error("it has caught up over a short path, and still lags")
	}
}

// While nothing points to a loss, the first round begins a leader timeout later.
func TestSlowInstanceIsNoLoss(t *testing.T) {
	const start wire.Time = 2e9
	for name, c := range map[string]struct {
		event func(r *rig)
		waits wire.Time
	}{
		"nothing": {func(*rig) {}, wait + learnertest.LeaderTimeout},
		"silent acceptor": {func(r *rig) { r.Links[3] = &link.State{Silent: true} },
			wait + learnertest.LeaderTimeout},
		"leader's link":   {func(r *rig) { r.Links[2].LossAt = start + 1 }, wait},
		"acceptor's link": {func(r *rig) { r.Links[3].LossAt = start + 1 }, wait},
		"later accept":    {func(r *rig) { r.NoteAccept(1) }, wait},
		"lagging":         {func(r *rig) { r.tail.on = true }, wait},
	} {
		r, now := newRig(), start
		r.Links[2], r.Links[3] = &link.State{Tracked: true}, &link.State{Tracked: true}
		r.Heartbeat(now)
		r.Window.NoteHigh(2)
		r.Tick(now, r.Out)
		for c.event(r); *r.cfg.Repeats == 0; r.Tick(now, r.Out) {
			now = r.Deadline()
		}
		if now-start != c.waits {
			t.Errorf("%s: the round begins after %d ns, want %d", name, now-start, c.waits)
		}
	}
}
