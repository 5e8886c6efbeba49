package sim

import (
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// maxClientDownNs is the longest time until a client that lost its session is started again.
const maxClientDownNs = 40 * ms

// recoveryBoundNs is how long a cluster may take after the faults to serve every client, and after
// the load to bring all learners to the same instance. It adds up the timeouts that may expire
// first, if everything goes wrong at most once (PROTOCOL.md, "Timers"):
//
//   - A lease, of a learner that is gone or of its earlier incarnation.
//   - With a log, two leases: after a restart of all, a proposer waits for a voter that is gone.
//   - 12 leader timeouts: a leader that gets nothing chosen resigns after 8 of them, one that no
//     quorum hears after 4.
//   - The back-off after five lost elections: 16 times 23 heartbeats, or 16 times two retry times.
//   - 160 retry times: 32 until a learner reports a gap; 64 of a leader that began phase 1 for
//     another gap just before, or that waits for values in vain; 64 of an accept at its longest
//     back-off.
//   - 64 retry times of a client: its longest back-off of 32, and once more because it first turns
//     to a former leader.
//   - 105 ms until a disk that was full is written again.
//   - If learners keep few sessions: until another session has expired. That takes idle instances,
//     each with one attempt to open a session.
//
// If a value has more fragments than a port's queue holds, it takes several attempts. On far or
// slow lines the times are those in force there.
func (c *plan) recoveryBoundNs() int64 {
	if c.settings != nil {
		return historyBoundNs
	}
	t := c.timing(1)
	retry, client := int64(t.Retry), int64(t.ClientRetry)
	attempts := int64(1)
	if n := wire.AcceptFrames(c.file.MTU, c.maxValue); n > c.queue {
		attempts += int64(n / c.queue)
	}
	expiry := int64(0)
	if c.file.Sessions < manySessions {
		expiry = c.file.SessionIdle * (max(maxClientDownNs, 3*client) + client)
	}
	leases := int64(1)
	if c.file.Storage == cluster.StorageWAL {
		leases += 2
	}
	return leases*int64(t.Lease) + 12*int64(t.LeaderTimeout) +
		16*max(23*int64(t.Heartbeat), 2*retry) +
		attempts*(160*retry+64*client) + 105*ms + expiry + c.lines.noticeNs()
}

// gapBoundNs is how long the cluster may deliver nothing after one machine crashed:
//
//   - A few retry times, and three of a client before it turns to another node.
//   - If values have fragments: three times the longest back-off of a client.
//   - If the machine led: two leader timeouts until another leads.
//   - If its vote had completed a quorum, and learners have to report the gap: 32 retry times.
func (c *plan) gapBoundNs(led, gap bool) int64 {
	t := c.timing(1)
	bound := 16*int64(t.ClientRetry) + 6*int64(t.Retry) + c.lines.noticeNs()
	if led {
		bound += 2 * int64(t.LeaderTimeout)
	}
	if gap {
		bound += 32 * int64(t.Retry)
	}
	if c.file.MaxValue > 0 {
		bound += 3 * 32 * int64(t.ClientRetry)
	}
	return bound
}

// halfAliveBoundNs is how long the cluster may deliver nothing after one machine partly failed:
//
//   - As long as after a leader's crash. Two leader timeouts also pass until a disk is stuck.
//   - If the machine hears nobody: eight leader timeouts. Until then its learner may hold back the
//     others by renewing its registration, and its proposer may lead.
func (c *plan) halfAliveBoundNs(kind grayFailure) int64 {
	bound := c.gapBoundNs(true, false)
	if kind == deaf {
		bound += 8 * int64(c.file.Timing.LeaderTimeout)
	}
	return bound
}
