package recovery

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/config"
	"wirepaxos/paxos/internal/found"
)

// A directory may be pinned to another cluster than the old one, usually to the one that an earlier
// run of this recovery made. The new pin ends that cluster, and none of its log is inherited.

// checkOthers refuses to end another cluster that may have answered clients, unless the operator
// has accepted a loss. base is the learner to suggest for --keep.
func (g *groupRecovery) checkOthers(base uint16) error {
	seen := map[uint64]bool{g.old.Cluster: true}
	for _, p := range g.pins {
		if seen[p.Cluster] {
			continue
		}
		seen[p.Cluster] = true
		c, err := g.countOther(p.Charter)
		var loss string
		switch {
		case c.ofClients > 0:
			loss = fmt.Sprintf("to which clients have written at least %d values", c.ofClients)
		case err != nil:
			loss = fmt.Sprintf("which may have values of clients in an unreadable log (%v)", err)
		case c.partial:
			loss = "which may have values of clients where its log is trimmed"
		default:
			continue
		}
		loss = fmt.Sprintf("%s holds another cluster, 0x%016x, %s", p.file.Dir(), p.Cluster, loss)
		if g.dirs.Keep == 0 {
			return fmt.Errorf("%s, and a recovery of cluster 0x%016x would drop them: go on with "+
				"that other cluster, or accept the loss with --keep %d; nothing was changed", loss,
				g.old.Cluster, base)
		}
		g.lose("%s: they are dropped, and its files stay", loss)
	}
	return nil
}

// countOther counts the values that this group of another cluster has chosen itself.
func (g *groupRecovery) countOther(c found.Charter) (count, error) {
	f, err := config.Complete(g.old, found.Charter{Servers: config.Servers(g.old)},
		found.Status{Charter: c})
	if err != nil {
		return count{}, err
	}
	groups := f.Split()
	k := slices.IndexFunc(groups, func(f *cluster.File) bool { return f.Group == g.old.Group })
	if k < 0 {
		return count{}, fmt.Errorf("it has no group %d", g.old.Group)
	}
	other := &groupRecovery{dirs: g.dirs, old: groups[k], pins: g.pins, output: io.Discard}
	defer other.close()
	if err := other.openAll(); err != nil {
		return count{}, err
	}
	branches, err := other.findBranches()
	for _, s := range branches {
		if c, err := s.countOwn(); err != nil || c.ofClients > 0 || c.partial {
			return c, err
		}
	}
	return count{}, err
}

// countOwn counts the values of a branch that its cluster did not inherit.
func (s *branch) countOwn() (count, error) {
	first := paxos.Instance(s.old.First)
	earliest := slices.MinFunc(s.learners,
		func(x, y *survivor) int { return cmp.Compare(x.oldest, y.oldest) })
	h, err := s.extend(earliest, noLimit)
	if err != nil {
		return count{}, err
	}
	c, err := s.count(earliest, h.more, func(r *paxos.Record) bool { return r.Instance >= first })
	c.partial = earliest.oldest > first || h.First < h.delivered
	return c, err
}
