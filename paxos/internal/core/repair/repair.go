// Package repair fetches the instances that a learner has missed from the acceptors.
//
// A round starts after a time without progress. It asks for further ranges as fast as answers
// arrive, until everything known at its start is delivered. All acceptors send their votes, and one
// of them the values.
package repair

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/register"
	"wirepaxos/paxos/internal/core/votes"
	"wirepaxos/paxos/internal/core/wire"
)

// What an acceptor does at most for one Repeat.
const (
	MaxStored  = 64   // values that it sends
	MaxScanned = 4096 // instances that it looks at

	// MaxScannedAll is how many instances it looks at for all Repeats of one step.
	MaxScannedAll = 4 * MaxScanned
)

const (
	minAhead    = 8
	maxAhead    = 4 * MaxStored // in instances and in frames
	maxFailures = 8             // failed rounds before the gap is reported to the leader
	maxBackoff  = 5             // how often the wait doubles, at most
	weightUnit  = 16
)

// Config has the fields of paxos.LearnerConfig that repair needs.
type Config struct {
	Wait     wire.Time // Repair
	Patience wire.Time
	MTU      int
	Seed     uint64
	Repeats  *uint64 // counts the ranges asked for
}

// Repair decides when a learner asks for which instances, and whom.
type Repair struct {
	cfg      Config
	group    *group.View
	window   *votes.Window
	register *register.Registration

	active   bool
	caughtUp bool          // nothing was missing at the last Tick
	since    wire.Time     // time of the last progress, or of the round's start
	next     wire.Instance // the delivered watermark at that time
	asked    wire.Instance // everything below was asked for
	end      wire.Instance // end of this round
	source   int           // the acceptor that is asked for values
	failures int           // consecutive rounds without progress, except those counted in quick
	quick    int           // rounds without progress that timed out sooner than cfg.Wait
	ahead    wire.Instance // how far past the delivered watermark to ask; grows with answers
	weight   int           // frames of a value, averaged, in units of 1/weightUnit
	links    wire.Time     // linkWait, as of the last Tick
	patient  wire.Time     // no round starts before this, if the last Tick found seemsSlow

	newest     wire.Instance // highest instance for which an Accept arrived
	fragmented wire.Instance // above every instance whose value arrived in fragments
	tail       tail
}

// New returns a Repair that fills w.
func New(cfg Config, g *group.View, w *votes.Window, r *register.Registration) Repair {
	return Repair{cfg: cfg, group: g, window: w, register: r,
		source: int(cfg.Seed % uint64(len(g.Acceptors)))}
}

// Relist follows a change of the list of acceptors.
func (r *Repair) Relist() { r.source %= len(r.group.Acceptors) }

// NoteAccept notes that the leader has sent an instance.
func (r *Repair) NoteAccept(i wire.Instance) { r.newest = max(r.newest, i) }

// NoteWanted notes that a wanted value has arrived, or a fragment of it.
func (r *Repair) NoteWanted(now wire.Time, m *wire.Message) {
	if wire.IsWhole(m) {
		return
	}
	r.fragmented = max(r.fragmented, m.Instance+1)
	if m.Instance == r.window.Next() {
		r.since = now // the value is on its way
	}
}

// NoteRepaired notes the length of a value that an acceptor has retransmitted.
func (r *Repair) NoteRepaired(length int) {
	r.weight += (wire.FrameCount(wire.KindStored, r.cfg.MTU, length)*weightUnit - r.weight) / 8
}

// Deadline returns when Tick is due.
func (r *Repair) Deadline() wire.Time {
	if r.window.Next() >= r.window.High() {
		return wire.Never
	}
	return max(r.since+r.wait(), r.patient)
}

// Tick begins, continues or ends a round.
func (r *Repair) Tick(now wire.Time, out *outbox.Outbox) {
	next := r.window.Next()
	if next >= r.window.High() {
		r.active = false
		r.caughtUp = true
		r.next = next
		r.failures = 0
		r.quick = 0
		return
	}
	r.links, r.patient = r.linkWait(), 0
	// A missing instance may still be in flight. A ready one only waits for backpressure to end.
	if r.caughtUp || next != r.next || r.window.Ready(next) {
		r.caughtUp = false
		r.since = now
		r.next = next
		r.failures = 0
		r.quick = 0
		if !r.active {
			return
		}
		limit := wire.Instance(maxAhead)
		if r.paced() {
			limit = MaxScannedAll
		}
		r.ahead = min(2*r.ahead, limit)
	} else if wait := r.wait(); now-r.since >= wait {
		if until := r.since + r.slowWait(); now < until && r.seemsSlow(now) {
			r.patient = until
		} else {
			r.beginRound(now, wait, out)
		}
	}
	if r.active && next >= r.end && r.tail.on {
		r.end = r.tail.chosen // the next round
	}
	r.active = r.active && next < r.end
	if r.active {
		r.ask(out)
	}
}

// beginRound starts a round with the next acceptor, after a wait without progress.
func (r *Repair) beginRound(now, waited wire.Time, out *outbox.Outbox) {
	hears := r.register.Leader.HeardAfter(r.since)
	r.active = true
	r.since = now
	r.asked = r.window.Next()
	r.end = r.roundEnd()
	r.ahead = minAhead
	r.nextSource()
	if waited < r.cfg.Wait {
		r.quick++
		return
	}
	r.failures++
	if r.failures >= maxFailures && hears {
		// An acceptor whose vote chose the instance may be gone. The leader has to propose it
		// again, so that a quorum of the others votes. Each further try tells it again: the
		// message may be lost, or come before the leader knows that the instance is chosen.
		r.register.ReportGap(out)
	}
}

// roundEnd returns the instance at which a round stops. Accepts after the newest one received may
// only be queued, not lost.
func (r *Repair) roundEnd() wire.Instance {
	next := r.window.Next()
	switch {
	case r.tail.on && r.tail.chosen > next:
		return r.tail.chosen
	case r.links > 0 && r.newest > next:
		return min(r.newest, r.window.High())
	}
	return r.window.High()
}

// nextSource chooses the acceptor to fetch values from. A failed round is costly on long links, so
// the first rounds skip silent acceptors and the local one, which missed the same Accepts. The very
// first round also avoids the leader's link.
func (r *Repair) nextSource() {
	g := r.group
	selective := (r.links > 0 || r.tail.on) && r.failures < len(g.Acceptors)
	best, lowest := 0, 3
	for n := range g.Acceptors {
		k, cost := (r.source+1+n)%len(g.Acceptors), 0
		id := g.Acceptors[k]
		switch {
		case !selective:
		case id == g.ID || g.Link(id).Silent || !g.Votes(k):
			cost = 2
		case id == r.register.Leader.ID() && r.failures == 0:
			cost = 1
		}
		if cost < lowest {
			best, lowest = k, cost
		}
	}
	r.source = best
}

// paced reports whether repair asks far ahead, and leaves the rate to the acceptor's link.
func (r *Repair) paced() bool {
	return (r.links > 0 || r.tail.on) && r.group.Link(r.group.Acceptors[r.source]).Window > 0
}

// ask asks for the missing instances within reach that it has not asked for yet. Unless the link
// paces them, about maxAhead frames are in flight at most.
func (r *Repair) ask(out *outbox.Outbox) {
	w := r.window
	next := r.window.Next()
	paced := r.paced()
	reach := r.ahead
	r.asked = max(r.asked, next)
	if !paced && r.weight > weightUnit {
		reach = min(reach, max(1, wire.Instance(maxAhead*weightUnit/r.weight)))
	}
	limit, maximum := min(next+reach, r.end, w.End()), wire.Instance(MaxStored)
	if paced {
		maximum = MaxScanned
		if limit < r.end && r.asked-next > (limit-next)/4*3 {
			return // each retransmission request costs answers from all acceptors
		}
	}
	for r.asked < limit {
		from := r.asked
		for from < limit && w.Ready(from) {
			from++
		}
		until := from
		for until < limit && until-from < maximum && !w.Ready(until) {
			until++
		}
		r.asked = until
		if from == until {
			return
		}
		*r.cfg.Repeats++
		for k, id := range r.group.Acceptors {
			m := out.Send(wire.KindRepeat, id)
			m.Instance, m.Until = from, until
			if k == r.source {
				m.Flags = wire.FlagValues
			}
		}
	}
}
