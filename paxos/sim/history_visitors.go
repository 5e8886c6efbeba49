package sim

import (
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
)

// The clients of the members keep their sessions, so they do not show whether a cluster takes a new
// client. Visitors do. Each starts as `wirepaxos client --peers` does, on a machine of its own.
//
//   - "newcomer": after each event a new client is served, whatever earlier ones have left behind.
//     No client loses a session that it has just used.
//   - "status": no member says "well" while a new client is refused.

// visit is one start of a visitor. It submits one value in each session, as a node.Source.
type visit struct {
	v        *server
	sent     []bool // by session
	answered int
	changes  uint64 // of the client, at the last Fill
}

// addVisitors adds their machines. Call it before any machine starts.
func (h *history) addVisitors() {
	for i := range 3 {
		m := newMachine(h.w, len(h.w.machines), cluster.Endpoint{}, &h.visitRandom)
		m.name, m.ids = fmt.Sprint("visitor ", i+1), []uint16{uint16(cluster.MaxReplicaID + 1 + i)}
		h.w.net.Address(m.name)
		h.w.machines, h.w.turnAt = append(h.w.machines, m), append(h.w.turnAt, never)
		h.visitors = append(h.visitors, &server{machine: m, h: h})
	}
}

func (h *history) beginVisit(v *server, sessions int) {
	v.line, v.visit = lineAmong(h.members, v), &visit{v: v, sent: make([]bool, sessions)}
	v.boot()
}

func (c *visit) spec() *node.ClientSpec {
	return &node.ClientSpec{Source: c, Sessions: len(c.sent), Outstanding: 1, MaxValue: 1,
		Patient: true}
}

// Fill implements node.Source.
func (c *visit) Fill(_ paxos.Time, to *client.Client) {
	if c.changes == to.Changes() {
		return
	}
	c.changes = to.Changes()
	for i, sent := range c.sent {
		if id, _ := to.Next(i); !sent && id.Generation != 0 {
			c.sent[i] = to.Submit(i, []byte{0})
			if !c.sent[i] {
				c.changes = 0
			}
		}
	}
}

// Done implements node.Source.
func (c *visit) Done(_ paxos.Time, o *client.Outcome) {
	if o.Status != paxos.StatusDelivered {
		c.v.w.suite.Fail("newcomer", "%v has lost a session that it uses: %v", c.v, o.Status)
	}
	c.answered++
}

// Deadline implements node.Source.
func (c *visit) Deadline() paxos.Time { return never }

// awaitVisit runs until a visitor has an answer.
func (h *history) awaitVisit(v *server, boundNs int64) {
	for until := h.w.now + boundNs; v.visit.answered == 0 && !h.w.over(); h.w.pass(20 * ms) {
		if h.w.now > until {
			h.w.suite.Fail("newcomer", "%v is not served within %d s, and says %q%s", v, boundNs/s,
				v.unready(), h.w.describe())
		}
	}
}

// serveNewcomer lets a new client come, get an answer, and leave in good order or die.
func (h *history) serveNewcomer() {
	v := pick(&h.visitRandom, h.visitors...)
	h.note("new clients", v)
	h.beginVisit(v, 1)
	h.awaitVisit(v, owedNs)
	if v.up() && h.visitRandom.percent(50) {
		v.node.Leave()
	}
	v.halt()
}

// killClients lets a visitor take all the sessions that it can get, and die without a word.
func (h *history) killClients() {
	r := &h.visitRandom
	v, wasWell := pick(r, h.visitors...), h.saysWell() != nil
	h.note("clients that died", v)
	h.beginVisit(v, h.w.plan.file.Sessions)
	h.awaitVisit(v, owedNs)
	h.w.pass(1 * s)
	h.checkRefusal(v)
	v.halt()
	switch r.below(3) {
	case 0:
		h.restart("restarts of all", h.members...)
	case 1: // its next start need not wait until the sessions are idle
		h.beginVisit(v, 1)
		h.awaitVisit(v, 5*s)
		v.halt()
	case 2: // no entry of the log tells the time
		h.w.quiet = true
		h.await(`"well" after the death of a client`, owedNs, func() string {
			if wasWell && h.saysWell() == nil {
				return "no member says so"
			}
			return ""
		})
		h.w.quiet = false
	}
}

// saysWell returns a member whose verdict is "well", or nil.
func (h *history) saysWell() *server {
	for _, v := range h.members {
		if v.up() && v.node.Health(v.clock.local(h.w.now)).Verdict == control.Well {
			return v
		}
	}
	return nil
}

// checkRefusal checks the verdicts while a visitor asks for more sessions than are left.
func (h *history) checkRefusal(v *server) {
	answered, well := v.visit.answered, h.saysWell()
	h.w.pass(1500 * ms)
	if well != nil && v.visit.answered == answered && answered < len(v.visit.sent) {
		h.w.suite.Fail("status", "%v says \"well\", and %v gets only %d of %d sessions",
			well, v, answered, len(v.visit.sent))
	}
}

// receiveVisitors follows each event. Without a key a cluster takes no unlisted client.
func (h *history) receiveVisitors() {
	if h.keys == nil || h.w.over() {
		return
	}
	if h.visitRandom.percent(10) {
		h.killClients()
	}
	if !h.w.over() {
		h.serveNewcomer()
	}
}
