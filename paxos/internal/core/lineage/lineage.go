// Package lineage detects forks. Paxos rules them out, but a majority that was restored from
// backups starts a second history. PROTOCOL.md, "Verification", has the rules.
//
// The running hash compares learners at about the same position. Terms compare them at any
// distance, as Raft's log matching does: two logs with a value of the same term at the same
// position agree up to there. Restored proposers reuse their ballots, so a term is identified by
// the running hash.
package lineage

import (
	"math/bits"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	sampleEvery = 1 << 8 // instances
	maxSamples  = 1 << 8

	// hashPrime mixes the running hash. It is odd, so that the multiplication loses nothing.
	hashPrime = 0x9fb21c651e98df25

	// hashDataSize is the length of the data of a Hash message.
	hashDataSize = 48
)

// Log summarizes the values that a learner has delivered. It is part of the replicated state.
type Log struct {
	Values uint64
	Hash   uint64
	Terms  Terms
}

// sample is the running hash below an instance.
type sample struct {
	instance wire.Instance
	hash     uint64
}

// History is a learner's Log, and the results of comparing it with others. Its methods take the
// delivered watermark as next. A fork is never forgotten.
type History struct {
	log     Log
	samples [maxSamples]sample
	latest  sample
	agreed  [wire.MaxNodes]wire.Instance

	forkedBelow wire.Instance // the logs differ below this instance; 0: no fork is known
	forkedWith  wire.NodeID   // 0: the learner is not known
}

// Log returns the summary, for a checkpoint.
func (h *History) Log() Log { return h.log }

// Restore takes the summary of a checkpoint.
func (h *History) Restore(l *Log) { h.log = *l }

// Values returns the number of delivered values.
func (h *History) Values() uint64 { return h.log.Values }

// Hash returns the running hash over them.
func (h *History) Hash() uint64 { return h.log.Hash }

// BeginCluster notes that a new cluster takes over the log. Its ballots start again.
func (h *History) BeginCluster() { h.log.Terms.ballot = 0 }

// BeginBatch precedes the delivery of instance i.
func (h *History) BeginBatch(i wire.Instance) {
	if i%sampleEvery == 0 {
		h.latest = sample{i, h.log.Hash}
		*h.sampleAt(i) = h.latest
	}
}

func (h *History) sampleAt(i wire.Instance) *sample { return &h.samples[i/sampleEvery%maxSamples] }

// Count counts a delivered value, and returns its position.
func (h *History) Count() uint64 {
	h.log.Values++
	return h.log.Values - 1
}

// AddRun adds a run of delivered values, as they lie in their batch, to the running hash. It
// returns the run's digest, or 0 if the run is empty.
func (h *History) AddRun(values []byte, at wire.Level) (digest uint64) {
	if len(values) > 0 {
		digest = wire.RunDigest(values, at)
		h.log.Hash = (bits.RotateLeft64(h.log.Hash, 29) ^ digest) * hashPrime
	}
	return digest
}

// EndBatch follows a batch of ballot b. first is the number of values before it.
func (h *History) EndBatch(b wire.Ballot, first uint64) {
	if l := &h.log; (b != l.Terms.ballot || first == 0) && l.Values > first {
		l.Terms.ballot = b
		l.Terms.add(term{first, l.Hash})
	}
}

// end is what learners tell each other of their logs.
type end struct {
	instance wire.Instance
	values   uint64
	hash     uint64
	term     uint64 // of the last value; 0: not known
}

func (l *Log) end(next wire.Instance) end {
	return end{next, l.Values, l.Hash, l.Terms.last(l.Values)}
}

// contradicts reports whether l and o cannot be prefixes of the same log.
func (l *Log) contradicts(next wire.Instance, o end) bool {
	switch {
	case o.values == l.Values:
		return o.hash != l.Hash
	case o.values > l.Values:
		return o.instance <= next
	}
	id := l.Terms.last(o.values)
	return o.instance >= next || id != 0 && o.term != 0 && id != o.term
}

// Precedes reports whether a later log, which ends at instance at, may continue this one.
func (h *History) Precedes(next wire.Instance, later *Log, at wire.Instance) bool {
	return !later.contradicts(at, h.log.end(next))
}

// Send tells another learner what this one has delivered, and whether it knows of a fork.
func (h *History) Send(next wire.Instance, to wire.NodeID, out *outbox.Outbox) {
	b := out.Bytes(hashDataSize)
	if b == nil {
		return
	}
	e := h.log.end(next)
	wire.Put3(b, e.values, e.hash, e.term)
	wire.Put3(b[24:], uint64(h.latest.instance), h.latest.hash, uint64(h.forkedBelow))
	m := out.Send(wire.KindHash, to)
	m.Instance, m.Data = next, b
}

// Compare compares what another learner has sent with this log (K1 to K3).
func (h *History) Compare(next wire.Instance, m *wire.Message) {
	b := m.Data
	if len(b) < hashDataSize {
		return
	}
	other := end{m.Instance, le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:])}
	theirs := sample{wire.Instance(le.Uint64(b[24:])), le.Uint64(b[32:])}
	ours := *h.sampleAt(theirs.instance)
	forkedBelow := wire.Instance(le.Uint64(b[40:]))
	switch {
	case forkedBelow != 0:
		h.NoteFork(forkedBelow, m.From)
	case h.log.contradicts(next, other):
		h.NoteFork(min(next, other.instance), m.From)
	case ours.instance == theirs.instance && ours != theirs:
		h.NoteFork(ours.instance, m.From)
	case h.log.Values == other.values:
		h.agreed[m.From] = max(h.agreed[m.From], min(next, other.instance))
	case ours == theirs:
		h.agreed[m.From] = max(h.agreed[m.From], ours.instance)
	}
}

// Agreed returns the instance below which another learner was seen to have delivered the same.
func (h *History) Agreed(id wire.NodeID) wire.Instance { return h.agreed[id] }

// NoteFork records the first proof of a fork. with is the other learner, or 0.
func (h *History) NoteFork(below wire.Instance, with wire.NodeID) {
	if h.forkedBelow == 0 {
		h.forkedBelow, h.forkedWith = max(below, 1), with
	}
}

// Forked reports whether learners have delivered different logs.
func (h *History) Forked() bool { return h.forkedBelow != 0 }

// Fork returns the event that describes the fork.
func (h *History) Fork() outbox.Event {
	return outbox.Event{Kind: outbox.EventForked, Instance: h.forkedBelow, Node: h.forkedWith}
}
