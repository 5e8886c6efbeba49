// Package reads tells when a learner's state may be read.
//
// Reads are linearizable by a read index, without a leader or its lease (Charapko, Ailijiang,
// Demirbas, "Linearizable Quorum Reads in Paxos", HotStorage 2019). The learner asks all acceptors
// for their high watermark. Once a quorum has answered, the highest answer is the read index of all
// reads that waited for that request. They may run when everything below it is delivered.
// PROTOCOL.md, "Reads", has the proof.
package reads

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/register"
	"wirepaxos/paxos/internal/core/votes"
	"wirepaxos/paxos/internal/core/wire"
)

// Index obtains read indexes. One request is in flight at most, and later reads share the next.
type Index struct {
	group    *group.View
	window   *votes.Window
	register *register.Registration
	seed     uint64

	request    uint64                        // number of the latest request
	asking     bool                          // no quorum has answered it yet
	wanted     bool                          // reads wait for the next one
	epoch      wire.Epoch                    // of the membership that was asked
	joinEpochs [wire.MaxAcceptors]wire.Epoch // of the acceptors that answered; 0: no answer
	doubtful   wire.NodeSet                  // those whose answer had FlagDoubt
	high       wire.Instance                 // the highest answer
	due        wire.Time                     // when to ask again
	wait       wire.Time                     // the next retry interval

	began wire.Time // when the latest request was first sent
	poll  poll

	restart group.Restart
	early   bool // the request began before restart was over
	unsure  bool // it is early, and a restarted acceptor has answered it

	pending [maxPending]result // not yet reached, in ascending order
	n       int
	served  uint64 // reads of requests up to this one may run

	answered uint64 // the latest request that has a read index
	lastRead uint64 // the latest request that serves a read, and not only pings
	flags    uint8  // of the latest request
}

// result is the read index of a request that a quorum has answered.
type result struct {
	request uint64
	high    wire.Instance // everything below has to be delivered
	since   wire.Time     // when the earliest of its reads got a read index
}

// maxPending limits the pending results. Beyond it, the last two requests share the higher one.
const maxPending = 8

// New returns an Index without requests. seed must differ between runs of the node, so that late
// answers to an earlier run do not count.
func New(g *group.View, w *votes.Window, r *register.Registration, seed uint64) Index {
	return Index{group: g, window: w, register: r, seed: seed, due: wire.Never}
}

// Reorder follows a change of the list of acceptors.
func (r *Index) Reorder(m *group.Move) { group.Reorder(m, &r.joinEpochs) }

// Request begins a read, and returns the number that Served must reach before it runs.
func (r *Index) Request(now wire.Time, out *outbox.Outbox) uint64 {
	r.lastRead = r.request + 1
	return r.Ping(now, out)
}

// Ping is Request for a caller that reads no state, and only checks that a quorum answers.
func (r *Index) Ping(now wire.Time, out *outbox.Outbox) uint64 {
	if r.asking {
		r.wanted = true
		return r.request + 1
	}
	r.begin(now, out)
	return r.request
}

// Served returns the highest request whose read index is delivered.
func (r *Index) Served() uint64 {
	for r.n > 0 && r.epoch == r.group.Membership.Epoch && r.pending[0].high <= r.window.Next() {
		r.served = r.pending[0].request
		r.n = copy(r.pending[:], r.pending[1:r.n])
	}
	return r.served
}

// Answered returns the highest request that a quorum has answered.
func (r *Index) Answered() uint64 { return r.answered }

// begin sends a new request on behalf of all waiting reads.
func (r *Index) begin(now wire.Time, out *outbox.Outbox) {
	if r.epoch != r.group.Membership.Epoch {
		r.n = 0 // the old voters may not know what the new ones have accepted
	}
	r.request++
	r.began = now
	r.poll = poll{}
	r.flags = 0
	if r.lastRead <= r.served { // a request also serves the reads of all earlier ones
		r.flags = wire.FlagPing
	}
	r.early = !r.restart.Over()
	r.unsure = false
	r.doubtful = 0
	r.asking = true
	r.wanted = false
	r.epoch = r.group.Membership.Epoch
	r.joinEpochs = [wire.MaxAcceptors]wire.Epoch{}
	r.high = 0
	r.wait = r.group.Retry
	if probe, _ := r.register.Probe(); probe > 0 {
		r.wait = min(probe, r.wait)
	}
	r.send(now, out)
}

func (r *Index) send(now wire.Time, out *outbox.Outbox) {
	g := r.group
	quorum, _ := g.PTOs(g.Links, g.Acceptors)
	r.due, r.wait = now+max(r.wait, quorum), min(2*r.wait, g.Retry)
	for k, id := range g.Acceptors {
		if g.Votes(k) {
			m := out.Send(wire.KindRead, id)
			m.Flags = r.flags
			wire.SetReadID(m, r.seed+r.request)
		}
	}
}

// Awaits reports whether a ReadMark answers the request in flight.
func (r *Index) Awaits(m *wire.Message) bool {
	return r.asking && wire.ReadID(m) == r.seed+r.request
}

// Count counts an awaited answer of acceptor k under its join epoch, like a vote (M4).
func (r *Index) Count(k int, m *wire.Message) {
	if first, until := r.group.Span(k, m.FromSeat); first == until {
		return
	}
	r.joinEpochs[k] = max(r.joinEpochs[k], m.FromSeat)
	r.restart.Note(m)
	r.doubtful = wire.With(r.doubtful, m.From, m.Flags&wire.FlagDoubt != 0)
	if r.early && m.Flags&wire.FlagRestarted != 0 {
		r.unsure = true
	}
	r.high = max(r.high, m.High)
	r.window.NoteHigh(m.High)
}

// Deadline returns when Tick is due.
func (r *Index) Deadline() wire.Time { return r.due }

// Tick completes a request that a quorum has answered and sends the next, or retries.
func (r *Index) Tick(now wire.Time, out *outbox.Outbox) {
	if r.served != r.request {
		r.tick(now, out)
	}
}

func (r *Index) tick(now wire.Time, out *outbox.Outbox) {
	switch {
	case r.epoch != r.group.Membership.Epoch:
		r.begin(now, out)
	case !r.asking:
	case r.unsure && r.restart.Over(): // that answer may be from before the leader's recovery
		r.begin(now, out)
	case r.hasQuorum() && !r.awaitsVoters(now):
		r.note(result{r.request, r.high, now})
		r.asking = false
		r.due = wire.Never
		r.answered = r.request
		if r.wanted {
			r.begin(now, out)
		}
	case now >= r.due:
		r.send(now, out)
	}
}

// hasQuorum reports whether a quorum has answered in each membership that may govern an undelivered
// instance.
func (r *Index) hasQuorum() bool {
	g := r.group
	var before, now int
	for k, joinEpoch := range r.joinEpochs {
		if joinEpoch == 0 {
			continue
		}
		if g.Before[k] == joinEpoch {
			before++
		}
		if g.Current[k] == joinEpoch {
			now++
		}
	}
	return now >= g.QuorumNow &&
		(before >= g.QuorumBefore || r.window.Next() >= g.Membership.From)
}

// awaitsVoters reports whether a request goes on although a quorum has answered (S4, E2). After
// a restart of all a learner waits longer than a proposer, so that no read misses a value which the
// first leader finds.
func (r *Index) awaitsVoters(now wire.Time) bool {
	if r.doubtful == 0 && !r.restart.Active() {
		return false
	}
	g, answered := r.group, wire.NodeSet(0)
	for k, id := range g.Acceptors {
		answered = wire.With(answered, id, r.joinEpochs[k] != 0)
	}
	missing := g.NodesFrom(r.window.Next()) &^ answered // also a voter that the roster lacks (G9)
	doubt := group.Doubt{Doubtful: r.doubtful, Missing: missing}
	return g.MayHide(r.window.Next(), doubt) ||
		r.restart.Waits(now, 2*group.RestartWait(g.Lease), missing)
}

// note adds a read index. It replaces those that are not lower: their reads began earlier, so the
// new index is valid for them too.
func (r *Index) note(m result) {
	for r.n > 0 && (r.pending[r.n-1].high >= m.high || r.n == maxPending) {
		r.n--
		m.since = r.pending[r.n].since
	}
	r.pending[r.n] = m
	r.n++
}
