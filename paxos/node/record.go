package node

import (
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// prepareRecords repairs the state records of the local nodes before any role reads them. It
// creates those that are missing, from the files of format 1 if there are any. If the disk refuses
// that, the nodes start with the files that they have, and recordWork keeps trying.
//
// A process of clients gets no record. It only counts its starts, perhaps in the directory of a
// replica, whose identity and pin a record would take over.
func (n *Node) prepareRecords(c *Config, states []*statedir.State) error {
	f, own := c.File, []*statedir.State(nil)
	for i, s := range states {
		if s == nil {
			continue
		}
		if err := s.CheckNotEnded(f); err != nil {
			return fmt.Errorf("node %d: %w", c.Nodes[i], err)
		}
		err := s.Repair(f, func(format string, args ...any) {
			c.warn("node %d: %s", c.Nodes[i], fmt.Sprintf(format, args...))
		})
		if err != nil {
			return fmt.Errorf("node %d: %w", c.Nodes[i], err)
		}
		own = append(own, s)
	}
	upgrade := func() error {
		for _, s := range own {
			if err := cmp.Or(s.Upgrade(f), s.KeepRecovered(f)); err != nil {
				return err
			}
		}
		return nil
	}
	serves := slices.ContainsFunc(f.Nodes, func(node cluster.Node) bool {
		return node.Roles != cluster.Client && slices.Contains(c.Nodes, node.ID)
	})
	if serves && upgrade() != nil {
		n.disk.recordWork = wal.NewWork(fmt.Sprint("node ", c.Nodes[0]),
			"cannot write its state record", upgrade)
	}
	return nil
}
