package check

import "wirepaxos/paxos"

// reads checks PROTOCOL.md, "Reads":
//
//	read  a read shows everything that any learner had delivered when it began
//
// A client is answered after a learner has delivered its value. So this is what linearizability
// asks of reads.
type reads struct {
	ignore
	delivered paxos.Instance // by any learner: everything below
}

func (c *reads) onDelivered(_ *Actor, d *paxos.Delivery) {
	c.delivered = max(c.delivered, d.Instance+1)
}

// ReadBegan returns the instance below which a read that begins now must see every value.
func (s *Suite) ReadBegan() paxos.Instance { return s.reads.delivered }

// ReadRan reports that a read executes. began is the result of ReadBegan. The learner has delivered
// everything below watermark.
func (s *Suite) ReadRan(a *Actor, began, watermark paxos.Instance) {
	if watermark < began {
		s.Fail("read", "%v runs a read at instance %d, but instance %d was delivered before it began",
			a, watermark, began-1)
	}
}
