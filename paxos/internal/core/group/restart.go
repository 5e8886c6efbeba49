package group

import (
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// Restart makes a proposer or learner wait for every voter after a restart of all nodes. Nobody
// remembers acknowledged WAL positions then, so a bare quorum may include a disk that was rolled
// back, and miss a chosen value. PROTOCOL.md, "A restart of all".
type Restart struct {
	Missing wire.NodeSet // the voters that a quorum waits for
	seen    bool         // an acceptor has answered with FlagRestarted
	over    bool         // the cluster runs, or the wait has timed out
	until   wire.Time    // when the wait times out; 0: it has not begun
}

// RestartWait returns how long a proposer waits for the voters beyond a quorum.
func RestartWait(lease wire.Time) wire.Time { return min(2*lease, maxRestartWait) }

const maxRestartWait wire.Time = 10e9

// Note reads the flags of a Promise or ReadMark.
func (r *Restart) Note(m *wire.Message) {
	r.seen = r.seen || m.Flags&wire.FlagRestarted != 0
	if m.Flags&(wire.FlagRestarted|wire.FlagNew) == 0 {
		r.End()
	}
}

// End notes that a quorum is enough from now on.
func (r *Restart) End() { r.over, r.Missing = true, 0 }

// Over reports whether a quorum is enough for all later requests.
func (r *Restart) Over() bool { return r.over }

// Active reports whether the answers so far suggest a restart of all.
func (r *Restart) Active() bool { return r.seen && !r.over }

// Waits reports whether a quorum has to wait for the missing voters. The timeout runs from the
// first such call since all voters answered, so further ballots do not prolong it.
func (r *Restart) Waits(now, timeout wire.Time, missing wire.NodeSet) bool {
	r.Missing = missing
	switch {
	case !r.Active() || missing == 0:
		r.until, r.Missing = 0, 0
	case r.until == 0:
		r.until = now + timeout
	case now >= r.until:
		r.End()
	}
	return r.Missing != 0
}

// Extend keeps a wait that has begun from timing out before a time.
func (r *Restart) Extend(until wire.Time) {
	if r.until != 0 {
		r.until = max(r.until, until)
	}
}

// Warning says what a role waits for. Missing must not be empty.
func (r *Restart) Warning(now wire.Time) string {
	return fmt.Sprintf("waits for the acceptors %v after a restart of all nodes, in case a "+
		"disk was rolled back: start them, or a majority goes on alone within %d s",
		list(r.Missing), max(0, r.until-now)/1e9+1)
}

func list(set wire.NodeSet) (ids []wire.NodeID) {
	for rest := set; rest != 0; rest &= rest - 1 {
		ids = append(ids, rest.Least())
	}
	return ids
}
