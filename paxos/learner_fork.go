package paxos

import (
	"errors"

	"wirepaxos/paxos/internal/wire"
)

// Fork detection. Paxos rules out a fork, but a majority that was restored from backups starts a
// second history. PROTOCOL.md, "Verification", has the rules.
//
// The running hash compares learners at about the same position. Terms compare them at any
// distance, as Raft's log matching does: two logs with a value of the same term at the same
// position agree up to there. Restored proposers reuse their ballots, so a term is identified by
// the running hash.

// term is a run of values that were delivered under one leader's ballot.
type term struct {
	first uint64 // position of its first value
	id    uint64 // the running hash after its first batch with values
}

const (
	termsPerEntry = 8
	maxTerms      = 8 * termsPerEntry
	sampleEvery   = 1 << 8 // instances
	maxSamples    = 1 << 8
)

// terms holds the latest terms, oldest first. It is part of the replicated state.
type terms struct {
	list   [maxTerms]term
	n      int
	ballot Ballot // under which the last value was delivered
}

func (t *terms) add(next term) {
	if t.n == maxTerms {
		t.n = copy(t.list[:], t.list[1:])
	}
	t.list[t.n] = next
	t.n++
}

// last returns the id of the term at position values-1, or 0 if it is unknown.
func (t *terms) last(values uint64) uint64 {
	for k := t.n - 1; k >= 0; k-- {
		if t.list[k].first < values {
			return t.list[k].id
		}
	}
	return 0
}

// sample is the running hash below an instance.
type sample struct {
	instance Instance
	hash     uint64
}

// lineage holds a learner's terms and hash samples, and the results of comparisons with others.
type lineage struct {
	terms   terms
	samples [maxSamples]sample
	latest  sample
	agreed  [MaxNodes]Instance // by learner: both had the same hash below this instance

	forkedBelow Instance // the logs differ below this instance; 0: no fork is known
	forkedWith  NodeID   // 0: the learner is not known
	told        bool
}

func (h *lineage) sampleAt(i Instance) *sample { return &h.samples[i/sampleEvery%maxSamples] }

// noteSample keeps the running hash below instance i, which is a multiple of sampleEvery.
func (l *Learner) noteSample(i Instance) {
	h := &l.history
	h.latest = sample{i, l.hash}
	*h.sampleAt(i) = h.latest
}

// beginTerm runs after a batch under a new ballot. first is the number of values before the batch.
func (l *Learner) beginTerm(first uint64) {
	t := &l.history.terms
	if l.count > first {
		t.ballot = l.time.Ballot
		t.add(term{first, l.hash})
	}
}

// beginCluster notes that a new cluster takes over the log. Its ballots start again.
func (l *Learner) beginCluster() {
	l.time.Begin()
	l.history.terms.ballot = 0
}

// logEnd summarizes a learner's delivered log.
type logEnd struct {
	instance Instance
	values   uint64
	hash     uint64
	term     uint64 // of the last value; 0: not known
}

func (l *Learner) logEnd() logEnd {
	return logEnd{l.next, l.count, l.hash, l.history.terms.last(l.count)}
}

// contradicts reports whether e and o cannot be prefixes of the same log. t has the terms up to e.
func (e logEnd) contradicts(t *terms, o logEnd) bool {
	switch {
	case o.values == e.values:
		return o.hash != e.hash
	case o.values > e.values:
		return o.instance <= e.instance
	}
	id := t.last(o.values)
	return o.instance >= e.instance || id != 0 && o.term != 0 && id != o.term
}

// hashDataSize is the length of the data of a Hash message.
const hashDataSize = 48

// SendHash tells another learner what this one has delivered, and whether it knows of a fork.
func (l *Learner) SendHash(to NodeID, out *Outbox) {
	b := out.Bytes(hashDataSize)
	if b == nil {
		return
	}
	e, h := l.logEnd(), &l.history
	wire.Put3(b, e.values, e.hash, e.term)
	wire.Put3(b[24:], uint64(h.latest.instance), h.latest.hash, uint64(h.forkedBelow))
	m := out.Send(KindHash, to)
	m.Instance, m.Data = e.instance, b
}

// onHash compares the log of another learner with this one's (K1 to K3).
func (l *Learner) onHash(m *Message) {
	if len(m.Data) < hashDataSize {
		return
	}
	b, h, own := m.Data, &l.history, l.logEnd()
	other := logEnd{m.Instance, le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:])}
	theirs := sample{Instance(le.Uint64(b[24:])), le.Uint64(b[32:])}
	ours := *h.sampleAt(theirs.instance)
	forkedBelow := Instance(le.Uint64(b[40:]))
	switch {
	case forkedBelow != 0:
		l.fork(forkedBelow, m.From)
	case own.contradicts(&h.terms, other):
		l.fork(min(own.instance, other.instance), m.From)
	case ours.instance == theirs.instance && ours != theirs:
		l.fork(ours.instance, m.From)
	case own.values == other.values:
		h.agreed[m.From] = max(h.agreed[m.From], min(own.instance, other.instance))
	case ours == theirs:
		h.agreed[m.From] = max(h.agreed[m.From], ours.instance)
	}
}

// checkAncestry returns an error, and ends delivery, if a snapshot is of another history (K4).
func (l *Learner) checkAncestry(s *LearnerState, t *terms) error {
	if (logEnd{instance: s.Instance, values: s.Values, hash: s.Hash}).contradicts(t, l.logEnd()) {
		l.fork(l.next, 0)
		return errors.New("the checkpoint is of another history than this learner's state")
	}
	return nil
}

func (l *Learner) fork(below Instance, with NodeID) {
	if h := &l.history; h.forkedBelow == 0 {
		h.forkedBelow, h.forkedWith = max(below, 1), with
	}
}

// Agreed returns the instance below which another learner was seen to have delivered the same.
func (l *Learner) Agreed(id NodeID) Instance { return l.history.agreed[id] }

// Forked reports whether delivery has ended because learners have delivered different logs.
func (l *Learner) Forked() bool { return l.history.forkedBelow != 0 }

// Fork returns the event that describes the fork of a learner that is Forked.
func (l *Learner) Fork() Event {
	return Event{Kind: EventForked, Instance: l.history.forkedBelow, Node: l.history.forkedWith}
}

// A checkpoint stores the terms in feature-level entries, after the level. Learners of release
// 0.2.0 ignore those bytes and read the level from each such entry.

const termsOffset = 32 // in an entry; the ballot has the 8 bytes before

// entries returns how many checkpoint entries the feature level and the terms take.
func (t *terms) entries(level Level) int {
	if t.n == 0 && level != (Level{}) {
		return 1
	}
	return (t.n + termsPerEntry - 1) / termsPerEntry
}

// save writes the terms that belong to the k-th entry.
func (t *terms) save(entry []byte, k int) {
	le.PutUint64(entry[termsOffset-8:], uint64(t.ballot))
	for i, one := range t.list[k*termsPerEntry : min(t.n, (k+1)*termsPerEntry)] {
		wire.Put2(entry[termsOffset+16*i:], one.first, one.id)
	}
}

// load adds the terms of an entry.
func (t *terms) load(entry []byte) {
	t.ballot = Ballot(le.Uint64(entry[termsOffset-8:]))
	for i := range termsPerEntry {
		b := entry[termsOffset+16*i:]
		if one := (term{le.Uint64(b), le.Uint64(b[8:])}); one != (term{}) {
			t.add(one)
		}
	}
}

// Contradicts reports whether the states of two learners prove that they delivered different logs.
// later has delivered at least as many instances as l. At the same instance any difference is
// proof. Otherwise only state that the instances in between cannot have changed is compared.
func (l *Learner) Contradicts(later *Learner) bool {
	if later.logEnd().contradicts(&later.history.terms, l.logEnd()) ||
		l.sessions.Opened > later.sessions.Opened || l.time.Now > later.time.Now ||
		!wire.Covers(later.levels.level, l.levels.level) ||
		l.Members().Epoch > later.Members().Epoch {
		return true
	}
	if l.next == later.next && (l.time != later.time ||
		l.sessions.Opened != later.sessions.Opened || l.sessions.Len != later.sessions.Len ||
		l.levels.level != later.levels.level || l.Members() != later.Members()) {
		return true
	}
	return l.sessions.Contradicts(&later.sessions, l.next)
}
