package wal

import (
	"bytes"
	"cmp"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// This file reads segments that no start can use, for disaster recovery. They may be of several
// logs, and of several ages. Only the checks of each group commit are trusted, not their chain.

// Remnant is a file that is or was a segment.
type Remnant struct {
	Segment int                  // its number in its log
	Read    func(b []byte) error // fills b, with zeros for what the file lacks
}

// Remains are the intact group commits of one log. Any of them may be missing.
type Remains struct {
	Files     []int          // indexes of the remnants that have group commits of it, oldest first
	Delivered paxos.Instance // its group commits show that a learner had delivered everything below

	all      []Remnant
	size     int
	log      uint64
	among    uint64
	low      paxos.Instance
	newest   map[int]uint64 // the highest sequence in each file
	anchored bool           // a group commit that no value can imitate has its id
}

// Glean sorts the group commits of a node in some files by their log. Votes and low watermarks
// count only if they were logged among these acceptors. useless lists the files with data but no
// such group commit.
func Glean(all []Remnant, c Config, among uint64) (logs []*Remains, useless []int, err error) {
	b := make([]byte, c.Segment)
	for k, file := range all {
		if err := file.Read(b); err != nil {
			return nil, nil, err
		}
		if bytes.Count(b, []byte{0}) < len(b) {
			useless = append(useless, k)
		}
		eachHeader(b, file.Segment, func(h *header, blocks []byte) {
			if h.identity != c.Identity || h.version > version2 {
				return
			}
			i := slices.IndexFunc(logs, func(r *Remains) bool { return r.log == h.log })
			if i < 0 {
				i, logs = len(logs), append(logs, &Remains{all: all, size: c.Segment, log: h.log,
					among: among, newest: map[int]uint64{}})
			}
			logs[i].note(k, h, blocks)
		})
	}
	logs = slices.DeleteFunc(logs, func(r *Remains) bool { return !r.anchored })
	for _, r := range logs {
		slices.SortStableFunc(r.Files,
			func(x, y int) int { return cmp.Compare(r.newest[x], r.newest[y]) })
		useless = slices.DeleteFunc(useless, func(k int) bool { return r.newest[k] != 0 })
	}
	return logs, useless, nil
}

// eachHeader calls each with the valid headers in a segment, and the bytes from there on.
func eachHeader(b []byte, segment int, each func(h *header, blocks []byte)) {
	for at := 0; at+BlockSize <= len(b); at += BlockSize {
		if h, ok := readHeader(b[at:], place{uint32(segment), uint32(at / BlockSize)}); ok {
			each(&h, b[at:])
		}
	}
}

// note adds a group commit in a file. Its header counts even if its records are damaged.
func (r *Remains) note(file int, h *header, blocks []byte) {
	if r.newest[file] == 0 {
		r.Files = append(r.Files, file)
	}
	r.newest[file] = max(r.newest[file], h.sequence)
	r.anchored = r.anchored || h.isAnchor()
	if h.state.Among == r.among {
		r.low = max(r.low, h.state.Low)
	}
	r.Delivered = max(r.Delivered, r.low, h.saved)
	if c, intact := check(h, blocks); intact {
		r.Delivered = max(r.Delivered, c.until)
	}
}

// each calls use with each file, oldest first.
func (r *Remains) each(use func(b []byte, segment int) error) error {
	b := make([]byte, r.size)
	for _, k := range r.Files {
		if err := r.all[k].Read(b); err != nil {
			return err
		}
		if err := use(b, r.all[k].Segment); err != nil {
			return err
		}
	}
	return nil
}

// Replay is History.Replay for these group commits.
func (r *Remains) Replay(each func(*paxos.Record) error) error {
	p := replayer{History: &History{log: r.log, newest: ^uint64(0)}, each: each,
		votes: map[paxos.Instance]heldVote{}}
	return r.each(func(b []byte, segment int) error { return p.segment(b, uint32(segment)) })
}

// Accepts calls each with the records of kind RecordAccept at or above the low watermark, in no
// particular order. It skips RecordAgain: the accept that such a record means may be missing.
func (r *Remains) Accepts(each func(*paxos.Record) error) error {
	return r.each(func(b []byte, segment int) (err error) {
		eachHeader(b, segment, func(h *header, blocks []byte) {
			if h.log != r.log || h.state.Among != r.among {
				return
			}
			for rest, ok := h.records(blocks); ok && err == nil && len(rest) > 0; {
				var record paxos.Record
				rest, ok = nextRecord(rest, &record)
				if ok && record.Kind == outbox.RecordAccept && record.Instance >= r.low {
					err = each(&record)
				}
			}
		})
		return err
	})
}
