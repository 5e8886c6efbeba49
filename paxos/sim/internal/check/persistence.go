package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// persistence checks the two lists of an acceptor's outbox:
//
//	persistence  a message that reveals a promise or a vote is sent only after the step is on disk
type persistence struct {
	ignore
	suite *Suite
}

// revealing lists the kinds that reveal what an acceptor must remember after a restart. Heard and
// Probed are among them because an acceptor whose disk hangs must not keep a leader in office.
var revealing = [256]bool{
	wire.KindPromise: true, wire.KindAccepted: true, wire.KindStored: true,
	wire.KindHeard: true, wire.KindProbed: true,
}

func (c *persistence) onStep(a *Actor, _ []paxos.Message, out *paxos.Outbox) {
	if a.Role != cluster.Acceptor {
		return
	}
	for i := range out.Now {
		if m := &out.Now[i]; revealing[m.Kind] {
			c.suite.Fail("persistence", "%v sends %v before the step is on disk", a, m.Kind)
		}
	}
}
