package storage

import (
	"math"

	"wirepaxos/paxos"
)

// This file renews an acceptor's lease on its disk (PROTOCOL.md, "The disk lease"). Every write of
// the log does that. While there are reads but no writes, the log is asked for probes.

const (
	// probeIntervalNs leaves a probe half of the lease, so that no read waits for it.
	probeIntervalNs = paxos.DiskLease / 2

	// probeForNs is how long the probes go on after the last read.
	probeForNs = 10e9
)

// leaseState is the loop's state of the lease.
type leaseState struct {
	wroteAt  paxos.Time // as the acceptor was told
	probedAt paxos.Time // when the last probe was asked for
	place    uint64     // see TakeOver; 0: the log has it
}

// TakeOver tells the log where it is open: place identifies the boot of the machine and the mounted
// directory. If the last run was elsewhere, its process may still hold a lease, and the acceptor
// waits for that (A2). An acceptor without a join epoch has no such predecessor. Call TakeOver
// before NodeLog.Started.
func (d *AcceptorLog) TakeOver(now paxos.Time, a *paxos.Acceptor, place uint64) {
	last := d.NodeLog.found
	if last == nil || a.Seat() == 0 || last.Place() == place {
		d.WAL.NotePlace(place)
		return
	}
	a.AwaitPredecessor(now)
	d.lease.place = place
}

// tellWrite tells the acceptor of the log's latest write.
func (d *AcceptorLog) tellWrite(a *paxos.Acceptor) {
	if d.WAL.CanProbe() {
		d.lease.wroteAt = d.WAL.WroteAt()
		a.NoteWrite(d.lease.wroteAt)
	}
}

// CanAnswer reports whether a write has ended for which a read may wait.
func (d *AcceptorLog) CanAnswer(a *paxos.Acceptor) bool {
	return a.ReadsWait() && d.WAL.WroteAt() != d.lease.wroteAt
}

// TendLease asks for a probe if one is due, and returns when to call it again. Call it after each
// step.
func (d *AcceptorLog) TendLease(now paxos.Time, a *paxos.Acceptor) (due paxos.Time) {
	l := &d.lease
	due = math.MaxInt64
	if l.place != 0 && now < a.VotesFrom() { // a restart until then has to wait too
		due = a.VotesFrom()
	} else if l.place != 0 {
		d.WAL.NotePlace(l.place)
		l.place, d.dirty = 0, true
	}
	if a.LastRead() == 0 || now-a.LastRead() >= probeForNs {
		return due
	}
	if now >= max(l.wroteAt, l.probedAt)+probeIntervalNs {
		d.WAL.Probe()
		l.probedAt, d.dirty = now, true
	}
	return min(due, max(l.wroteAt, l.probedAt)+probeIntervalNs)
}
