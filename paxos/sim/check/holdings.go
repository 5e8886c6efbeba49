package check

import (
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
)

// holdings is what a replica would find on its disk at a start. This file reads it as
// wal/FORMAT.md describes it, and shares no code with package wal.
type holdings struct {
	state paxos.Instance            // checkpoint and logs have everything below
	votes map[paxos.Instance][]byte // the acceptor's batches that are not trimmed
}

var le = binary.LittleEndian

func readHoldings(files map[string][]byte) (h holdings) {
	var journal, log [][]byte
	for name, data := range files {
		switch kind := strings.TrimRight(name, "0123456789"); {
		case strings.HasSuffix(kind, ".checkpoint"):
			h.state = paxos.Instance(le.Uint64(data[16:]))
		case strings.HasSuffix(kind, ".learner.log-"):
			journal = append(journal, data)
		case strings.HasSuffix(kind, ".log-"):
			log = append(log, data)
		}
	}
	deliver := func(i paxos.Instance) {
		if i == h.state {
			h.state++
		}
	}
	eachRecord(journal, func(_ byte, i paxos.Instance, _ []byte, needed bool) {
		if needed {
			deliver(i)
		}
	})
	h.votes = map[paxos.Instance][]byte{}
	last := map[paxos.Instance][]byte{} // also the trimmed votes
	eachRecord(log, func(kind byte, i paxos.Instance, data []byte, needed bool) {
		switch kind {
		case recordAccept:
			if i >= h.state {
				last[i] = data
			}
			if needed {
				h.votes[i] = data
			}
		case recordChosen:
			deliver(i)
		case recordCommit:
			for ; len(data) > 0; i, data = i+1, data[8:] {
				if batch, ok := last[i]; ok && xxhash.Sum64(batch) == le.Uint64(data) {
					deliver(i)
				}
			}
		}
	})
	return h
}

const (
	logBlock     = 4096
	groupHeader  = 296 // version 2 has 40 bytes more
	recordHeader = 32

	recordAccept, recordCommit, recordChosen = 2, 6, 7
)

// eachRecord visits the records of a log's intact groups, the oldest first. needed says that the
// newest group neither trims nor supersedes the record.
func eachRecord(segments [][]byte,
	visit func(kind byte, i paxos.Instance, data []byte, needed bool)) {
	groups, newest := map[uint64][]byte{}, uint64(0)
	for _, segment := range segments {
		for at := 0; at < len(segment); at += logBlock {
			if g := groupAt(segment[at:]); g != nil && int(le.Uint32(g[84:])) == at/logBlock {
				sequence := le.Uint64(g[40:])
				groups[sequence], newest = g, max(newest, sequence)
			}
		}
	}
	for _, sequence := range slices.Sorted(maps.Keys(groups)) {
		g, last := groups[sequence], groups[newest]
		first, low := le.Uint64(last[48:]), le.Uint64(last[72:])
		for r := g[headerBytes(g):][:le.Uint32(g[96:])]; len(r) > 0; {
			length, instance := le.Uint32(r[4:]), le.Uint64(r[8:])
			visit(r[0], paxos.Instance(instance), r[recordHeader:][:length],
				sequence >= first && instance >= low)
			r = r[recordHeader+(length+7)&^7:]
		}
	}
}

func headerBytes(g []byte) uint32 { return groupHeader + 40*(le.Uint32(g[100:])-1) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// groupAt returns the blocks of the group commit with which b begins, or nil if it is torn or there
// is none.
func groupAt(b []byte) []byte {
	if string(b[:4]) != "WPLG" ||
		crc32.Update(le.Uint32(b), castagnoli, b[8:groupHeader]) != le.Uint32(b[4:]) {
		return nil
	}
	g := b[:min(len(b), int(headerBytes(b)+le.Uint32(b[96:])+logBlock-1)&^(logBlock-1))]
	if crc32.Checksum(g[groupHeader:], castagnoli) != le.Uint32(b[8:]) {
		return nil
	}
	return g
}
