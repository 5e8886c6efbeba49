package sim

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/sim/internal/check"
)

// life is the scripted life of three replicas as deployed, in which the sweep fails operations.
type life struct {
	*world
	checkpoints int // of the stage "writes"
	stage       string
	faultEnd    int64 // when the last injected fault is over; 0: there was none
	isShort     bool  // the stop follows the stage of the fault

	// onOperation sees each file operation before the disk does it.
	onOperation func(m *machine, verb verbs, path string)
}

// The stages of a life.
const (
	firstStart = "first"
	writing    = "writes"
	absence    = "absence"
	stopping   = "stop"
	restart    = "restart"
)

var lifeProfile = Profile{Name: "life", durable: true, replicas: true, deployed: true, keysNs: 1,
	fixed: func(c *plan) {
		f := c.file
		f.Nodes, f.Window, f.MaxValue = f.Nodes[:3], 64, 0
		f.Timing = cluster.Timing{Heartbeat: 5 * time.Millisecond, Retry: 5 * time.Millisecond,
			LeaderTimeout: 20 * time.Millisecond, ClientRetry: 10 * time.Millisecond,
			Lease: 100 * time.Millisecond, SlowAfter: 50 * time.Millisecond}
		c.paceNs, c.maxValue = 4*ms, 64
		c.sizes.LogMemory, c.sizes.LogSegment = 1<<13, 1<<16
	}}

// newLife returns a life that has not begun. trace may be nil.
func newLife(checkpoints int, trace io.Writer) *life {
	l := &life{world: newWorld(&Config{Seed: 1, Profile: &lifeProfile, Trace: trace}),
		checkpoints: checkpoints}
	l.faults.ended = true // nothing happens by chance
	l.net.SetAllFaults(l.faults.calm)
	for _, m := range l.machines {
		m.disk.observe = func(verb verbs, path string) {
			m.checkKept(verb, path)
			l.onOperation(m, verb, path)
		}
		m.supervise()
	}
	return l
}

// live runs all stages. The promise is checked after each, so that the scripted restart cannot cure
// a process that should have ended by itself.
func (l *life) live() {
	for _, stage := range []struct {
		name string
		play func()
	}{
		{firstStart, l.found}, {writing, l.write}, {absence, l.leaveOneBehind},
		{stopping, l.restart},
	} {
		if l.over() {
			return
		}
		if l.isShort && l.faultEnd != 0 && stage.name != stopping {
			continue
		}
		l.begin(stage.name)
		stage.play()
		l.checkAfterFault()
	}
	if !l.over() {
		l.registry.checkHistory()
	}
}

func (l *life) begin(stage string) {
	l.stage = stage
	l.trace.text("the stage %q begins", stage)
}

// checkAfterFault checks the promise once the fault is over. A fault may begin during the check,
// which is then repeated.
func (l *life) checkAfterFault() {
	for end := int64(-1); end != l.faultEnd && !l.over(); {
		end = l.faultEnd
		l.pass(max(0, end-l.now))
		l.quiet = l.isShort && end != 0 // a retry may take a second, and load is expensive
		l.checkRepaired()
	}
}

// until runs until a step of the script is done on some machines. After a fault the cluster may
// rightly wait, as for the absent replica, so the script then goes on without that.
func (l *life) until(goal string, machines []*machine, done func(*machine) bool) {
	l.await(goal, 2*s, func() bool {
		return l.faultEnd != 0 && l.now > l.faultEnd+whileNs ||
			!slices.ContainsFunc(machines, func(m *machine) bool { return !done(m) })
	})
}

// found waits until each replica of the new cluster has its first checkpoint.
func (l *life) found() { l.until("every replica has one log", l.machines, (*machine).hasOneLog) }

const (
	// checkpointsWritten fall on different places of a segment, and are enough to reuse segments.
	checkpointsWritten = 14
	// fewCheckpoints are enough for the logs to reach the size that they have after those.
	fewCheckpoints = 5
)

// write lets the clients write until the log's growth has made every replica write its checkpoints,
// and has made one create a segment.
func (l *life) write() {
	before := l.segments()
	for range l.checkpoints {
		l.until("every replica has a new checkpoint", l.machines,
			hasCheckpointPast(l.suite.Answered()))
	}
	l.growLog(before)
}

// growLog lets the clients write until the logs have more segments than before. They may have
// reached their usual size, so the checkpoints of one machine are late meanwhile.
func (l *life) growLog(before int) {
	l.machines[0].writeLagNs = 200 * ms
	l.until("a log has grown", l.machines[:1], func(*machine) bool { return l.segments() > before })
	l.machines[0].writeLagNs = 0
}

// segments counts those of all running logs.
func (l *life) segments() (n int) {
	for _, m := range l.machines {
		for _, w := range m.logs {
			n += w.log.Health(0).Segments
		}
	}
	return n
}

func hasCheckpointPast(position paxos.Instance) func(*machine) bool {
	return func(m *machine) bool {
		files := m.disk.files()
		maps.DeleteFunc(files,
			func(path string, _ []byte) bool { return !strings.HasSuffix(path, checkpointEnding) })
		return check.ReadHoldings(files).Checkpoint > position
	}
}

// leaveOneBehind cuts a follower off until it needs a snapshot.
func (l *life) leaveOneBehind() {
	i := slices.IndexFunc(l.machines, func(m *machine) bool { return !m.leads() })
	absent, others := l.machines[i], slices.Delete(slices.Clone(l.machines), i, i+1)
	position := l.suite.Answered() + paxos.Instance(l.plan.file.Window/4)
	l.faults.cutOff(absent, false, 1)
	l.until("the others have trimmed what the absent replica lacks", others, func(m *machine) bool {
		return l.suite.Trimmed() > position && hasCheckpointPast(position)(m)
	})
	l.faults.cutOff(absent, false, -1)
}

// restart stops all replicas under load, and lets the supervisor start them. A recovered log then
// has to create a segment.
func (l *life) restart() {
	if l.faultEnd == 0 { // so that the sweep has a checkpoint shortly before the stop
		l.until("a replica has a new checkpoint", l.machines[:1],
			hasCheckpointPast(l.suite.Answered()))
	}
	l.pass(10 * ms)
	for _, m := range l.machines {
		if m.up() {
			m.stop()
		}
	}
	l.begin(restart)
	for _, m := range l.machines {
		if h := check.ReadHoldings(m.disk.files()); h.Checkpoint > 0 && h.State > h.Checkpoint {
			l.features[fromCheckpointAndLog]++
		}
	}
	l.until("every replica is ready", l.machines, (*machine).isReady)
	l.growLog(l.segments())
}

const fromCheckpointAndLog = "starts from checkpoint and log"

// err returns what went wrong, or nil.
func (l *life) err() error {
	if l.failure != "" {
		l.suite.Fail("end", "%s", l.failure)
	}
	if v := l.suite.Violation(); v != nil {
		return fmt.Errorf("in the stage %q: %v", l.stage, v)
	}
	return nil
}
