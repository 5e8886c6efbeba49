package sim

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/shell/call"
)

// The profile "gateways" is the history of "callers" with streams that have names. A gateway is
// killed now and then, or only lost sight of. Its successor offers the commands again that follow
// the last tag. So a tag that is too low or not final applies a write twice, and one that is too
// high leaves a gap in the order.

const (
	gatewayRestarts = "restarts of gateways"
	repeatedOffers  = "commands that a successor offers again"
	killedDials     = "gateways that die while they dial"
	fencedGateways  = "fenced gateways"
)

// gateway is what outlives the processes of a caller with a name.
type gateway struct {
	offers   [][]byte    // all its commands; the tag is the index
	answered int         // so many of them
	claim    *call.Claim // of the present process; nil: it has its name
	dials    bool        // that process has yet to begin its claim

	predecessor *call.Caller // still runs; may be nil
}

// playGateways is the whole run.
func (h *history) playGateways() {
	h.follows = map[uint64]uint64{}
	h.streamOf = map[uint64]string{}
	h.playCallers()
}

// runGateway is a part of the caller's turn. It reports whether the caller may begin calls.
func (c *caller) runGateway(now int64) (isReady bool) {
	g := c.gateway
	if old := g.predecessor; old != nil {
		old.Step(now)
		c.checkPredecessor()
	}
	turnsToLive := int64(1500)
	if g.claim != nil {
		turnsToLive = 100
	}
	if !c.h.calm && c.random.below(turnsToLive) == 0 {
		c.restartGateway()
	}
	if g.dials && c.caller.Via() >= 0 {
		g.dials = false
		g.claim = c.caller.Claim(c.name)
	}
	return !g.dials && g.claim == nil
}

// restartGateway replaces the caller's process. The old one may go on, unless it still dials: it
// would rightly take the name back.
func (c *caller) restartGateway() {
	g := c.gateway
	c.h.note(gatewayRestarts, c.name)
	g.predecessor = nil
	if g.claim != nil {
		c.h.note(killedDials, c.name)
	} else if c.random.percent(40) {
		g.predecessor = c.caller
	}
	history, index := c.follower.Position()
	c.follower.Close()
	c.follower = nil
	c.startProcess()
	c.follow(history, index)
	c.open = 0
	c.seen = 0
}

// checkPredecessor checks the calls of a process that has a successor.
func (c *caller) checkPredecessor() {
	old := c.gateway.predecessor
	for _, k := range old.Ended {
		if k.Status == call.Fenced {
			c.h.note(fencedGateways, c.name)
		}
	}
	old.Ended = old.Ended[:0]
}

// resume follows the end of a claim's call.
func (c *caller) resume() {
	g := c.gateway
	claim := g.claim
	if !claim.Continue() {
		return
	}
	g.claim = nil
	next := 0
	if claim.HasTag {
		next = int(claim.Tag) + 1
	}
	if !claim.Granted || next < g.answered || next > len(g.offers) {
		c.w.suite.Fail("answered", "%s is told to go on at command %d, after %d answers", c.name,
			next, g.answered)
		return
	}
	for tag := next; tag < len(g.offers); tag++ {
		c.w.features[repeatedOffers]++
		c.startCommand(g.offers[tag], 0)
	}
}

// tagged keeps a new command of a gateway, and returns it with its tag.
func (c *caller) tagged(command []byte) []byte {
	g := c.gateway
	c.h.streamOf[binary.LittleEndian.Uint64(command[1:])] = c.name
	command = call.AppendTag(command, uint64(len(g.offers)))
	g.offers = append(g.offers, command)
	return command
}

// untag notes that a gateway's command has ended, and returns it without its tag.
func (g *gateway) untag(command []byte) []byte {
	at := len(command) - call.TagSize
	g.answered = max(g.answered, int(binary.LittleEndian.Uint64(command[at:]))+1)
	return command[:at]
}

// checkStream checks the name with which a write is applied.
func (h *history) checkStream(v *server, id uint64, name string) {
	if name != h.streamOf[id] {
		h.w.suite.Fail("order", "%v applies a write of %q as one of %q", v, h.streamOf[id], name)
	}
}

func (c *caller) tagSize() int {
	if c.gateway == nil {
		return 0
	}
	return call.TagSize
}
