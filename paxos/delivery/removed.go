package delivery

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/node"
)

// systemd removes a user's files in /dev/shm at the last logout. New readers would then find no
// log, and the old ones no restarted learner. LAYOUT.md, "A removed file".

const (
	watchInterval = 500 * time.Millisecond

	// Values that were taken from a removed file have drainRounds pauses to get their answers.
	drainRounds = 200
	drainPause  = 10 * time.Millisecond
)

// endIfOrphaned ends a removed log whose learner is dead. No successor can find it.
func (f *file) endIfOrphaned() {
	var st unix.Stat_t
	if unix.Fstat(f.fd, &st) == nil && st.Nlink == 0 && !f.isLocked(0) {
		f.end() // also if a reader in C has set the flag, since that one wakes nobody
	}
}

// warnerOf returns a function that warns where a process does, and never blocks.
func warnerOf(s *node.Spec) func(text string) {
	log, warn := s.Log, s.Warn
	return func(text string) {
		if log != nil {
			go log.Warn(text)
		} else if warn != nil {
			go warn("%s", text)
		}
	}
}

// watch publishes the log again whenever its file is removed. inspect is that of the loop.
func (w *Writer) watch(inspect func(func()) error) {
	failing := false
	w.stopWatch = wait.Every(watchInterval, func(ctx context.Context) {
		if sys.IsAt(w.file.fd, w.file.path) {
			return
		}
		try := func(f func()) error {
			w.moving.Lock()
			defer w.moving.Unlock()
			return inspect(f)
		}
		err := w.republish(func(f func()) {
			for try(f) != nil {
				if wait.Sleep(ctx, drainPause) != nil {
					f() // Close was called, so the loop has ended
					return
				}
			}
		})
		if err != nil && !failing {
			w.warn("the log was removed from shared memory, and is not back yet: " + err.Error())
		}
		failing = err != nil
	})
}

// republish continues the log in a new file with the same values, and ends the old one. onLoop runs
// a function between two cycles.
func (w *Writer) republish(onLoop func(func())) error {
	readable := *w.file
	old := &Log{file: &readable}
	if err := old.open(); err != nil {
		return err
	}
	defer old.unmap()
	other := &Writer{}
	if err := other.hold(w.file.path, w.file.layout); err != nil {
		return err
	}
	other.memory.word64(atStarts).Store(old.Starts())
	other.memory.word64(atBoot).Store(old.memory.word64(atBoot).Load())
	other.catchUp(old)
	other.catchUp(old) // with what has come meanwhile, so that little is left for the loop
	w.stopWaking()
	onLoop(func() {
		other.catchUp(old)
		other.name(w.history())
		other.publishRuns(&w.runs)
		other.setCatchingUp(w.view.catchingUp.Load() != 0)
		w.mapping.Lock()
		w.output, other.output = other.output, w.output
		w.cache.last.Store(nil)
		w.mapping.Unlock()
		if w.submissions != nil {
			w.submissions.attach(w.memory[w.file.layout.shared():], &w.file.layout)
		}
		w.file.layout.write(w.memory)
	})
	w.startWaking()
	for round, open := 0, w.submissions != nil; open; round++ {
		time.Sleep(drainPause)
		onLoop(func() { open = w.submissions.drain(&other.file.layout, round == drainRounds) })
	}
	return other.close(true)
}

// catchUp copies the values that a log has now, and w lacks.
func (w *Writer) catchUp(from *Log) {
	var v Value
	var lost *LostError
	for _, end := from.Bounds(); w.next < end; {
		if errors.As(from.read(w.next, &v), &lost) {
			w.jump(lost.Oldest)
			continue
		}
		w.append(&paxos.Delivery{Instance: paxos.Instance(v.Instance), Sequence: v.Sequence,
			Client: paxos.ClientID(v.Client), Generation: v.Generation, Node: paxos.NodeID(v.Node),
			Data: v.Data})
	}
}

// drain reports whether values from the trays of a file still wait for their answers. With giveUp
// it answers them as Unknown.
func (s *submissions) drain(of *layout, giveUp bool) (open bool) {
	for i := range s.sent {
		if slot := &s.sent[i]; slot.sequence != 0 && slot.tray.layout == of {
			if !giveUp {
				return true
			}
			s.finish(slot, Unknown, NoPosition)
		}
	}
	return false
}
