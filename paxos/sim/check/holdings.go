package check

import (
	"encoding/binary"
	"hash/crc32"
	"strings"

	"wirepaxos/paxos"
)

// holdings is what a replica would find on its disk at a start. This file reads it as
// wal/FORMAT.md describes it, and shares no code with package wal.
type holdings struct {
	state paxos.Instance            // checkpoint and journal have everything below
	votes map[paxos.Instance][]byte // the batches in the acceptor's log
}

func readHoldings(files map[string][]byte) (h holdings) {
	var journal, log [][]byte
	for name, data := range files {
		switch kind := strings.TrimRight(name, "0123456789"); {
		case strings.HasSuffix(kind, ".checkpoint"):
			h.state = paxos.Instance(binary.LittleEndian.Uint64(data[16:]))
		case strings.HasSuffix(kind, ".learner.log-"):
			journal = append(journal, data)
		case strings.HasSuffix(kind, ".log-"):
			log = append(log, data)
		}
	}
	eachAccept(journal, func(i paxos.Instance, _ []byte) {
		if i == h.state {
			h.state++
		}
	})
	h.votes = map[paxos.Instance][]byte{}
	eachAccept(log, func(i paxos.Instance, batch []byte) { h.votes[i] = batch })
	return h
}

const (
	logBlock     = 4096
	groupHeader  = 296
	recordHeader = 32
	recordAccept = 2
)

// eachAccept visits the accept records of a log that are not trimmed, the oldest first.
func eachAccept(segments [][]byte, visit func(i paxos.Instance, batch []byte)) {
	le := binary.LittleEndian
	groups, newest := map[uint64][]byte{}, uint64(0)
	for _, rest := range segments {
		for g := groupAt(rest); g != nil; g = groupAt(rest) {
			sequence := le.Uint64(g[40:])
			groups[sequence], newest, rest = g, max(newest, sequence), rest[len(g):]
		}
	}
	if newest == 0 {
		return
	}
	first, low := le.Uint64(groups[newest][48:]), le.Uint64(groups[newest][72:])
	for sequence := first; groups[sequence] != nil; sequence++ {
		g := groups[sequence]
		for r := g[groupHeader:][:le.Uint32(g[96:])]; len(r) > 0; {
			length, instance := le.Uint32(r[4:]), le.Uint64(r[8:])
			if r[0] == recordAccept && instance >= low {
				visit(paxos.Instance(instance), r[recordHeader:][:length])
			}
			r = r[recordHeader+(length+7)&^7:]
		}
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// groupAt returns the blocks of the group commit with which b begins, or nil if it is torn or there
// is none.
func groupAt(b []byte) []byte {
	le := binary.LittleEndian
	if len(b) == 0 || string(b[:4]) != "WPLG" ||
		crc32.Update(le.Uint32(b), castagnoli, b[8:groupHeader]) != le.Uint32(b[4:]) {
		return nil
	}
	g := b[:(groupHeader+le.Uint32(b[96:])+logBlock-1)&^(logBlock-1)]
	if crc32.Checksum(g[groupHeader:], castagnoli) != le.Uint32(b[8:]) {
		return nil
	}
	return g
}
