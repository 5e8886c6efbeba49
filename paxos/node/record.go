package node

import (
	"context"
	"fmt"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// prepareRecords repairs the state records of the local nodes before any role reads them. It also
// sets up their change to format 2.
func (n *Node) prepareRecords(c *Config, states []*cluster.State) error {
	f, own := c.File, []*cluster.State(nil)
	for i, s := range states {
		if s == nil {
			continue
		}
		err := s.Repair(f, func(format string, args ...any) {
			c.warnf("node %d: %s", c.Nodes[i], fmt.Sprintf(format, args...))
		})
		if err != nil {
			return fmt.Errorf("node %d: %w", c.Nodes[i], err)
		}
		own = append(own, s)
	}
	if len(own) == 0 {
		return nil
	}
	n.recordWork = wal.NewWork(fmt.Sprint("node ", c.Nodes[0]), "cannot write its state record",
		func() error {
			for _, s := range own {
				if err := s.Upgrade(f); err != nil {
					return err
				}
			}
			return nil
		})
	return nil
}

// lockCheckInterval is how long a node may go on voting after its state directory was deleted.
const lockCheckInterval = 500 * time.Millisecond

// watchLocks stops the loop if a state directory or its lock is deleted or replaced, and returns
// why. Otherwise it returns nil when ctx ends.
func (p *Process) watchLocks(ctx context.Context) error {
	if len(p.states) == 0 {
		return nil
	}
	tick := time.NewTicker(lockCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		for _, s := range p.states {
			if err := s.CheckLock(); err != nil {
				p.Stop()
				return err
			}
		}
	}
}
