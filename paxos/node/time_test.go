package node

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// A loop may hang after it has read the clock and before it receives. A value that arrives then has
// the time at which it is proposed, or a lock that it takes would end early. PROTOCOL.md, "Time".
func TestTimeOfALoopThatHangs(t *testing.T) {
	const hangs = 20e6
	p := newPacked(t, cluster.BatchInstance, "false", 1)
	p.until(10)
	leads := p.processes[1].node
	var learner *paxos.Learner
	for _, l := range leads.roles.learners {
		learner = l.Learner
	}
	before := learner.Time()
	leads.clock = func() int64 { return p.now + hangs }
	p.until(12) // the first was on its way
	if moved := learner.Time() - before; moved < hangs {
		t.Errorf("the loop hung for %d ns, and the log's clock moved on by %d", int64(hangs), moved)
	}
}
