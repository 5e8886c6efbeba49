package wal

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// This file is the learner's side of a shared log. history.go reads it back.

// commitBytes is how many bytes of the learner's records are written without a pause.
const commitBytes = 256 << 10

// DeliveryRoom is Room for AppendDelivered. It leaves half of paxos.LogReserve to the acceptor. ok
// is false while the disk is full or has failed: the learner must append nothing then.
func (l *Log) DeliveryRoom() (n int, ok bool) {
	return max(0, l.Room()-paxos.LogReserve(l.cfg.Largest)/2), !l.usage.refuses.Load()
}

// AppendDelivered appends the instances that a learner has delivered to a log that is Shared.
// voted reports whether the acceptor holds the same batch in that instance. The log has it then,
// and gets only its digest. The caller must have checked DeliveryRoom for the whole records.
//
// Nobody waits for these records, so they wait a little for a vote that shares their group commit.
func (l *Log) AppendDelivered(records []paxos.Record, voted func(*paxos.Record) bool) {
	if len(records) == 0 {
		return
	}
	below := uint64(records[len(records)-1].Instance) + 1
	for len(records) > 0 {
		n := 0
		for n < min(len(records), l.cfg.Largest/digestSize) && len(records[n].Data) > digestSize &&
			records[n].Instance == records[0].Instance+paxos.Instance(n) && voted(&records[n]) {
			n++
		}
		if n == 0 {
			l.putRecord(kindChosen, &records[0])
			records = records[1:]
			continue
		}
		at := l.putHeader(kindCommit, &records[0], n*digestSize)
		for k := range n {
			l.put(at+uint64(k*digestSize), outbox.DigestOf(&records[k]))
		}
		records = records[n:]
	}
	l.input.committed.Store(max(l.input.committed.Load(), below))
	l.input.appended.Store(l.head)
	if l.head-l.taken() >= uint64(min(commitBytes, len(l.ring)/4)) {
		l.input.urgent.Store(l.head) // they are worth a write of their own
	}
}

// NoteSaved tells the log that the learner has everything below an instance on disk. Headers record
// that, so that a start notices what is lost.
func (l *Log) NoteSaved(below paxos.Instance) { l.input.saved.Store(uint64(below)) }

// NoteCheckpoint tells the log that a durable checkpoint has everything below an instance.
func (l *Log) NoteCheckpoint(below paxos.Instance) { l.input.covered.Store(uint64(below)) }

// Growth returns the bytes of all group commits since the log was opened.
func (l *Log) Growth() int64 { return l.progress.total.Load() }
