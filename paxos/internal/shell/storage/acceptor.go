package storage

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// AcceptorLog is an acceptor's side of the node's log, with the promises and votes that wait for
// its group commit.
type AcceptorLog struct {
	*Log
	NodeLog   *NodeLog
	Doubt     error // why the acceptor doubts the end of its log; nil: it does not
	Loss      *Loss
	Held      *Held
	rewriting bool   // a compaction is in progress
	position  uint64 // behind the acceptor's last record
	lease     leaseState

	// A write that takes between these two times is slow. After that the disk counts as hung.
	SlowAfter, HungAfter paxos.Time
}

// BeforeStep tells the acceptor how much it may append, and of the latest write.
func (d *AcceptorLog) BeforeStep(a *paxos.Acceptor, out *paxos.Outbox) {
	out.Room = d.WAL.Room()
	d.tellWrite(a)
	if d.rewriting {
		a.LimitRewrite(d.WAL.RewriteRoom())
	}
}

// AfterStep appends the records of a step, and holds out.After until they are synced. It reports
// false if nothing waits for the disk: the caller then sends out.After at once.
func (d *AcceptorLog) AfterStep(a *paxos.Acceptor, out *paxos.Outbox) (held bool) {
	if a.IsBehind() && d.Doubt != wal.ErrRolledBack { // W6
		d.WAL.MarkRolledBack()
		d.Doubt, d.dirty = wal.ErrRolledBack, true
	}
	d.append(out.Log, a.Low())
	if len(out.Log) > 0 {
		d.position = d.WAL.Appended()
	}
	if d.Doubt != nil && !a.Doubts() && !a.IsBehind() {
		d.WAL.EndDoubt()
		d.Doubt, d.dirty = nil, true
	}
	switch {
	case d.rewriting && !a.Rewriting():
		d.rewriting = false
		d.WAL.RewriteEnded()
	case !d.rewriting && d.WAL.WantsRewrite():
		d.Rewrite(a)
	}
	if d.Held.Len() == 0 && d.WAL.Written() >= d.position {
		d.stamp(out.After)
		return false
	}
	d.Held.Hold(out.After, d.position)
	return true
}

// Excuse tells a proposer at once that its promise, or the answer to its heartbeat, waits for a
// slow write. Another ballot would need the same disks, so they are no reason for an election. Call
// it before AfterStep.
func (d *AcceptorLog) Excuse(now paxos.Time, out *paxos.Outbox) {
	if waited := d.stalledFor(now); waited < d.SlowAfter || waited >= d.HungAfter {
		return
	}
	var promised paxos.Ballot
	for i := range out.After {
		switch held := &out.After[i]; held.Kind {
		case wire.KindHeard:
			m := out.Send(wire.KindRefused, held.To) // with ReasonNone
			m.Ballot = held.Ballot
			wire.SetAcceptorIdentity(m, wire.AcceptorIdentity(held))
		case wire.KindPromise:
			if held.Ballot != promised { // once for all pages
				promised = held.Ballot
				out.Send(wire.KindRefused, held.To).Ballot = promised
			}
		}
	}
}

// CanRelease reports whether Release would return a message. d may be nil.
func (d *AcceptorLog) CanRelease() bool {
	return d != nil && d.Held.Len() > 0 && d.Held.Position() <= d.WAL.Written()
}

// Release returns the held messages whose records are synced.
func (d *AcceptorLog) Release() []paxos.Message {
	list := d.Held.Take(d.WAL.Written())
	d.stamp(list)
	reportCandidate(list)
	return list
}

// stamp sets the acknowledged WAL position in outgoing promises and votes: see
// paxos.Acceptor.Recall. Their join epoch is synced too, since it was logged before they were made.
func (d *AcceptorLog) stamp(list []paxos.Message) {
	newest := d.WAL.Newest()
	for i := range list {
		wire.SetWALPosition(&list[i], newest)
	}
}
