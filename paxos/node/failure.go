package node

import (
	"fmt"
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// This file has what a node does about a disk that fails or fills up. It never stays up and
// useless: it retries, or it ends so that it is restarted.

// Err says why the node must end and be started again, or returns nil. Only a start finds out what
// a failed write has left of a log, or uses files that could not be read before. Err is safe for
// concurrent use.
func (n *Node) Err() error {
	for _, l := range n.disk.logs {
		if failed := l.WAL.Health(0).Failed; failed != "" {
			return fmt.Errorf("%s; the write may be incomplete, so the process ends: restart it, "+
				"and it goes on once the disk works", failed)
		}
	}
	for _, nodeLog := range n.disk.logs {
		if err := nodeLog.Unread.Err(); err != nil {
			return err
		}
	}
	return n.resumption.err()
}

// shrinkFor wraps Config.WriteState: before work is retried that has found the disk full, the logs
// give their free segments back.
func (n *Node) shrinkFor(start func(*wal.Work)) func(*wal.Work) {
	return func(w *wal.Work) {
		for i := 0; i < len(n.disk.logs) && w.LacksSpace(); i++ {
			n.disk.logs[i].Shrink()
		}
		start(w)
	}
}

// planReread schedules the next reread, if the start has left anything unread.
func (n *Node) planReread() {
	n.disk.rereadAt = math.MaxInt64
	if slices.ContainsFunc(n.disk.logs, func(h *storage.NodeLog) bool { return h.Unread != nil }) {
		n.disk.rereadAt = n.now + paxos.Time(n.file.Timing.Lease)/2
	}
}

// reread tries the files again that the start could not read, unless peers are healing the node.
func (n *Node) reread() {
	needed := false
	for _, nodeLog := range n.disk.logs {
		if nodeLog.Unread == nil {
			continue
		}
		waits := nodeLog.WAL.Paused()
		needed = needed || waits
		for _, l := range n.roles.learners {
			if l.state == nodeLog.Dir && l.journal.Loss.Pending() {
				needed = true
				fetches := l.transfer.Taken() > l.taken
				l.taken = l.transfer.Taken()
				isHealed := fetches || l.Counters.Transfers > 0 || l.Fresh(n.now)
				waits = waits || !isHealed
			}
		}
		if waits {
			nodeLog.Unread.Retry(n.now, n.disk.startWrite)
		}
	}
	n.planReread()
	if !needed {
		n.disk.rereadAt = math.MaxInt64
	}
}

func (n *Node) trust() []paxos.NodeID {
	ids := []paxos.NodeID{}
	for _, r := range n.roles.acceptors {
		if r.Doubts() {
			r.Trust()
			ids, r.due = append(ids, r.node), 0
		}
	}
	return ids
}

// diskFault is what is wrong with the disk of a log.
type diskFault uint8

const (
	diskWorks  diskFault = iota
	diskFull             // the next segment cannot be created
	diskHangs            // a write has been pending for more than a second
	diskFailed           // a write has failed: the log writes nothing any more
)

func diskFaultOf(s *wal.Stats) diskFault {
	switch {
	case s.Failed != "":
		return diskFailed
	case s.HangNs > 0:
		return diskHangs
	case s.Full != "":
		return diskFull
	}
	return diskWorks
}

// reportedDisk returns the fault that Process.reportDisks has seen last. It takes no lock.
func (s *localRole) reportedDisk() diskFault { return diskFault(s.reported.Load()) }

// sharesLog reports whether a role is a learner whose log an acceptor writes too, and warns of.
func (n *Node) sharesLog(r *localRole) bool {
	return r.kind == cluster.Learner && slices.ContainsFunc(n.roles.withLog,
		func(o *localRole) bool { return o != r && o.log() == r.log() })
}
