package storage

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/wal"
)

// positionsDelayNs is how long a risen position waits for further ones before the loop passes them
// to the log.
const positionsDelayNs = wal.NoteDelayNs / 2

const _ = uint(wal.MaxPositionBytes - group.MaxPositionBytes) // they fit into the note
const _ = uint64(wal.MaxSkip - group.MaxSkip)

// positionKeeper keeps the acknowledged WAL positions that a node has heard in the note of its log
// (PROTOCOL.md, W6).
type positionKeeper struct {
	positions *group.Positions
	dueAt     paxos.Time // 0: the log has them
	buf       [group.MaxPositionBytes]byte
}

// KeepPositions fills p with the positions of earlier runs, and keeps its changes from now on. Call
// it before Started.
func (l *NodeLog) KeepPositions(p *group.Positions) {
	l.keeper.positions = p
	if l.found != nil {
		p.Decode(l.found.Positions())
	}
}

// SkipPositions makes this run of the acceptor use positions that no copy of its log does, and
// writes the note at once (D1). Call it after KeepPositions, and before the writer runs.
func (l *NodeLog) SkipPositions() {
	next := l.WAL.Skip(group.SkipLength(l.Config.Draw()))
	l.keeper.positions.Own.Add(l.WAL.Newest(), next)
	l.NotePositions()
	l.WAL.Probe()
}

// PollPositions passes the positions to the log if that is due. The loop calls it in each cycle.
func (l *NodeLog) PollPositions(now paxos.Time) {
	k := &l.keeper
	switch {
	case !k.positions.Changed:
	case k.dueAt == 0:
		k.dueAt = now + positionsDelayNs
	case now >= k.dueAt:
		l.NotePositions()
	}
}

// PositionsDue returns when PollPositions has work, or the maximum time.
func (l *NodeLog) PositionsDue() paxos.Time {
	if l.keeper.dueAt == 0 {
		return math.MaxInt64
	}
	return l.keeper.dueAt
}

// NotePositions passes the positions to the log at once.
func (l *NodeLog) NotePositions() {
	k := &l.keeper
	l.WAL.NotePositions(k.buf[:k.positions.Encode(k.buf[:])])
	k.positions.Changed = false
	k.dueAt = 0
	l.dirty = true
}
