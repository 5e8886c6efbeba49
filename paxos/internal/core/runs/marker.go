package runs

import (
	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos/internal/core/wire"
)

// Marker is a proposer's part. A process knows the present run once the log has a mark that a live
// leader has proposed. A leader that does not know it proposes a mark before any value of its own,
// and in each hole. A restore ends all processes, so whatever follows one also follows a mark.
type Marker struct {
	seed   uint64
	needed bool // the cluster keeps its log across a restart of all
	known  bool

	// These are of the term in which the proposer leads.
	marks  bool // the run was not known at its beginning
	due    bool
	at     wire.Instance // of the last mark
	counts bool          // learners take that mark, by the level at its proposal
	batch  [wire.RunBatchSize]byte
}

// NewMarker returns the marker of a process. seed is random.
func NewMarker(seed uint64, needed bool) Marker { return Marker{seed: seed, needed: needed} }

// Flag returns what a leader's heartbeats say about the run.
func (m *Marker) Flag() uint8 {
	if m.known {
		return wire.FlagRun
	}
	return 0
}

// Hear takes the flags of a leader's heartbeat.
func (m *Marker) Hear(flags uint8) { m.known = m.known || flags&wire.FlagRun != 0 }

// Lead begins a term.
func (m *Marker) Lead(b wire.Ballot) {
	m.marks = m.needed && !m.known
	m.due = m.marks
	m.counts = false
	wire.PutRunBatch(m.batch[:], splitmix.Mix(m.seed+uint64(b))|1)
}

// Batch returns this term's mark, or nil if it has none. Repeating it has no effect.
func (m *Marker) Batch() []byte {
	if !m.marks {
		return nil
	}
	return m.batch[:]
}

// IsDue reports whether the mark must precede the next value. It is due again if learners may have
// ignored it: below its level, or in the instances that a membership change leaves empty.
func (m *Marker) IsDue(inForce wire.Level, emptyBelow wire.Instance) bool {
	if !m.marks {
		return false
	}
	wasEarly := !m.counts && inForce.Library >= wire.LevelRuns
	return m.due || wasEarly || m.at < emptyBelow
}

// NoteRaise records that the leader has proposed a feature level, which the mark should follow.
func (m *Marker) NoteRaise(to wire.Level) {
	m.due = m.due || (!m.counts && to.Library >= wire.LevelRuns)
}

// NoteProposed records that the mark was proposed in instance i.
func (m *Marker) NoteProposed(i wire.Instance, inForce wire.Level) {
	m.due = false
	m.at = i
	m.counts = inForce.Library >= wire.LevelRuns
}

// NoteChosen records that instance i is chosen in this term.
func (m *Marker) NoteChosen(i wire.Instance) { m.known = m.known || (m.counts && i == m.at) }
