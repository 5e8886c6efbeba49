package delivery

import (
	"sync"
	"sync/atomic"

	"wirepaxos/paxos/internal/core/runs"
)

// proof is what the readers of a Log have got from it: the values below an end, in a history. A
// later history also proves an earlier end, so the history is stored first, and loaded last.
type proof struct {
	end     atomic.Uint64 // 0: the next read names it
	history atomic.Uint64 // 0: any
	mu      sync.Mutex    // is held to change the history
}

// at returns the proof for the read of a position.
func (p *proof) at(position uint64) (history, end uint64) {
	end = p.end.Load()
	if end == 0 {
		end = position
	}
	return p.history.Load(), end
}

// extend notes that the readers have reached an end.
func (p *proof) extend(history, end uint64) {
	if end <= p.end.Load() {
		return
	}
	if history == p.history.Load() {
		p.end.Store(end)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if end > p.end.Load() {
		p.history.Store(history)
		p.end.Store(end)
	}
}

// judge returns ErrOtherHistory if a table does not continue what a reader has, and ErrNone if that
// is not known yet. The result holds only if the table is still current.
func (l *Log) judge(t *revised, history, end uint64) error {
	verdict := t.Check(history, end)
	switch {
	case verdict == runs.Continues:
		return nil
	case verdict == runs.Lost, l.catchingUp.Load() == 0 && (l.Ended() || l.Running()):
		return ErrOtherHistory
	case l.ended.Load() != 0:
		return ErrEnded
	}
	return ErrNone
}

// readProved is read for a reader that has the values below an end in a history.
func (l *Log) readProved(history, end, position uint64, v *Value) error {
	for {
		t := l.cache.of(&l.view)
		err := l.judge(t, history, end)
		if err == nil {
			err = l.read(position, v)
			v.History, _ = t.Of(position)
		}
		if l.isCurrent(t) {
			return err
		}
	}
}

// mayRead reports whether readProved may have something else to say than ErrNone.
func (l *Log) mayRead(history, end, position uint64) bool {
	if err := l.judge(l.cache.of(&l.view), history, end); err != nil {
		return err != ErrNone
	}
	return l.next.Load() > position || l.oldest.Load() > position || l.ended.Load() != 0
}
