package storage

import (
	"errors"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// NodeLog is the log that a node's acceptor and learner share. At a start the acceptor reads it
// first, and continues or resets it. Then the learner reads its own part.
type NodeLog struct {
	Log
	Dir       *statedir.State
	Config    wal.Config
	OpenStore func(*statedir.State, cluster.Roles) (wal.Store, error)
	HadHole   bool    // the start saw a damaged place
	Unread    *Unread // nil: the start could read everything

	space     space
	keeper    positionKeeper
	wasPaused bool // see IsHeld
	surplus   int  // see PollSurplus

	found    *wal.Recovery // nil: there was no usable log, or the start is over
	setAside error         // why the whole log was set aside in this start
}

// read reads the log. If nothing of it is usable, it sets the files aside and records a loss.
func (l *NodeLog) read(loss *Loss) (err error) {
	l.Config.Reserve = l.space.reserve
	l.Store, err = l.OpenStore(l.Dir, cluster.Acceptor)
	if err != nil {
		return err
	}
	l.found, err = wal.Salvage(l.Store, l.Config)
	var damage *wal.DamageError
	if errors.As(err, &damage) {
		l.setAside = damage
		return loss.setAsideLog(l.Store, cluster.Acceptor, damage)
	}
	if errors.Is(err, wal.ErrNone) {
		return nil
	}
	if err == nil && l.found.Unreadable() != nil {
		l.addUnread(l.found.Unreadable(), l.found.Reread())
	}
	return err
}

// OpenVotes returns the acceptor's part of the log. It returns nil if there is none, or if a
// promise or vote is lost, which it records in loss. It records nothing if they may be in a block
// that cannot be read: Reset then returns a paused log.
func (l *NodeLog) OpenVotes(loss *Loss) (*wal.Recovery, error) {
	if err := l.read(loss); err != nil || l.found == nil {
		return nil, err
	}
	var damage *wal.DamageError
	if !errors.As(l.found.Lost(), &damage) {
		return l.found, nil
	}
	if damage.Unreadable {
		return nil, nil
	}
	return nil, loss.copySegment(damage)
}

// Reset opens the log for an acceptor that has no votes. The learner's records stay.
func (l *NodeLog) Reset(state paxos.LogState) (err error) {
	if l.found == nil {
		l.WAL, err = wal.New(l.Store, l.Config, state)
	} else {
		l.WAL, err = l.found.Reset(state)
	}
	l.wasPaused = err == nil && l.WAL.Paused()
	return err
}

// openForLearner opens the log, unless an acceptor has done so.
func (l *NodeLog) openForLearner(loss *Loss) error {
	l.space.used.Store(true)
	if l.Store == nil {
		loss.files = append(loss.files, segmentPrefix(l.Dir, cluster.Acceptor))
		if err := l.read(loss); err != nil {
			return err
		}
	}
	switch {
	case l.WAL != nil:
	case l.found != nil && l.found.Lost() == nil:
		l.WAL = l.found.Log()
		l.WAL.EndDoubt() // it is about votes
	default:
		return l.Reset(paxos.LogState{})
	}
	return nil
}

// Started releases the memory of the start.
func (l *NodeLog) Started() {
	l.HadHole = l.found != nil && l.found.Hole(0) != nil
	l.found = nil
}
