package wal

import (
	"bytes"
	"fmt"
	"slices"

	"wirepaxos/paxos"
)

// DamageError says that the disk has lost a part of the log. Its acceptor must not vote.
type DamageError struct {
	File     string `json:"file"` // or "segment 7", if the store has no files
	Segment  int    `json:"segment"`
	Offset   int64  `json:"offset"`             // of the group commit in the segment
	Sequence uint64 `json:"sequence,omitempty"` // of the group; 0: unknown
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s is missing, or damaged at offset %d", e.File, e.Offset)
}

// group is a group commit that recovery found on disk.
type group struct {
	header
	intact bool           // its records are valid
	above  paxos.Instance // above all instances of its records
}

// Recovery is a log as it was found on disk.
type Recovery struct {
	store  Store
	cfg    Config
	made   []int   // all segments
	groups []group // the needed groups, oldest first
	torn   *group
	used   bool   // a segment has data past its first block, where New writes nothing
	buf    []byte // a segment
}

// Recover reads a log. It returns ErrNone if there is none, and a DamageError if a part is missing
// that may have been reported as durable.
func Recover(s Store, c Config) (*Recovery, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	r, err := read(s, c)
	if err != nil {
		return nil, err
	}
	if found := r.newest().identity; found != c.Identity {
		return nil, fmt.Errorf("%s is of cluster 0x%016x, group %d, node %d: name the state directory "+
			"of this node", nameOf(s, r.made[0]), found.Cluster, found.Group, found.Node)
	}
	return r, nil
}

func read(s Store, c Config) (*Recovery, error) {
	r := &Recovery{store: s, cfg: c, buf: alignedBytes(c.Segment)}
	if err := s.Sync(); err != nil {
		return nil, err
	}
	var err error
	r.made, err = s.Segments()
	if err != nil {
		return nil, err
	}
	found := map[place]*group{}
	for _, segment := range r.made {
		if err := s.Read(segment, r.buf); err != nil {
			return nil, err
		}
		scan(r.buf, uint32(segment), found)
		rest := r.buf[min(BlockSize, len(r.buf)):]
		r.used = r.used || bytes.Count(rest, []byte{0}) < len(rest)
	}
	return r, r.choose(found)
}

// scan adds the group commits of a segment to found. Values may look like groups here: choose
// filters them out.
func scan(b []byte, segment uint32, found map[place]*group) {
	for at := 0; at < len(b); at += BlockSize {
		here := place{segment, uint32(at / BlockSize)}
		if h, ok := readHeader(b[at:], here); ok {
			g := &group{header: h}
			g.above, g.intact = check(&h, b[at:])
			found[here] = g
		}
	}
}

// check reports whether the records of a group commit are valid, and returns the instance above
// them.
func check(h *header, b []byte) (above paxos.Instance, ok bool) {
	rest, ok := h.records(b)
	for ok && len(rest) > 0 {
		var record paxos.Record
		rest, ok = nextRecord(rest, &record)
		above = max(above, record.Instance+1)
	}
	return above, ok
}

// choose finds the newest group commit, and from there back all that the log needs.
//
// A segment never begins in the middle of a group. So the groups at offset 0 give the log's true
// random id, which no value can contain.
func (r *Recovery) choose(found map[place]*group) error {
	var anchor, newest, latest, stray *group
	for at, g := range found {
		if at.block == 0 && g.intact && (anchor == nil || g.sequence > anchor.sequence) {
			anchor = g
		} else if at.block > 0 && (stray == nil || at.segment < stray.at.segment) {
			stray = g
		}
	}
	if anchor == nil && stray == nil {
		if r.used {
			return r.damage(place{segment: 1}, 0)
		}
		return ErrNone
	}
	if anchor == nil {
		return r.damage(place{segment: stray.at.segment}, 0)
	}
	if anchor.version != version {
		return fmt.Errorf("%s has version %d of the format, and this program reads version %d: "+
			"run the program that wrote it", nameOf(r.store, 1), anchor.version, version)
	}
	for _, g := range found {
		if g.log != anchor.log {
			continue
		}
		if latest == nil || g.sequence > latest.sequence {
			latest = g
		}
		if g.intact && (newest == nil || g.sequence > newest.sequence) {
			newest = g
		}
	}
	if err := r.collect(newest, found); err != nil {
		return err
	}
	for n := 1; n <= max(len(r.made), int(newest.made)); n++ {
		if n > len(r.made) || r.made[n-1] != n {
			return r.damage(place{segment: uint32(n)}, 0)
		}
	}
	// A group commit is begun when the one before it is on disk.
	if latest.sequence > newest.sequence+1 {
		return r.damage(latest.previous, latest.sequence-1)
	}
	if latest.sequence > newest.sequence {
		r.torn = latest
	}
	return nil
}

// collect follows the log from its newest group commit back to the first that the newest one needs.
func (r *Recovery) collect(newest *group, found map[place]*group) error {
	g := newest
	r.groups = append(r.groups, *g)
	for g.sequence != newest.first {
		before := found[g.previous]
		if before == nil || !before.intact || before.log != g.log ||
			before.sequence != g.sequence-1 || before.check != g.previousCheck {
			return r.damage(g.previous, g.sequence-1)
		}
		g = before
		r.groups = append(r.groups, *g)
	}
	slices.Reverse(r.groups)
	return nil
}

func (r *Recovery) damage(at place, sequence uint64) error {
	return &DamageError{File: nameOf(r.store, int(at.segment)), Segment: int(at.segment),
		Offset: at.offset(), Sequence: sequence}
}

// nameOf names a segment in messages.
func nameOf(s Store, segment int) string {
	if files, ok := s.(interface{ Path(segment int) string }); ok {
		return files.Path(segment)
	}
	return fmt.Sprintf("segment %d", segment)
}

func (r *Recovery) newest() *group { return &r.groups[len(r.groups)-1] }

// State returns the state in the newest group commit's header.
func (r *Recovery) State() paxos.LogState { return r.newest().state }

// Replay calls each with the accepted instances at or above State().Low, in the order in which they
// were appended. Data is valid during the call. It ends at the first error.
func (r *Recovery) Replay(each func(*paxos.Record) error) error {
	return r.replay(r.groups, each)
}

// ReplayOwn is like Replay, but skips records that the acceptor logged under an earlier identity.
func (r *Recovery) ReplayOwn(each func(*paxos.Record) error) error {
	first := slices.IndexFunc(r.groups,
		func(g group) bool { return g.state.Identity == r.State().Identity })
	return r.replay(r.groups[first:], each)
}

func (r *Recovery) replay(groups []group, each func(*paxos.Record) error) error {
	held := map[paxos.Instance]bool{}
	segment := uint32(0)
	for i := range groups {
		g := &groups[i]
		if g.at.segment != segment {
			segment = g.at.segment
			if err := r.store.Read(int(segment), r.buf); err != nil {
				return err
			}
		}
		rest, ok := g.records(r.buf[g.at.offset():])
		if !ok {
			return r.damage(g.at, g.sequence)
		}
		for len(rest) > 0 {
			var record paxos.Record
			rest, _ = nextRecord(rest, &record)
			if !record.Kind.IsVote() || record.Instance < r.State().Low {
				continue
			}
			// The record refers to a value that was compacted away. Its rewritten copy follows.
			if record.Kind == paxos.RecordAgain && !held[record.Instance] {
				continue
			}
			held[record.Instance] = true
			if err := each(&record); err != nil {
				return err
			}
		}
	}
	return nil
}

// Torn describes a torn write that was cut from the end of the log, or returns "". Such a write was
// never reported as durable.
func (r *Recovery) Torn() string {
	if r.torn == nil {
		return ""
	}
	return fmt.Sprintf("%s: the last group was not written whole, %d bytes at offset %d",
		nameOf(r.store, int(r.torn.at.segment)), r.torn.size(), r.torn.at.offset())
}

// Log opens the log for appending after its newest group commit.
func (r *Recovery) Log() *Log {
	l := newLog(r.cfg)
	newest := r.newest()
	l.next = newest.header
	l.low = newest.state.Low
	l.lowest.Store(uint64(l.low))
	l.next.sequence++
	l.next.made = uint32(len(r.made))
	l.next.previous, l.next.previousCheck = newest.at, newest.check
	l.next.at.block += uint32(newest.size() / BlockSize)
	for _, g := range r.groups {
		if last := len(l.live) - 1; last < 0 || l.live[last].number != g.at.segment {
			l.live = append(l.live, segment{number: g.at.segment, first: g.sequence})
		}
		s := &l.live[len(l.live)-1]
		s.above = max(s.above, g.above)
	}
	for _, n := range r.made {
		isLive := func(s segment) bool { return s.number == uint32(n) }
		if !slices.ContainsFunc(l.live, isLive) {
			l.free = append(l.free, uint32(n))
		}
	}
	l.unclosed = newest.length > 0
	l.newest.Store(r.lastRecords())
	l.publish()
	return l
}

// lastRecords returns the sequence of the last non-empty group commit. Empty groups do not count:
// each start may add one. If all needed groups are empty, it returns an upper bound: the sequence
// just before them.
func (r *Recovery) lastRecords() uint64 {
	for _, g := range slices.Backward(r.groups) {
		if g.length > 0 {
			return g.sequence
		}
	}
	return r.groups[0].sequence - 1
}

// New creates an empty log, overwriting any segments. It is for an acceptor that has promised
// nothing or lost its promises, and for a learner, which can fetch a snapshot.
func New(s Store, c Config, state paxos.LogState) (*Log, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	made, err := s.Segments()
	if err != nil {
		return nil, err
	}
	last := slices.Max(append(made, 2))
	for segment := 1; segment <= last; segment++ {
		if err := s.Create(segment); err != nil {
			return nil, err
		}
	}
	l := newLog(c)
	l.next = header{log: c.Draw(), identity: c.Identity, sequence: 1, at: place{segment: 1},
		made: uint32(last), state: state}
	l.live = []segment{{number: 1, first: 1}}
	for n := last; n > 1; n-- {
		l.free = append(l.free, uint32(n))
	}
	l.publish()
	l.unclosed = true // so that an empty group commit is due
	op, _ := l.Next(0)
	if err := op.Do(s); err != nil {
		return nil, err
	}
	l.Done(0, nil)
	return l, nil
}
