package move

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// checkSource refuses a server that does not have all keys, or that is a store. It warns of a
// replica.
func (f *follower) checkSource() error {
	name := f.source.name
	info, err := f.source.info("server")
	if err != nil {
		return err
	}
	if _, ok := info["paxoskv_version"]; ok {
		return fmt.Errorf("%s is a paxoskv: export it, and import the file", name)
	}
	switch cmp.Or(info["redis_mode"], info["server_mode"]) {
	case "cluster":
		f.inCluster = true
		if err := checkShard(f.source); err != nil {
			return err
		}
	case "sentinel":
		return fmt.Errorf("%s is a Sentinel: name the server that it watches", name)
	}
	f.atStart, _ = f.source.replication() // a hosted server may not tell
	switch {
	case f.atStart.linkDown:
		f.Warn("%s is a replica, and has lost its master %s", name, f.atStart.primary)
	case f.atStart.primary != "":
		f.Warn("%s is a replica of %s, and may lack its latest writes", name, f.atStart.primary)
	}
	return nil
}

// shardsInTurn is the way in for a cluster of several shards.
const shardsInTurn = `stop the clients, save each master's keys with "redis-cli --rdb", and ` +
	"import these files in turn with --add"

// checkShard fails unless a node of a cluster has all of the cluster's keys.
func checkShard(l *link) error {
	reply, err := l.do("CLUSTER", "NODES")
	if err != nil {
		return fmt.Errorf("cannot count the shards of the cluster: %w: allow that command, or %s",
			err, shardsInTurn)
	}
	if err := onlyShard(fmt.Sprint(reply)); err != nil {
		return fmt.Errorf("%s is a node of a cluster %w", l.name, err)
	}
	return nil
}

// The fields of a line of CLUSTER NODES.
const (
	nodeID      = 0
	nodeFlags   = 2
	nodePrimary = 3 // the id of a replica's master
	nodeSlots   = 8 // and all later fields
)

// onlyShard reads a reply to CLUSTER NODES. It fails unless the node that replied, or its master,
// is the only one with slots.
func onlyShard(nodes string) error {
	var owners, own []string
	for line := range strings.Lines(nodes) {
		fields := strings.Fields(line)
		if len(fields) > nodeSlots {
			owners = append(owners, fields[nodeID])
		}
		if len(fields) > nodePrimary && strings.Contains(fields[nodeFlags], "myself") {
			own = []string{fields[nodeID], fields[nodePrimary]}
		}
	}
	switch {
	case len(owners) > 1:
		return fmt.Errorf("of %d shards, and has only some of its keys: %s", len(owners),
			shardsInTurn)
	case strings.Contains(nodes, "->-"), strings.Contains(nodes, "-<-"):
		return errors.New("that is moving a slot: import when it has finished")
	case len(owners) == 0 || !slices.Contains(own, owners[0]):
		return errors.New("in which it serves no slots: name a node that does")
	}
	return nil
}
