package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/seal"
)

// prepareKeys gives a node with keys an incarnation that its peers can order, and finds the clients
// that have keys of their own.
func (n *Node) prepareKeys(c *Config, states []*statedir.State) error {
	incarnation, err := orderedIncarnation(c, states, uint32(n.incarnation))
	if err != nil {
		return err
	}
	n.incarnation = paxos.Incarnation(incarnation)
	for _, e := range c.File.Endpoints() {
		if len(e.Nodes) == 1 && e.Nodes[0].Roles == cluster.Client {
			n.confined |= paxos.SetOf(paxos.NodeID(e.Nodes[0].ID))
		}
	}
	return nil
}

// orderedIncarnation returns an incarnation that begins with a restart counter, so that receivers
// recognize a later run. The counter is at least the Unix time, so it also grows after a disk is
// lost. The rest is random, in case a copy of the state directory is started. See PROTOCOL.md,
// "Starts".
func orderedIncarnation(c *Config, states []*statedir.State, random uint32) (uint64, error) {
	seconds := min(c.Started, latestStart)
	if c.startedAt.IsZero() {
		start, err := statedir.CountStart(states, seconds)
		return start<<32 | uint64(random), err
	}
	fraction := uint64(c.startedAt.Nanosecond()) << 8 / 1e9
	ticks, err := statedir.CountStartTicks(states, seconds<<8|fraction)
	return ticks<<24 | uint64(random&(1<<24-1)), err
}

// latestStart caps the effect of a wrong clock on the 32-bit restart counter: 16 million restarts
// remain.
const latestStart = 1<<32 - 1<<24

// SetKeys rotates the keys of a node that was started with keys. Call it between two cycles.
func (n *Node) SetKeys(keys seal.Keys) {
	n.net.SetKeys(keys)
	if n.calls != nil {
		n.calls.SetKeys(keys)
	}
}
