package nic

import (
	"slices"

	"wirepaxos/dataplane/netdev"
)

// pollingOf returns the facts about the queue that t defers, for a node with default settings.
func (j *job) pollingOf(t *Tuning) netdev.Polling { return j.polling(int(valueOf(t.queue()))) }

// queuesToSet returns the number of queues that t asks for or that busy polling needs, or nil.
func (j *job) queuesToSet(t *Tuning) *uint32 {
	if t.Queues != nil || !t.forPolling {
		return t.Queues
	}
	n := j.pollingOf(t).QueuesToPair()
	if n == 0 {
		return nil
	}
	j.logf("busy polling needs %d queues: with fewer, the driver sends in another NAPI instance "+
		"than the one that a socket polls", n)
	return new(uint32(n))
}

// canPoll reports whether a loop can poll the queue that t defers, and logs why not. queues is the
// result of queuesToSet.
func (j *job) canPoll(t *Tuning, queues *uint32) bool {
	p := j.pollingOf(t)
	if j.DryRun && queues != nil && int(*queues) != p.Queues {
		p.Queues = int(*queues)
		p.TxNAPI = 0 // it is unknown which instance would send
	}
	obstacle := p.Obstacle()
	if obstacle != nil {
		j.logf("--busy-poll defers nothing, since a loop cannot poll an AF_XDP socket here: %v",
			obstacle)
	}
	return obstacle == nil
}

// tuneLoopQueue sets the RSS table for a loop that receives raw Ethernet frames on a queue.
func (j *job) tuneLoopQueue(queue uint32) error {
	table := j.tableForLoop(queue)
	if table == nil {
		return nil
	}
	if err := j.apply(j.plan(nil, indirectionSetting{}, formatTable(table))); err != nil {
		return err
	}
	return j.keepTable()
}

// tableForLoop returns the table of tuneLoopQueue. If there is none, it logs why and returns nil.
func (j *job) tableForLoop(queue uint32) []uint32 {
	driver := j.driverName()
	table, err := readIndirection(j.driver)
	if unsupported(err) || netdev.RunsBelow(driver) != "" {
		j.logf("other traffic shares queue %d: the driver has no RSS table that steers it", queue)
		return nil
	}
	if err != nil {
		j.refused++
		j.logf("other traffic shares queue %d: the RSS table cannot be read: %v", queue, err)
		return nil
	}
	if netdev.HashesRaw(driver) {
		j.logf("all traffic goes to queue %d: the NIC spreads raw Ethernet frames like IP", queue)
		return slices.Repeat([]uint32{queue}, len(table))
	}
	others := slices.Compact(slices.Sorted(slices.Values(table[1:])))
	others = slices.DeleteFunc(others, func(q uint32) bool { return q == queue })
	if len(others) == 0 {
		j.logf("other traffic shares queue %d: the RSS table names no other queue", queue)
		return nil
	}
	// The first entry of queue 0 stays. A NIC may look up frames without a hash there.
	for i := range table {
		staysForRaw := i == 0 && queue == 0
		if table[i] == queue && !staysForRaw {
			table[i] = others[i%len(others)]
		}
	}
	return table
}
