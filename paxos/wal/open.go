package wal

import (
	"cmp"
	"slices"

	"wirepaxos/paxos"
)

// New creates an empty log of version 1, overwriting any segments. It is for an acceptor that has
// promised nothing or lost its promises, and for a learner, which can fetch a snapshot.
func New(s Store, c Config, state paxos.LogState) (*Log, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	made, err := s.Segments()
	if err != nil {
		return nil, err
	}
	l := newLog(s, c, c.Draw())
	l.next = header{log: l.id, identity: c.Identity, sequence: c.After + 1, version: version,
		state: state}
	if err := l.create(s, nil, uint32(slices.Max(append(made, 2)))); err != nil {
		return nil, err
	}
	if err := l.start(s); err != nil {
		return nil, err
	}
	return l, nil
}

// create makes the segments up to last, except for those that exist.
func (l *Log) create(s Store, exist []int, last uint32) error {
	for n := uint32(1); n <= last; n++ {
		if slices.Contains(exist, int(n)) {
			continue
		}
		if err := s.Create(int(n)); err != nil {
			return err
		}
		l.free = append(l.free, emptySegment(n))
	}
	l.next.made = last
	return nil
}

// start writes an empty group commit to a free segment. The acceptor needs nothing before it.
func (l *Log) start(s Store) error {
	l.switchSegment()
	l.next.first = l.next.sequence
	if l.Paused() {
		l.tail.shadow = true
		l.publish()
		return nil
	}
	l.compose(0)
	l.begin(0)
	err := l.op.Do(s)
	l.Done(0, err)
	return err
}

// Log opens the log for appending after its newest group commit.
func (r *Recovery) Log() *Log {
	newest, oldest := r.newest(), r.groupCommits[0].sequence
	l := r.open(oldest)
	l.low = newest.state.Low
	l.input.lowest.Store(uint64(l.low))
	l.progress.newest.Store(r.lastRecords())
	l.next = newest.header
	if !r.Shared() {
		l.next.high = 0
		for _, g := range r.groupCommits {
			l.next.high = max(l.next.high, g.above)
		}
	}
	l.next.follow(newest.contents)
	l.next.voted = l.progress.newest.Load()
	if r.Shared() {
		l.next.sequence = r.latest.sequence + 1 // group commits that were cut keep their numbers
		l.tail.shadow = r.cutIntact             // a higher sequence before them hides them for good
	}
	l.tail.shadow = l.tail.shadow || r.doubt != nil // so that the next start does not find it again
	l.end.want = endRecord{log: l.id, sequence: max(r.end.sequence, r.segmentBegan),
		segment: newest.at.segment}
	if r.doubt != nil {
		l.end.want.doubt = max(lastWrite, r.end.doubt)
	}
	l.next.made = r.lastSegment()
	for n := uint32(1); n <= l.next.made; n++ {
		if !slices.Contains(r.made, int(n)) {
			l.discarded = append(l.discarded, n)
		}
	}
	l.tail.unclosed = newest.length > 0
	l.publish()
	return l
}

// Reset opens the log for an acceptor that begins again with state, and has no votes. The learner's
// records stay. If the votes were lost with blocks that cannot be read, the log is Paused.
func (r *Recovery) Reset(state paxos.LogState) (*Log, error) {
	if !r.Shared() {
		return New(r.store, r.cfg, state)
	}
	l := r.open(^uint64(0))
	l.asked.pause.Store(r.lost != nil && len(r.unusable) > 0)
	// A group commit that cannot be read now may come back, and must not pass for a later one.
	last := r.lastSegment()
	unseen := uint64(last)*uint64(r.cfg.Segment/BlockSize) + MaxSkip
	l.next = header{log: l.id, identity: r.cfg.Identity, version: version2, state: state,
		sequence: max(r.latest.sequence, r.reached()) + unseen + 1, saved: r.Saved()}
	if err := l.create(r.store, r.made, last); err != nil {
		return nil, err
	}
	if len(l.free) == 0 { // a paused log may be reset again and again, so it takes no space
		op := l.createOp(r.cfg.Segment)
		op.discard, op.reserve = l.Paused(), 0
		if err := op.Do(r.store); err != nil {
			return nil, err
		}
		l.created(op.segment)
	}
	if err := l.start(r.store); err != nil {
		return nil, err
	}
	return l, nil
}

// open returns a log whose acceptor needs the group commits from sequence oldest on.
func (r *Recovery) open(oldest uint64) *Log {
	l := newLog(r.store, r.cfg, r.latest.log)
	l.end.written = r.end
	l.note.want.sequence = r.note.sequence
	l.note.want.place = r.note.place
	l.NotePlace(r.note.place)
	l.note.want.positions = append(l.note.want.positions, r.note.positions...)
	l.progress.shared.Store(r.Shared())
	l.input.saved.Store(uint64(r.Saved()))
	for _, s := range r.found {
		l.input.committed.Store(max(l.input.committed.Load(), uint64(s.until)))
		if r.isDiscarded(&s) {
			l.discarded = append(l.discarded, s.number)
			continue
		}
		if s.last < oldest {
			l.shelve(s)
			continue
		}
		s.first, oldest = oldest, s.last+1
		l.live = append(l.live, s)
	}
	return l
}

// isDiscarded reports whether a segment holds nothing, and lacks its space on the disk. A sparse
// file that shows no group commit may still have some, in blocks that cannot be read now.
func (r *Recovery) isDiscarded(s *segment) bool {
	if r.unusable[place{s.number, 0}] {
		return false
	}
	if s.last != 0 {
		return false
	}
	if _, isShort := r.lengths[s.number]; isShort && s.until == 0 {
		return true
	}
	disk, ok := r.store.(spaceStore)
	return ok && disk.Discarded(int(s.number))
}

// survey summarizes each segment. all is in the order of places.
func (r *Recovery) survey(all []*groupCommit) {
	found, committed := map[uint32]*segment{}, paxos.Instance(0)
	for _, n := range r.made {
		s := emptySegment(uint32(n))
		found[s.number] = &s
	}
	var current []*groupCommit
	for _, g := range all {
		// A recycled segment ends with the remains of its earlier use. Their sequences are lower.
		if s := found[g.at.segment]; g.intact && s.last < g.sequence &&
			g.sequence <= r.newest().sequence {
			if s.last == 0 && g.at.segment == r.newest().at.segment {
				r.segmentBegan = g.sequence
			}
			s.add(g)
			current, committed = append(current, g), max(committed, g.until)
		}
	}
	for _, g := range current { // the next group commit says where a segment ended
		if s := found[g.previous.segment]; s != nil && s.last < g.previousSequence {
			s.hole, s.blocks = cmp.Or(s.hole, s.blocks+1), max(s.blocks, g.previous.block+1)
		}
	}
	for at := range r.unusable { // the learner may need what cannot be read now
		found[at.segment].until = max(found[at.segment].until, r.Saved())
	}
	for _, n := range r.made {
		s := found[uint32(n)]
		if r.isDiscarded(s) {
			s.hole = 0
		}
		s.commit(committed)
		if s.hole > 1 { // nobody knows which instances it had; the first block has none
			s.until = max(s.until, r.Saved())
		}
		r.found = append(r.found, *s)
	}
	slices.SortStableFunc(r.found, byAge)
}

// add adds the next intact group commit of a segment.
func (s *segment) add(g *groupCommit) {
	skipsSequence := s.last != 0 && g.previousSequence != s.last
	if s.hole <= 1 && (g.at.block != s.blocks || skipsSequence) {
		s.hole = s.blocks + 1
	}
	s.merge(g.contents)
	s.blocks, s.last = g.end().block, g.sequence
}
