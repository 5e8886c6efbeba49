package check

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/zeebo/xxh3"

	"wirepaxos/paxos"
)

// Holdings is what a replica would find intact on its disk at a start. This file reads it as
// wal/FORMAT.md describes it, and shares no code with package wal.
type Holdings struct {
	Checkpoint paxos.Instance // the checkpoint has everything below; 0: none, or damaged
	State      paxos.Instance // checkpoint and logs have everything below
	Groups     []Group        // of the node's log, the oldest first

	votes  map[paxos.Instance][]byte // the acceptor's batches that are not trimmed
	copies map[paxos.Instance]bool   // the log has the batch, and says that it is chosen

	hidesEnd bool // blocks behind the newest group commit cannot be read
}

var le = binary.LittleEndian

// ReadHoldings reads the files of one node, which are given by name.
func ReadHoldings(files map[string][]byte) *Holdings {
	h := &Holdings{votes: map[paxos.Instance][]byte{}, copies: map[paxos.Instance]bool{}}
	var journal, log []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		switch kind := strings.TrimRight(name, "0123456789"); {
		case strings.HasSuffix(kind, ".checkpoint"):
			h.Checkpoint = checkpointAt(files[name])
		case strings.HasSuffix(kind, ".learner.log-"):
			journal = append(journal, name)
		case strings.HasSuffix(kind, ".log-"):
			log = append(log, name)
		}
	}
	h.State, h.Groups = h.Checkpoint, readGroupCommits(files, log)
	h.hidesEnd = len(h.Groups) > 0 && h.newest().hidesNext(files)
	eachRecord(readGroupCommits(files, journal), func(r record, needed bool) {
		if needed && r.instance == h.State {
			h.State++
		}
	})
	h.readLog()
	return h
}

func (h *Holdings) readLog() {
	deliver := func(i paxos.Instance) {
		h.copies[i] = true
		if i == h.State {
			h.State++
		}
	}
	last := map[paxos.Instance][]byte{} // also the trimmed votes
	eachRecord(h.Groups, func(r record, needed bool) {
		switch i, data := r.instance, r.data; r.kind {
		case recordAccept:
			if i >= h.State {
				last[i] = data
			}
			if needed {
				h.votes[i] = data
			}
		case recordChosen:
			deliver(i)
		case recordCommit:
			for ; len(data) > 0; i, data = i+1, data[8:] {
				if batch, ok := last[i]; ok && isCommitted(batch, le.Uint64(data)) {
					deliver(i)
				}
			}
		}
	})
}

// isCommitted reports whether a digest of a commit record names a batch, as FORMAT.md defines it.
func isCommitted(batch []byte, digest uint64) bool {
	const stampSize = 20
	if digest == xxhash.Sum64(batch) || digest == xxh3.Hash(batch) {
		return true
	}
	stamp, rest := batch[:min(stampSize, len(batch))], batch[min(stampSize, len(batch)):]
	return digest == bits.RotateLeft64(xxh3.Hash(stamp), 29)^xxh3.Hash(rest)
}

// checkpointAt returns the instance of a checkpoint, or 0 if a chunk is damaged or missing.
func checkpointAt(file []byte) paxos.Instance {
	if hasParity(file) {
		return repairedAt(file)
	}
	for b := file; len(b) >= 8; {
		n := le.Uint32(b)
		if int(n) > len(b)-8 || crc32.Update(n, castagnoli, b[8:8+n]) != le.Uint32(b[4:]) {
			return 0
		}
		if n == 0 {
			break
		}
		b = b[8+n:]
		if string(b) == "\x00\x00\x00\x00\x00\x00\x00\x00" { // the empty chunk
			return paxos.Instance(le.Uint64(file[16:]))
		}
	}
	return 0
}

const (
	logBlock     = 4096
	logHeader    = 296 // version 2 has 40 bytes more
	recordHeader = 32

	recordAccept, recordCommit, recordChosen = 2, 6, 7
)

// Group is an intact group commit.
type Group struct {
	File   string
	Offset int
	Blocks []byte
}

func (g Group) sequence() uint64    { return le.Uint64(g.Blocks[40:]) }
func (g Group) first() uint64       { return le.Uint64(g.Blocks[48:]) }
func (g Group) low() paxos.Instance { return paxos.Instance(le.Uint64(g.Blocks[72:])) }

// IsShared reports whether the group commit has version 2.
func (g Group) IsShared() bool { return le.Uint32(g.Blocks[100:]) == 2 }

type record struct {
	kind     byte
	instance paxos.Instance
	ballot   paxos.Ballot
	data     []byte
}

func (g Group) records(yield func(record) bool) {
	for r := g.Blocks[headerBytes(g.Blocks):][:le.Uint32(g.Blocks[96:])]; len(r) > 0; {
		length := le.Uint32(r[4:])
		if !yield(record{r[0], paxos.Instance(le.Uint64(r[8:])), paxos.Ballot(le.Uint64(r[16:])),
			r[recordHeader:][:length]}) {
			return
		}
		r = r[recordHeader+(length+7)&^7:]
	}
}

// readGroupCommits returns the group commits in some segments, the oldest first. It leaves out the
// remains of a segment's earlier use.
func readGroupCommits(files map[string][]byte, names []string) (groupCommits []Group) {
	var segments [][]Group
	for _, name := range names {
		var list []Group
		number, _ := strconv.Atoi(name[strings.LastIndexByte(name, '-')+1:])
		for at, data := 0, files[name]; at < len(data); at += logBlock {
			if b := groupCommitAt(data[at:], number, at/logBlock); b != nil {
				list = appendNewer(list, Group{name, at, b})
			}
		}
		if list != nil {
			segments = append(segments, list)
		}
	}
	slices.SortFunc(segments, func(a, b []Group) int {
		return cmp.Compare(a[len(a)-1].sequence(), b[len(b)-1].sequence())
	})
	for _, g := range slices.Concat(segments...) {
		groupCommits = appendNewer(groupCommits, g)
	}
	return cutTorn(groupCommits)
}

// cutTorn ends a log before a missing group commit that no header confirms. Its write may have been
// torn.
func cutTorn(groupCommits []Group) []Group {
	confirmed := uint64(0)
	for _, g := range groupCommits {
		if g.IsShared() {
			confirmed = max(confirmed, le.Uint64(g.Blocks[logHeader+8:]))
		}
	}
	for k, g := range groupCommits {
		previous := le.Uint64(g.Blocks[logHeader:])
		if k > 0 && g.IsShared() && previous > confirmed &&
			previous != groupCommits[k-1].sequence() {
			return groupCommits[:k]
		}
	}
	return groupCommits
}

func appendNewer(list []Group, g Group) []Group {
	if len(list) > 0 && g.sequence() <= list[len(list)-1].sequence() {
		return list
	}
	return append(list, g)
}

// eachRecord visits the records of a log. needed says that the newest group commit neither trims
// nor supersedes the record.
func eachRecord(groupCommits []Group, visit func(r record, needed bool)) {
	for _, g := range groupCommits {
		newest := groupCommits[len(groupCommits)-1]
		for r := range g.records {
			visit(r, g.sequence() >= newest.first() && r.instance >= newest.low())
		}
	}
}

func headerBytes(g []byte) uint32 { return logHeader + 40*(le.Uint32(g[100:])-1) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// groupCommitAt returns the blocks of the group commit with which b begins. It returns nil if there
// is none, or if the group commit is damaged or was meant for another place.
func groupCommitAt(b []byte, segment, block int) []byte {
	if string(b[:4]) != "WPLG" ||
		crc32.Update(le.Uint32(b), castagnoli, b[8:logHeader]) != le.Uint32(b[4:]) ||
		int(le.Uint32(b[80:])) != segment || int(le.Uint32(b[84:])) != block {
		return nil
	}
	g := b[:min(len(b), int(headerBytes(b)+le.Uint32(b[96:])+logBlock-1)&^(logBlock-1))]
	if crc32.Checksum(g[logHeader:], castagnoli) != le.Uint32(b[8:]) {
		return nil
	}
	return g
}
