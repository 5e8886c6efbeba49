package sim

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/shell/call"
)

// The profile "streams" is the history of "callers" with remote clients that keep order, and have
// many commands in flight. Some seeds have an overload instead. The check "order" fails if a
// command is applied while the one before it in its stream is not.

const (
	maxStreamBurst = 40

	streamOverloads = "overloads of streams"
)

// playStreams is the whole run.
func (h *history) playStreams() {
	h.follows = map[uint64]uint64{}
	if h.random.percent(70) {
		h.playCallers()
		return
	}
	o := h.beginOverload(callerMachines)
	if o != nil {
		o.overloadStreams()
	}
}

// beginCommands begins a burst of commands.
func (c *caller) beginCommands(n int64) {
	for range n {
		data := c.request(call.Command)
		id := binary.LittleEndian.Uint64(data[1:])
		if c.lastCommand != 0 {
			c.h.follows[id] = c.lastCommand
		}
		c.lastCommand = id
		if c.gateway != nil {
			data = c.tagged(data)
		}
		c.startCommand(data, uint64(c.h.mustSee())+1)
	}
}

func (c *caller) startCommand(data []byte, mustSee uint64) {
	c.open++
	c.caller.Start(&call.Call{Data: data, Owner: &promise{begun: c.w.now, mustSee: mustSee}})
}

// checkOrder checks a write that has just got its place.
func (h *history) checkOrder(v *server, id uint64) {
	if before, ok := h.follows[id]; ok && h.places[before] == 0 {
		h.w.suite.Fail("order", "%v applies write %d before its predecessor", v, h.places[id])
	}
}

// overloadStreams offers several seconds of work at once. The state machines must spend at least
// half of their time on it.
func (o *overload) overloadStreams() {
	o.note(streamOverloads)
	callers := o.callers[:o.random.between(1, callerMachines)]
	each := overloadNs / o.costNs / int64(len(callers))
	callers[0].beginCommands(10) // the replicas learn the cost
	o.rest(callers, historyBoundNs)
	for _, c := range callers {
		c.beginCommands(each)
	}
	o.rest(callers, 2*overloadNs)
}
