package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/remedy"
)

// DamageError says that the disk has lost a part of the log, or cannot read it.
type DamageError struct {
	File     string `json:"file"` // or "segment 7", if the store has no files
	Segment  int    `json:"segment"`
	Offset   int64  `json:"offset"`             // of the group commit in the segment
	Sequence uint64 `json:"sequence,omitempty"` // of the group commit; 0: unknown
	Missing  bool   `json:"missing,omitempty"`  // the whole file is gone

	Unreadable bool `json:"unreadable,omitempty"` // the disk fails; the data may be intact
}

func (e *DamageError) Error() string {
	if e.Missing {
		return e.File + " is missing"
	}
	if e.Unreadable {
		return fmt.Sprintf("%s cannot be read at offset %d: input/output error", e.File, e.Offset)
	}
	return fmt.Sprintf("%s is damaged at offset %d", e.File, e.Offset)
}

// isMissing reports whether a name of nameOf is a path at which there is no file.
func isMissing(name string) bool {
	_, err := os.Stat(name)
	return errors.Is(err, fs.ErrNotExist) && !strings.HasPrefix(name, "segment ")
}

// groupCommit is a group commit that recovery found on disk.
type groupCommit struct {
	header
	contents
	intact bool // its records are valid
}

// Recovery is a log as it was found on disk.
type Recovery struct {
	store        Store
	cfg          Config
	made         []int         // all segments
	found        []segment     // likewise, oldest first
	groupCommits []groupCommit // those that the acceptor needs, oldest first
	latest       *groupCommit  // has the highest sequence of all valid headers
	torn         *groupCommit
	cutIntact    bool           // an intact group commit follows a torn one
	lost         error          // the acceptor's part is damaged
	used         bool           // a segment is short, or has data where New writes nothing
	unusable     map[place]bool // blocks that cannot be read
	buf          []byte         // a segment

	lengths      map[uint32]uint32 // in blocks, of the segments that are too short
	remnants     map[place]remnant
	end          endRecord
	note         note
	doubt        error
	segmentBegan uint64 // the first intact group commit in the segment of the newest one
}

// Recover reads a log. It returns ErrNone if there is none, and a DamageError if a promise or vote
// is missing that may have been reported as durable. If that is for a block that cannot be read,
// the error is no DamageError: the caller must leave the log as it is.
func Recover(s Store, c Config) (*Recovery, error) {
	r, err := Salvage(s, c)
	if err == nil && r.lost != nil {
		return nil, r.refuse(r.lost)
	}
	return r, err
}

// refuse returns the error for a log that cannot be used because of cause.
func (r *Recovery) refuse(cause error) error {
	if block := r.Unreadable(); block != nil {
		return &fileError{block.Error() + ": " + remedy.For("", unix.EIO), unix.EIO}
	}
	return cause
}

// Salvage is like Recover, but also returns a shared log whose acceptor has lost votes: see Lost.
func Salvage(s Store, c Config) (*Recovery, error) {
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
	r := &Recovery{store: s, cfg: c, unusable: map[place]bool{}, lengths: map[uint32]uint32{},
		remnants: map[place]remnant{}}
	if err := s.Sync(); err != nil {
		return nil, err
	}
	var err error
	r.made, err = s.Segments()
	if err != nil {
		return nil, err
	}
	if len(r.made) == 0 {
		return nil, ErrNone
	}
	r.buf = alignedBytes(c.Segment)
	var all []*groupCommit
	for _, segment := range r.made {
		if err := s.Read(segment, r.buf); err != nil {
			return nil, err
		}
		all = r.scan(uint32(segment), all)
	}
	all, err = r.own(all)
	if err != nil {
		return nil, r.refuse(err)
	}
	if err := r.readEnd(all[0].log); err != nil {
		return nil, err
	}
	r.lost = r.choose(all)
	if r.lost != nil && !r.Shared() {
		return nil, r.refuse(r.lost)
	}
	if r.lost != nil {
		r.lost = cmp.Or(r.Unreadable(), r.lost)
	}
	r.survey(all)
	return r, nil
}

// scan appends the group commits of the segment in buf to all. Values may look like group commits
// here: own filters them out.
func (r *Recovery) scan(segment uint32, all []*groupCommit) []*groupCommit {
	for at := 0; at+BlockSize <= len(r.buf); at += BlockSize {
		here, b := place{segment, uint32(at / BlockSize)}, r.buf[at:]
		if bytes.HasPrefix(b, absent) && isZero(b[len(absent):]) {
			r.lengths[segment], r.used = here.block, true
			break
		}
		if !r.used && at > 0 {
			r.used = !isZero(b[:BlockSize])
		}
		if h, ok := readHeader(b, here); ok {
			g := &groupCommit{header: h}
			g.contents, g.intact = check(&h, b)
			all = append(all, g)
		} else if bytes.HasPrefix(b, unreadable) {
			r.unusable[here] = true
		} else if rest, ok := readRemnant(b[:BlockSize], here); ok {
			r.remnants[here] = rest
		}
	}
	return all
}

// check reports whether the records of a group commit are valid, and summarizes them.
func check(h *header, b []byte) (c contents, ok bool) {
	c = noContents
	rest, ok := h.records(b)
	for ok && len(rest) > 0 {
		var record paxos.Record
		rest, ok = nextRecord(rest, &record)
		c.add(record.Kind, record.Instance, len(record.Data))
	}
	return c, ok
}

// isAnchor reports whether a header is at a place where no value can imitate one: see own.
func (h *header) isAnchor() bool {
	if h.version == version2 {
		return h.at.block <= 1
	}
	return h.at.block == 0
}

// own returns the group commits that belong to this log.
//
// A segment never begins in the middle of a group commit. So those at offset 0 give the log's true
// random id, which no value can contain. In version 2 the second block begins a group commit too.
func (r *Recovery) own(all []*groupCommit) ([]*groupCommit, error) {
	var anchor *groupCommit
	for _, g := range all {
		switch {
		case !g.isAnchor() || !g.intact:
		case anchor == nil || g.at.block < anchor.at.block:
			anchor = g
		case g.at.block == anchor.at.block && g.sequence > anchor.sequence:
			anchor = g
		}
	}
	if anchor == nil {
		stray := slices.IndexFunc(all, func(g *groupCommit) bool { return g.at.block > 0 })
		if stray >= 0 {
			return nil, r.damage(place{segment: all[stray].at.segment}, 0)
		}
		if r.used {
			return nil, r.damage(place{segment: 1}, 0)
		}
		return nil, ErrNone
	}
	if anchor.version != version && anchor.version != version2 {
		return nil, fmt.Errorf("%s has version %d of the format, and this program reads up to "+
			"version %d: run the program that wrote it", nameOf(r.store, 1), anchor.version,
			version2)
	}
	return slices.DeleteFunc(all, func(g *groupCommit) bool { return g.log != anchor.log }), nil
}

// choose finds the newest group commit, and from there back all that the acceptor needs. It returns
// the first damage to those.
func (r *Recovery) choose(all []*groupCommit) error {
	intact, confirmed := map[uint64]*groupCommit{}, uint64(0)
	for _, g := range all {
		if r.latest == nil || g.sequence > r.latest.sequence {
			r.latest = g
		}
		if g.intact {
			intact[g.sequence] = g
		}
		confirmed = max(confirmed, g.confirmed)
	}
	newest := newestOf(intact, confirmed)
	if newest == nil {
		r.groupCommits = []groupCommit{*r.latest}
		return r.damage(r.latest.previous, r.latest.previousSequence)
	}
	if r.latest.sequence > newest.sequence {
		r.torn = r.latest
		r.cutIntact = slices.ContainsFunc(all,
			func(g *groupCommit) bool { return g.intact && g.sequence > newest.sequence })
	}
	if err := r.collect(newest, intact, all); err != nil {
		r.groupCommits = []groupCommit{*newest}
		return err
	}
	return r.checkEnd(all)
}

// lastSegment returns the highest number that a segment has had.
func (r *Recovery) lastSegment() uint32 { return max(r.latest.made, uint32(slices.Max(r.made))) }

// misfit returns a DamageError for the first segment that is missing or too short, or else nil.
func (r *Recovery) misfit() error {
	for n := uint32(1); n <= r.lastSegment(); n++ {
		if length, isShort := r.lengths[n]; isShort || !slices.Contains(r.made, int(n)) {
			return r.damage(place{n, length}, 0)
		}
	}
	return nil
}

// newestOf returns the last group commit up to which nothing is torn, or nil if the confirmed end
// of the log is lost. Only group commits above confirmed can be torn.
func newestOf(intact map[uint64]*groupCommit, confirmed uint64) (newest *groupCommit) {
	for _, g := range intact {
		isOlder := newest != nil && g.sequence < newest.sequence
		if g.sequence < confirmed || isOlder {
			continue
		}
		oldest := g
		for oldest != nil && oldest.previousSequence > confirmed {
			oldest = oldest.before(intact)
		}
		if oldest != nil {
			newest = g
		}
	}
	return newest
}

// before returns the group commit that was written before g, or nil if it is not intact.
func (g *groupCommit) before(intact map[uint64]*groupCommit) *groupCommit {
	b := intact[g.previousSequence]
	if b == nil || b.at != g.previous || b.check != g.previousCheck {
		return nil
	}
	return b
}

// end returns the place behind a group commit.
func (h *header) end() place {
	return place{h.at.segment, h.at.block + uint32(h.size()/BlockSize)}
}

// collect follows the acceptor's group commits back from the newest one, as long as they may have a
// vote at or above the low watermark.
func (r *Recovery) collect(newest *groupCommit, intact map[uint64]*groupCommit,
	all []*groupCommit) error {
	g := newest
	r.groupCommits = append(r.groupCommits, *g)
	for g.voted >= newest.first && g.high > newest.state.Low {
		before := intact[g.voted]
		if g.voted == g.previousSequence {
			before = g.before(intact)
		}
		if before == nil {
			k := slices.IndexFunc(all,
				func(o *groupCommit) bool { return o.previousSequence == g.voted })
			if k >= 0 {
				g = all[k] // it says where the lost group commit was
			}
			return r.damage(g.previous, g.previousSequence)
		}
		g = before
		r.groupCommits = append(r.groupCommits, *g)
	}
	slices.Reverse(r.groupCommits)
	return nil
}

func (r *Recovery) damage(at place, sequence uint64) error {
	return damageAt(r.store, at, sequence)
}

func damageAt(s Store, at place, sequence uint64) error {
	name := nameOf(s, int(at.segment))
	return &DamageError{File: name, Segment: int(at.segment), Offset: at.offset(),
		Sequence: sequence, Missing: isMissing(name)}
}

// nameOf names a segment in messages.
func nameOf(s Store, segment int) string {
	if files, ok := s.(pathStore); ok {
		return files.Path(segment)
	}
	return fmt.Sprint("segment ", segment)
}

func (r *Recovery) newest() *groupCommit { return &r.groupCommits[len(r.groupCommits)-1] }

// State returns the state in the newest group commit's header.
func (r *Recovery) State() paxos.LogState { return r.newest().state }

// Shared reports whether the log has version 2, and so may have a learner's records.
func (r *Recovery) Shared() bool { return r.newest().version == version2 }

// Lost returns a DamageError if the acceptor has lost a promise or vote, or else nil. After a loss
// its state is incomplete, and only Reset may continue the log.
func (r *Recovery) Lost() error { return r.lost }

// Replay calls each with the accepted instances at or above State().Low, in the order in which they
// were appended. Data is valid during the call. It ends at the first error.
func (r *Recovery) Replay(each func(*paxos.Record) error) error {
	return r.replay(r.groupCommits, each)
}

// ReplayOwn is like Replay, but skips records that the acceptor logged under an earlier identity.
func (r *Recovery) ReplayOwn(each func(*paxos.Record) error) error {
	first := slices.IndexFunc(r.groupCommits,
		func(g groupCommit) bool { return g.state.Identity == r.State().Identity })
	return r.replay(r.groupCommits[first:], each)
}

func (r *Recovery) replay(groupCommits []groupCommit, each func(*paxos.Record) error) error {
	held := map[paxos.Instance]bool{}
	segment := uint32(0)
	for i := range groupCommits {
		g := &groupCommits[i]
		if g.at.segment != segment {
			segment = g.at.segment
			if err := r.store.Read(int(segment), r.buf); err != nil {
				return err
			}
		}
		rest, ok := g.records(r.buf[g.at.offset():])
		if !ok {
			return &DamageError{File: nameOf(r.store, int(segment)), Segment: int(segment),
				Offset: g.at.offset(), Sequence: g.sequence,
				Unreadable: bytes.Contains(r.buf[g.at.offset():][:g.size()], unreadable)}
		}
		for len(rest) > 0 {
			var record paxos.Record
			rest, _ = nextRecord(rest, &record)
			if !record.Kind.IsVote() || record.Instance < r.State().Low {
				continue
			}
			// The record refers to a value that was compacted away. Its rewritten copy follows.
			if record.Kind == outbox.RecordAgain && !held[record.Instance] {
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

// Torn describes a bad group commit that was cut from the end of the log, or returns "". See Doubt.
func (r *Recovery) Torn() string {
	if r.torn == nil {
		return ""
	}
	return fmt.Sprintf("%s: the last group commit was not written whole, %d bytes at offset %d",
		nameOf(r.store, int(r.torn.at.segment)), r.torn.size(), r.torn.at.offset())
}

// lastRecords returns the sequence of the last group commit with a record of the acceptor. Other
// group commits do not count: each start may add some. If version 1 needs no such group commit, it
// returns an upper bound: the sequence just before the needed ones.
func (r *Recovery) lastRecords() uint64 {
	for _, g := range slices.Backward(r.groupCommits) {
		if g.acceptor {
			return g.sequence
		}
	}
	return r.groupCommits[0].voted
}
