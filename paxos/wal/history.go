package wal

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// History is the part of a shared log that may have the delivered instances from some instance on.
type History struct {
	store    Store
	log      uint64 // its random id
	newest   uint64 // later group commits were cut
	size     int    // of a segment
	from     paxos.Instance
	segments []segment // oldest first

	unusable map[place]bool // that of the Recovery; nil: the log is being written
}

// History returns the delivered instances at or above from.
func (r *Recovery) History(from paxos.Instance) *History {
	return &History{r.store, r.latest.log, r.newest().sequence, r.cfg.Segment, from,
		slices.DeleteFunc(slices.Clone(r.found), func(s segment) bool { return s.until <= from }),
		r.unusable}
}

// Saved returns the instance below which the learner once had everything on disk.
func (r *Recovery) Saved() paxos.Instance { return r.newest().saved }

// Hole returns a DamageError for the first damaged place that may have had instance i, or else nil.
func (r *Recovery) Hole(i paxos.Instance) error {
	k := slices.IndexFunc(r.found, func(s segment) bool { return s.hole != 0 && s.until > i })
	if k < 0 { // a segment without any group commit is damaged all over, or was renewed
		k = slices.IndexFunc(r.found, func(s segment) bool { return s.hole != 0 && s.last == 0 })
	}
	if k < 0 {
		return r.misfit()
	}
	return cmp.Or(r.Unreadable(), r.damage(place{r.found[k].number, r.found[k].hole - 1}, 0))
}

// History returns the delivered instances at or above from that are on disk now, or nil if the log
// does not reach that far. Replay may run while the log is written.
func (l *Log) History(s Store, from paxos.Instance) *History {
	committed := paxos.Instance(l.input.committed.Load())
	if from >= committed {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &History{store: s, log: l.id, newest: math.MaxUint64, size: l.cfg.Segment, from: from}
	reaches := false
	for _, one := range slices.Concat(l.free, l.kept, l.live) {
		if one.commit(committed); one.until > from {
			h.segments, reaches = append(h.segments, one), reaches || one.from <= from
		}
	}
	if !reaches {
		return nil
	}
	slices.SortFunc(h.segments, byAge)
	return h
}

// Bytes returns how much of the log Replay has to go through.
func (h *History) Bytes() (n int64) {
	for _, s := range h.segments {
		n += int64(s.blocks) * BlockSize
	}
	return n
}

// Replay calls each with the instances in the order of their delivery, as records of kind
// RecordAccept. Data is valid during the call. It ends at the first error.
//
// It leaves out what is damaged or overwritten, and repeats what a learner delivered again after a
// loss. So the caller must skip the records that are not next.
func (h *History) Replay(each func(*paxos.Record) error) error {
	if len(h.segments) == 0 {
		return nil
	}
	p := replayer{History: h, each: each, votes: map[paxos.Instance]heldVote{}}
	buf := alignedBytes(h.size)
	for _, s := range h.segments {
		if err := h.store.Read(int(s.number), buf); err != nil {
			return err
		}
		if err := h.newlyUnreadable(buf, s.number); err != nil {
			return err
		}
		if err := p.segment(buf, s.number); err != nil {
			return err
		}
	}
	return nil
}

// newlyUnreadable returns an error for a block of a segment that the recovery could still read.
// Leaving it out would make a hole that nobody knows of, and so nobody would read it again.
func (h *History) newlyUnreadable(b []byte, number uint32) error {
	if h.unusable == nil {
		return nil
	}
	for block := range uint32(len(b) / BlockSize) {
		at := place{number, block}
		if bytes.HasPrefix(b[at.offset():], unreadable) && !h.unusable[at] {
			return &DamageError{File: nameOf(h.store, int(number)), Segment: int(number),
				Offset: at.offset(), Unreadable: true}
		}
	}
	return nil
}

// replayer joins commit records with the votes that they refer to.
type replayer struct {
	*History
	each  func(*paxos.Record) error
	votes map[paxos.Instance]heldVote // the last of each instance
}

type heldVote struct {
	batch  []byte
	copied bool // else batch is a view of the segment
}

// segment replays the intact group commits of a segment.
func (p *replayer) segment(b []byte, number uint32) error {
	var last header
	for at := 0; at < len(b); at += BlockSize {
		h, ok := readHeader(b[at:], place{number, uint32(at / BlockSize)})
		if !ok || h.log != p.log || h.sequence <= last.sequence || h.sequence > p.newest {
			continue
		}
		if rest, ok := h.records(b[at:]); ok {
			if err := p.groupCommit(rest); err != nil {
				return err
			}
			last, at = h, at+h.size()-BlockSize
		}
	}
	// A later commit record refers only to a vote that the acceptor still holds, or one that the
	// learner has not saved yet.
	for i, v := range p.votes {
		if i < min(last.state.Low, last.saved) {
			delete(p.votes, i)
		} else if !v.copied {
			p.votes[i] = heldVote{bytes.Clone(v.batch), true}
		}
	}
	return nil
}

func (p *replayer) groupCommit(rest []byte) (err error) {
	for ok := true; ok && err == nil && len(rest) > 0; {
		var r paxos.Record
		rest, ok = nextRecord(rest, &r)
		switch {
		case !ok:
		case r.Kind == kindCommit:
			err = p.commit(r.Instance, r.Data)
		case r.Instance < p.from:
		case r.Kind == kindChosen:
			r.Kind = outbox.RecordAccept
			err = p.each(&r)
		case r.Kind == outbox.RecordAccept:
			p.votes[r.Instance] = heldVote{batch: r.Data}
		}
	}
	return err
}

// commit hands out the votes that match a commit record. A hole may hide the vote that was meant,
// and leave an earlier one for another batch.
func (p *replayer) commit(i paxos.Instance, digests []byte) error {
	for ; len(digests) > 0; i, digests = i+1, digests[digestSize:] {
		v, ok := p.votes[i]
		if !ok || !wire.IsCommitted(v.batch, le.Uint64(digests)) {
			continue
		}
		err := p.each(&paxos.Record{Kind: outbox.RecordAccept, Instance: i, Data: v.batch})
		if err != nil {
			return err
		}
	}
	return nil
}
