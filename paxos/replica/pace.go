package replica

import (
	"sync/atomic"

	"wirepaxos/paxos"
)

const (
	// paceSamples is how many of the latest samples the cost is a mean of, unless fewer make up
	// backlogNs.
	paceSamples = 1024
	// firstCost counts as one sample, so a new replica admits 64 commands at once.
	firstCost = backlogNs / 64

	// Two readings of the clock would slow a state machine whose cost is below fastCost, so only
	// one command in fastStride is timed then. Few patterns of commands repeat at a prime.
	fastCost   = 10_000
	fastStride = 61

	// batchMemory is for how many commands after Command.More the state machine counts as batching.
	batchMemory = 16
)

// pace measures how long Apply takes. It belongs to the holder of applier.using.
type pace struct {
	clock func() int64
	cost  atomic.Int64 // mean nanoseconds of a command; any goroutine may read it

	samples  int64 // up to paceSamples
	untimed  int   // commands until the next sample
	batching int   // commands until the last one of a batch is timed again
}

func (p *pace) init(clock func() int64) {
	p.clock = clock
	p.samples = 1
	p.cost.Store(firstCost)
}

// wantsSample reports whether to time the next command, which has this Command.More.
//
// A database commits after the last command of a batch. A shorter backlog would only make it commit
// more often, so that time is not a cost of the command. The loop applies no batches.
func (p *pace) wantsSample(more, onLoop bool) bool {
	switch {
	case more:
		p.batching = batchMemory
	case p.batching > 0 && !onLoop:
		p.batching--
		return false
	}
	if p.untimed > 0 {
		p.untimed--
		return false
	}
	return true
}

// add adds the time of a command. The mean covers about backlogNs of work at most. So it soon
// follows a state machine that becomes slow, and soon forgets one long command.
func (p *pace) add(took paxos.Time) {
	cost := p.cost.Load()
	weight := min(p.samples, max(1, backlogNs/cost))
	cost = max(1, (weight*cost+took)/(weight+1))
	p.cost.Store(cost)
	p.samples = min(p.samples+1, paceSamples)
	if cost < fastCost {
		p.untimed = fastStride - 1
	}
}

// measure calls Apply, and takes its time as a sample.
func (p *pace) measure(m Machine, c Command) []byte {
	began := p.clock()
	result := m.Apply(c)
	p.add(p.clock() - began)
	return result
}
