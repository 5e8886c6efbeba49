package phase1

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Recovery collects the promises of phase 1 and fetches the values that they report. The new leader
// proposes those again before any new value.
type Recovery struct {
	group     *group.View
	window    *window.Window
	acceptors *tracker.Acceptors
	mtu       int

	promises [wire.MaxAcceptors]promise
	Furthest Furthest
	Restart  group.Restart
	Doubt    group.Doubt
	Witness  Witness
	began    wire.Time     // of phase 1
	from     wire.Instance // phase 1 covers the instances from here on
	Reported wire.Instance // no acceptor reported this instance or a higher one
	end      wire.Instance // Reported at the end of phase 1
	Next     wire.Instance // every instance below is proposed, or its value requested
	Skipped  wire.Instance // instances below were delivered, and are not proposed again
	Fetches  int           // frames of requested values that have not arrived
	Stored   ring.Reassembler

	slowDisks bool // a promise for this ballot has waited for a slow disk

	// Covered is the first instance for which the leader has the promises of a quorum. It is above
	// the low watermark if phase 1 did without the old voters (M9).
	Covered wire.Instance
}

// New returns a Recovery that fills w. stored reassembles the values that it fetches.
func New(g *group.View, w *window.Window, a *tracker.Acceptors, mtu int,
	stored ring.Reassembler) Recovery {
	return Recovery{group: g, window: w, acceptors: a, mtu: mtu, Stored: stored}
}

// Reorder follows a change of the list of acceptors.
func (rc *Recovery) Reorder(m *group.Move) { group.Reorder(m, &rc.promises) }

// Began returns when phase 1 began.
func (rc *Recovery) Began() wire.Time { return rc.began }

// Lead ends phase 1 and begins the recovery. It defers the instances below skip.
func (rc *Recovery) Lead(skip wire.Instance) {
	rc.noteCuts()
	open := rc.group.Open(rc.window.Low())
	skip = max(skip, open)
	rc.Reported = max(rc.Reported, open)
	rc.Covered = open
	rc.Skipped = skip
	rc.Next = skip
	rc.Fetches = 0
	rc.end = rc.Reported
	rc.window.Lead(skip, rc.Reported)
}

// Active reports whether a reported instance is not proposed yet.
func (rc *Recovery) Active() bool { return rc.Next < rc.Reported || rc.Fetches > 0 }

// RecoverSkipped starts the recovery of the skipped instances at and above from. Their slots still
// hold what the promises reported, and this ballot has proposed nothing in them. It reports false
// if a recovery is still active.
func (rc *Recovery) RecoverSkipped(from wire.Instance) bool {
	if rc.Active() {
		return false
	}
	rc.window.Reopen(from, rc.Skipped)
	rc.Next = from
	rc.Reported = rc.Skipped
	rc.Skipped = from
	return true
}

// HasMore reports whether another instance may be recovered now.
func (rc *Recovery) HasMore() bool {
	const fetchesInFlight = 128 // frames of values
	return rc.Next < rc.Reported && rc.Fetches < fetchesInFlight
}

// Advance moves on to the next instance.
func (rc *Recovery) Advance() { rc.Next++ }

// BeginFetch asks for a reported value for the first time.
func (rc *Recovery) BeginFetch(now wire.Time, s *window.Slot, out *outbox.Outbox) {
	rc.Fetches += rc.window.Frames(s.Len())
	rc.Fetch(now, s, out)
}

// Fetch requests a value from an acceptor that reported it: a near one first, then any.
func (rc *Recovery) Fetch(now wire.Time, s *window.Slot, out *outbox.Outbox) {
	g, far := rc.group, uint8(0)
	for k, id := range g.Acceptors {
		if group.FarPTO(g.Links, id) > 0 {
			far |= 1 << k
		}
	}
	if k, ok := s.Request(now, far, g.Random.Below); ok {
		m := out.Send(wire.KindRepeat, g.Acceptors[k])
		m.Flags = wire.FlagValues
		m.Instance = s.Instance()
		m.Until = s.Instance() + 1
	}
}

// CancelFetches stops waiting for the values of instances below low.
func (rc *Recovery) CancelFetches(low wire.Instance) {
	for i := rc.window.Chosen(); i < min(low, rc.window.Next(), rc.Next); i++ {
		if s := rc.window.Reported(i); s != nil {
			rc.Fetches -= rc.window.Frames(s.Len())
		}
	}
}

// Trimmed skips the instances below a new low watermark.
func (rc *Recovery) Trimmed() { rc.Next = max(rc.Next, rc.window.Low()) }

// TakeValue handles a fetch reply. It returns the value once it is whole and matches the promise.
func (rc *Recovery) TakeValue(now wire.Time, m *wire.Message) ([]byte, bool) {
	if m.Instance < rc.window.Chosen() || m.Instance >= rc.Next {
		return nil, false
	}
	s := rc.window.Reported(m.Instance)
	if s == nil || s.ReportedBallot() != m.Ballot {
		return nil, false
	}
	value := m.Data
	if !wire.IsWhole(m) {
		rc.Stored.SetObsolete(rc.window.Chosen(), 0)
		var done bool
		value, done = rc.Stored.Add(now, ring.AcceptKey(m), m)
		if !done {
			return nil, false
		}
	}
	return value, s.Matches(value)
}

// EndFetch records that a fetched value was proposed.
func (rc *Recovery) EndFetch(value []byte) { rc.Fetches -= rc.window.Frames(len(value)) }

// ChosenByBallot returns the end of the run of instances, from the low watermark on, that were
// chosen at this leader's ballot.
func (rc *Recovery) ChosenByBallot() wire.Instance {
	if rc.Skipped > rc.window.Low() {
		return rc.window.Low()
	}
	return rc.window.Chosen()
}
