package node

import (
	"cmp"
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// A proposer's maximum instances in flight beyond those in the congestion window, by batching mode.
// They must fit the receivers' rings.
const (
	inFlightInstances = 512  // an instance fills a frame; a larger value counts as its frames
	inFlightFrame     = 2048 // instances share frames
	inFlightOff       = 256  // each instance has a frame

	inFlightBytes = 1 << 21 // of instances that fill long frames
)

// proposerRole is a proposer and the rounds that it reserves in its state directory.
type proposerRole struct {
	*localRole
	*paxos.Proposer
	rounds struct{ atLeast, first, limit uint64 }
}

func (n *Node) addProposer(c *Config, l *localNode, s *statedir.State) error {
	f := c.File
	pc := paxos.ProposerConfig{
		ID: l.id, Members: f.Members(), Window: int(f.Window),
		ValueBytes: c.Sizes.ProposerBytes, QueueBytes: c.Sizes.Queue, MTU: n.mtu,
		MaxValue: config.MaxValue(f, n.mtu), SlowAfter: int64(f.Timing.SlowAfter),
		DropSlow:  f.SlowLearner == cluster.SlowDrop,
		Heartbeat: int64(f.Timing.Heartbeat), Retry: int64(f.Timing.Retry),
		LeaderTimeout: int64(f.Timing.LeaderTimeout),
		Lease:         int64(f.Timing.Lease), Seed: c.Draw(), Confined: n.confined,
		MissingAfter: c.MissingAfter, Links: &n.links, Pool: n.pool,
		Memory: c.Memory, LongBatch: config.LongBatch(f, &c.Sizes),
		Distance:  paxos.Instance(cmp.Or(f.Distance, f.Window)),
		MarksRuns: f.Storage == cluster.StorageWAL,
	}
	if f.SlowLearner != cluster.SlowHold {
		pc.MaxLag = int(f.ValueBytes / 4 * 3) // acceptors are full at seven eighths
	}
	switch f.Batch {
	case cluster.BatchInstance:
		pc.Batch, pc.InFlight = paxos.BatchInstance, min(inFlightInstances, inFlightBytes/n.mtu)
	case cluster.BatchFrame:
		pc.Batch, pc.InFlight = paxos.BatchFrame, inFlightFrame
	default:
		pc.Batch, pc.InFlight = paxos.BatchOff, inFlightOff
	}
	if c.Sizes.InFlight != 0 {
		pc.InFlight = c.Sizes.InFlight
	}
	r := &proposerRole{Proposer: paxos.NewProposer(pc, c.Now)}
	r.RecordPositions(&l.heard)
	if err := firstRounds(r.Proposer, s, c.Sizes.Rounds); err != nil {
		return fmt.Errorf("proposer %d cannot lead: %w", l.id, err)
	}
	l.proposer = r
	n.roles.proposers = append(n.roles.proposers, r)
	r.localRole = n.addRole(c, l, cluster.Proposer, r, s)
	block := c.Sizes.Rounds
	r.stateWrite = wal.NewWork(fmt.Sprintf("proposer %d", l.id), "cannot lead", func() (err error) {
		r.rounds.first, r.rounds.limit, err = s.ReserveRounds(r.rounds.atLeast, block)
		return err
	})
	return nil
}

// firstRounds reserves a proposer's first ballot rounds before the loop runs, so that startup fails
// if the state directory is not writable.
func firstRounds(p *paxos.Proposer, s *statedir.State, block uint64) error {
	first, limit, err := s.ReserveRounds(1, block)
	if err != nil {
		return err
	}
	p.GrantRounds(first, limit)
	return nil
}

func (r *proposerRole) before(*Node) bool { return true }

func (r *proposerRole) after(n *Node) bool {
	r.due = r.Deadline()
	n.grantRounds(r)
	return false
}

// grantRounds reserves the rounds that a proposer asks for, and grants them once that is on disk.
func (n *Node) grantRounds(r *proposerRole) {
	atLeast, want := r.WantRounds()
	if !want {
		return
	}
	if !r.stateWrite.Running() {
		r.rounds.atLeast = atLeast
	}
	if !r.stateWrite.Poll(n.now, n.disk.startWrite) {
		return
	}
	if r.rounds.first < r.rounds.atLeast {
		panic(fmt.Sprintf("proposer %d: round %d is reserved, but those below %d may be in use",
			r.node, r.rounds.first, r.rounds.atLeast))
	}
	r.GrantRounds(r.rounds.first, r.rounds.limit)
}
