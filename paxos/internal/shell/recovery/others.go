package recovery

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// A directory may hold another cluster than the old one, usually the one that an earlier run of
// this recovery made. The new cluster takes its place. What it has chosen itself is lost, and so is
// what the earlier run had found in directories that this one is not given (N8).

// otherCluster is such a cluster.
type otherCluster struct {
	id           uint64
	dir          string
	path         string // of a file from which it can be recovered
	isEarlierRun bool
	file         *cluster.File // of this group
	err          error         // why there is no file
}

// checkOthers refuses to end another cluster with values of clients that the history h lacks,
// unless the operator has accepted a loss.
func (s *branch) checkOthers(h *timeline) error {
	recovered, err := s.recoveredOthers()
	if err != nil {
		return err
	}
	seen := map[uint64]bool{s.old.Cluster: true}
	for _, o := range append(s.pinnedOthers(), recovered...) {
		if seen[o.id] {
			continue
		}
		seen[o.id] = true
		holds := fmt.Sprintf("%s holds another cluster, 0x%016x", o.dir, o.id)
		advice := "recover that one with --from " + o.path
		if o.isEarlierRun {
			holds += ", from an earlier run of this recovery"
			advice = "go on with that cluster, name any further directory that the earlier run had"
		}
		loss := describeLoss(s.countOther(o, h))
		switch {
		case loss != "" && s.dirs.Keep == 0:
			return fmt.Errorf("%s, %s, and this recovery of cluster 0x%016x would drop them: %s, "+
				"or accept the loss with --keep %d; nothing was changed", holds, loss,
				s.old.Cluster, advice, h.base.id)
		case loss != "":
			s.lose("%s, %s: they are dropped, and its files stay", holds, loss)
		case o.isEarlierRun:
			s.printf("this run replaces an earlier recovery, 0x%016x: start no node from a "+
				"directory that only the earlier run was given", o.id)
		}
	}
	return nil
}

// pinnedOthers returns the clusters that the directories have pinned, except the old one.
func (s *branch) pinnedOthers() (others []otherCluster) {
	for _, p := range s.pins {
		if p.Cluster == s.old.Cluster {
			continue
		}
		o := otherCluster{id: p.Cluster, dir: p.file.Dir(), path: p.file.Dir() + "/founded.toml",
			isEarlierRun: p.Origin.Parent == s.old.Cluster}
		o.file, o.err = config.Complete(s.old, bootstrap.Charter{Servers: config.Servers(s.old)},
			bootstrap.Status{Charter: p.Charter})
		if o.err == nil {
			o.file, o.err = o.file.ForGroup(s.old.Group)
		}
		others = append(others, o)
	}
	return others
}

// recoveredOthers returns the clusters with a cluster file that earlier recoveries have made of the
// old one, or of its successors. They begin later than the old one, and have one of its nodes.
func (s *branch) recoveredOthers() (others []otherCluster, err error) {
	for _, r := range s.survivors {
		copies, err := r.Recovered(s.old.Group)
		if err != nil {
			return nil, err
		}
		for _, c := range copies {
			if c.Err != nil || (c.File.First > s.old.First && shareNode(c.File, s.old)) {
				others = append(others, otherCluster{id: c.Cluster, dir: r.dir, path: c.Path,
					isEarlierRun: c.Err == nil, file: c.File, err: c.Err})
			}
		}
	}
	return others, nil
}

// shareNode reports whether two files have a node with the same id and identity or address.
func shareNode(a, b *cluster.File) bool {
	return slices.ContainsFunc(a.Nodes, func(n cluster.Node) bool {
		m, err := b.Node(n.ID)
		sameIdentity := n.Identity != 0 && n.Identity == m.Identity
		sameAddress := config.AddressOf(a, n) == config.AddressOf(b, m)
		return err == nil && n.Roles != cluster.Client && (sameIdentity || sameAddress)
	})
}

// describeLoss describes the result of countOther. It returns "" if nothing is lost.
func describeLoss(c count, err error) string {
	switch {
	case c.ofClients > 0:
		return fmt.Sprintf("with at least %d values that clients have written", c.ofClients)
	case err != nil:
		return fmt.Sprintf("which may have values of clients in an unreadable log (%v)", err)
	case c.partial:
		return "which may have values of clients where its log is trimmed"
	}
	return ""
}

// countOther counts the values that this group of another cluster has, and the history h lacks.
func (s *branch) countOther(o otherCluster, h *timeline) (count, error) {
	if o.err != nil {
		return count{}, o.err
	}
	other := &groupRecovery{dirs: s.dirs, old: o.file, pins: s.pins, output: io.Discard}
	defer other.close()
	if err := other.openAll(); err != nil {
		return count{}, err
	}
	first := paxos.Instance(other.old.First)
	missingFrom := first
	if s.dirs.Before == 0 { // else the operator has chosen where h ends
		missingFrom = min(first, h.First)
	}
	isMissing := func(r *paxos.Record) bool {
		return r.Instance >= missingFrom || s.contradicts(h, r)
	}
	branches, err := other.findBranches()
	for _, b := range branches {
		c, err := b.countFrom(missingFrom, isMissing)
		if err != nil || c.ofClients > 0 || c.partial {
			return c, err
		}
	}
	return count{partial: len(branches) == 0 && missingFrom < first}, err
}

// contradicts reports whether the history h has another batch in a record's instance.
func (s *branch) contradicts(h *timeline, r *paxos.Record) bool {
	tail := h.First - paxos.Instance(len(h.more))
	switch {
	case r.Instance >= h.First:
		return false
	case r.Instance >= tail:
		return !bytes.Equal(h.more[r.Instance-tail].Data, r.Data)
	}
	return s.conflicts(r.Instance, xxhash.Sum64(r.Data))
}

// countFrom counts the values of a branch in the records that are selected. The count is partial
// unless the logs have all instances from the given one on.
func (s *branch) countFrom(from paxos.Instance, selects func(*paxos.Record) bool) (count, error) {
	earliest := slices.MinFunc(s.learners,
		func(x, y *survivor) int { return cmp.Compare(x.oldest, y.oldest) })
	h, err := s.extend(earliest, noLimit)
	if err != nil {
		return count{}, err
	}
	c, err := s.count(earliest, h.more, selects)
	c.partial = earliest.oldest > from || h.First < h.delivered
	return c, err
}
