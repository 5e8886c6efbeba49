package sim

import (
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/sim/internal/check"
)

// The error sweep and the profile "disks" give a cluster no help but a supervisor, such as systemd.
// They check this promise:
//
//	repaired   once the disks work again, every replica serves, is ready, has every answered
//	           write, and has it on its own disk
//	set aside  a node sets no file aside unless the disk has changed its bytes

// superviseNs is the time between two looks of the supervisor, and so its delay before a restart.
const superviseNs = 40 * ms

// supervise restarts each process that has ended or has failed to start, until the machine is
// switched off. It never restarts a process that stays up.
func (m *machine) supervise() {
	m.isSupervised = true
	m.w.events.Add(m.w.now+superviseNs, func() {
		if !m.isSupervised {
			return
		}
		switch {
		case m.isHeldOff:
		case !m.up():
			if !m.start() {
				m.w.faults.tally["failed starts"]++
			}
		case m.node.Err() != nil:
			m.w.faults.tally[processesEnded]++
			m.w.trace.event(m, "ends: %v", m.node.Err())
			m.stop()
		case m.disk.capacity > 0 && m.random.percent(10):
			m.shrinkLogs()
		}
		m.supervise()
	})
}

const processesEnded = "processes that ended for their disk"

// shrinkLogs gives free segments back to a disk that is short, as node.Process does.
func (m *machine) shrinkLogs() {
	for _, w := range m.logs {
		if w.log.IsShort(w.store) {
			w.log.Shrink()
			m.writeLog(w.log)
		}
	}
}

// stop ends the process as node.Process.Run does. The machine keeps its power, so files stay as
// they are, synced or not.
func (m *machine) stop() {
	m.w.trace.event(m, "stops")
	m.node.Leave()
	for _, w := range m.logs {
		w.close(m.clock.local(m.w.now))
	}
	for _, e := range m.writes {
		_ = e.Do() // nobody is left to see the error
	}
	m.noteSaved()
	m.logs, m.disk.scratches = m.logs[:0], nil
	m.release()
}

// close writes the pending records and closes the log, as wal.Writer.Stop does. It takes no virtual
// time, and waits for no retry.
func (w *logWriter) close(now int64) {
	w.log.Close()
	for _, o := range w.ops {
		w.log.Finish(o.Op, now, o.Do(w.store))
	}
	for until := now + 20*ms; now < until; now = max(now+us, w.log.IdleAt()) {
		for op, ok := w.log.Next(now); ok; op, ok = w.log.Next(now) {
			w.log.Finish(op, now, op.Do(w.store))
		}
	}
}

// checkKept sees each file operation, and checks that none sets a sound file aside.
func (m *machine) checkKept(verb verbs, path string) {
	isAside := strings.Contains(path, damagedEnding) || strings.Contains(path, "/lost-")
	if isAside && verb&(opCreate|opRename) != 0 && !m.damaged.ever {
		m.w.suite.Fail("set aside", "%s makes %s, and its disk has damaged nothing", m.name, path)
	}
}

// repairNs is how much longer than after other faults a cluster may take after those of disks. A
// log tries once a second to make a segment, and may need several before a snapshot can follow.
const repairNs = 3 * s

// checkRepaired checks the promise "repaired". Call it when all disks work. If the clients are
// quiet, the replicas must become ready without new values.
func (w *world) checkRepaired() {
	bound := w.plan.recoveryBoundNs() + repairNs
	w.healedAt = w.now
	w.awaitAll("runs and is ready", bound, (*machine).isReady)
	w.quiet, w.healedAt = false, w.now
	w.wakeAll()
	w.await("every client is served", bound, w.served)
	w.quiet = true
	w.await("all learners are level and nothing is unanswered", bound, w.settled)
	w.readBack()
	answered := w.suite.Answered()
	w.awaitAll("is ready and has every answered write on disk", bound, func(m *machine) bool {
		return m.isReady() && roleOf[*paxos.Learner](m, m.replicaID()).SavedBelow() >= answered &&
			check.ReadHoldings(m.disk.files()).State >= answered
	})
	w.await("the leader counts every replica as a voter and a copy", bound, w.isRedundant)
	w.quiet = false
	w.wakeAll()
}

// awaitAll is await for a goal of each machine.
func (w *world) awaitAll(goal string, bound int64, reached func(*machine) bool) {
	w.await("every replica "+goal, bound, func() bool {
		return !slices.ContainsFunc(w.machines, func(m *machine) bool { return !reached(m) })
	})
}

func (m *machine) isReady() bool {
	return m.up() && m.node.Err() == nil && len(m.node.Unready(m.clock.local(m.w.now))) == 0
}

// isRedundant reports whether a leader says that any minority of the machines may fail.
func (w *world) isRedundant() bool {
	p, ok := w.faults.awakeLeader()
	if !ok {
		return false
	}
	mayFail, stateless := p.role.Redundancy(p.m.clock.local(w.now))
	return stateless == 0 && mayFail == (len(w.machines)-1)/2
}
