package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
)

// A cluster that bootstrapped itself has a pin in each directory. Its file is then only a hint: the
// latest roster says which replicas there are. The recovery pins the new cluster with that roster.

const repinnedText = `
Next: stop what still runs of the old cluster. These directories now hold the
new cluster: start their nodes by the same --peers line as before. They need
no cluster file. Once they run, empty the state directories of all other
members, and start those too. They fetch the state, and are spares until
"admin members add ID" gives each a vote. When all have the state, you may
delete the old files, c%016x-*,
unless another disk of the old cluster may still turn up.
If you only try out a backup, do none of this: recover a new copy with --drill.
`

const againText = `
Cluster 0x%016x came from an earlier recovery, of 0x%016x.
This run has continued it, and has not repeated that recovery. To repeat it, see
"If another disk turns up" in RUNBOOK.md.
`

const drillText = `
Next: start node %d on this machine, from %s,
with only its new address in --peers. It is the only member of a cluster of its
own. Change nothing on the machines of the original cluster.
`

// pin is the bootstrap state of a directory.
type pin struct {
	file *storage.Pin
	bootstrap.Status
	hasState bool // the recovery has written the state of the new cluster there
}

type pins []pin

// openFounded is statedir.OpenFounded, but adds no file to a directory without bootstrap state.
func openFounded(dir string) (*statedir.State, error) {
	names, err := listDir(dir)
	if err != nil {
		return nil, fmt.Errorf("state directory %s cannot be read: %w", dir, errors.Unwrap(err))
	}
	isFounded := func(name string) bool { return strings.HasPrefix(name, "founded.") }
	if !slices.ContainsFunc(names, isFounded) {
		return nil, nil
	}
	return statedir.OpenFounded(dir)
}

// openPins locks and reads the pins that the directories have. Close them after an error too.
func (d *StateDirs) openPins() (all pins, err error) {
	for i := 0; i < len(d.Names) && d.Founded != nil; i++ {
		state, err := d.Founded(d.Names[i])
		if err != nil {
			return all, err
		}
		if state == nil {
			continue
		}
		file, kept, err := storage.ReadPin(state)
		switch {
		case errors.Is(err, storage.ErrNoPin):
		case err != nil:
			return all, err
		case kept == nil || kept.Phase < bootstrap.Pinned:
			file.Close()
		default:
			all = append(all, pin{file: file, Status: *kept})
		}
	}
	if d.Drill && len(all) == 0 {
		return nil, errors.New("--drill takes the directory of a node that ran with --peers. " +
			"With a cluster file, leave it out, and give the nodes other addresses in the new file")
	}
	if d.PeersOnly && len(all) == 0 {
		return nil, errors.New("no directory has the state record of a node that ran with " +
			"--peers, so the new cluster needs a file: name the old one with --from, and the new " +
			`one with --out (RUNBOOK.md, "Recovery with a cluster file"); nothing was changed`)
	}
	return all, nil
}

func (all pins) close() {
	for _, p := range all {
		p.file.Close()
	}
}

// latest returns the charter with the latest roster of a cluster. Its version is 0 if no pin has
// one. The pins are of another cluster if a recovery is repeated.
func (all pins) latest(cluster uint64) (c bootstrap.Charter) {
	for _, p := range all {
		if p.Cluster == cluster && p.Roster.Version > c.Roster.Version {
			c = p.Charter
		}
	}
	return c
}

// relisted returns a copy of f with the members of c.
func relisted(f *cluster.File, c bootstrap.Charter) (*cluster.File, error) {
	next, err := config.Relist(f, bootstrap.Charter{Servers: config.Servers(f)},
		bootstrap.Status{Charter: c})
	next.Charter = f.Charter
	return next, err
}

// nodes returns the nodes of a file, and those of the directories that it lacks.
func (all pins) nodes(f *cluster.File) []cluster.Node {
	nodes := slices.Clone(f.Nodes)
	for _, p := range all {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.ID == p.ID }) {
			nodes = append(nodes, cluster.NewNode(p.ID, cluster.Replica))
		}
	}
	return nodes
}

// repin pins the cluster of f in all directories, and gives f its members. roster is the latest of
// the old cluster, and voters are its last voters. It returns the pins of the members.
//
// The available members that voted last become the first membership, or all available members if
// none did. The others are spares: one that returns with an empty disk needs no identity in a file.
//
// After an error it calls discard, which frees space, and then restores the pins.
func (d *StateDirs) repin(all pins, from, f *cluster.File, roster wire.Roster,
	voters paxos.NodeSet, discard func()) (pins, error) {
	if d.Drill {
		roster = wire.Roster{Version: 1}.With(
			wire.Replica{Node: paxos.NodeID(all[0].ID), Since: 1, Address: all[0].address()})
	}
	c, members := all.members(roster)
	c.Cluster, c.Settings = f.Cluster, config.Settings(f)
	c.Origin = all.origin(from.Cluster, d.now)
	voted := func(p pin) bool { return voters.Has(paxos.NodeID(p.ID)) }
	for i := range c.Servers {
		n := &c.Servers[i]
		n.Identity = 0
		for _, p := range members {
			if p.ID == n.ID && (voted(p) || !slices.ContainsFunc(members, voted)) {
				n.Identity = p.Identity
			}
		}
	}
	next, err := relisted(f, c)
	for i := 0; i < len(all) && err == nil; i++ {
		err = all[i].keepFile(from)
	}
	for i := 0; i < len(all) && err == nil; i++ {
		if err = all[i].file.Save(all[i].in(c)); err != nil {
			discard()
			return nil, all[:i+1].restore(err)
		}
	}
	*f = *next
	return members, err
}

// keepFile keeps the old cluster's file, so that the recovery can be repeated after a start has
// replaced founded.toml. A later recovery replaces founded.old.toml, but not the other copy.
func (p pin) keepFile(old *cluster.File) error {
	if err := p.file.Update(fmt.Sprintf("old-%016x.toml", old.Cluster), old.Encode()); err != nil {
		return err
	}
	return p.file.Update("old.toml", old.Encode())
}

// noteEarlierRecovery returns a note if the old cluster was itself recovered, or else "".
func (all pins) noteEarlierRecovery(old uint64) string {
	for _, p := range all {
		if p.Cluster == old && p.Origin.Parent != 0 {
			return fmt.Sprintf(againText, old, p.Origin.Parent)
		}
	}
	return ""
}

// origin returns the origin of a cluster that is recovered from the cluster old. The pin with the
// latest roster knows best which founders have moved or left.
func (all pins) origin(old, now uint64) bootstrap.Origin {
	if c := all.latest(old); c.Roster.Version != 0 {
		return c.OriginOfRecovery(old, now)
	}
	return all[0].OriginOfRecovery(old, now)
}

// restore pins the old cluster again after an error, which it returns.
func (all pins) restore(err error) error {
	for _, p := range all {
		if p.file.Save(p.Status) != nil {
			err = fmt.Errorf("%w; start no node from %s until this command has succeeded", err,
				p.file.Dir())
		}
	}
	return err
}

// members returns the servers and the roster of the new cluster, and the pins of its members. A
// node that was removed gives its data and stays out, unless no member is left.
func (all pins) members(roster wire.Roster) (bootstrap.Charter, pins) {
	if roster.Version == 0 {
		return all.longestList(), all.onePerNode()
	}
	for _, e := range roster.Replicas {
		if e.Goal == wire.GoalLeave {
			roster = roster.Without(e.Node)
		}
	}
	members := slices.DeleteFunc(slices.Clone(all),
		func(p pin) bool { return !p.Adopt(roster).Lists(p.ID) }).onePerNode()
	if len(members) == 0 {
		members = all.onePerNode()
		members = members[:min(len(members), paxos.MaxAcceptors)]
	}
	// The log of the new cluster has no roster yet, so its leader proposes this one as the first.
	first := wire.Roster{Version: 1}
	add := func(id paxos.NodeID, address string) {
		if !first.Has(id) && first.At(address).Node == 0 &&
			len(first.Replicas) < paxos.MaxAcceptors {
			first = first.With(wire.Replica{Node: id, Since: 1, Address: address})
		}
	}
	for _, p := range members {
		id := paxos.NodeID(p.ID)
		if roster.Has(id) {
			roster = roster.Moved(id, p.address())
		}
		add(id, p.address())
	}
	for _, e := range roster.Replicas {
		add(e.Node, e.Address)
	}
	return bootstrap.Status{}.Adopt(first).Charter, members
}

// onePerNode chooses among the directories of each node, since only one of them can vote. It takes
// the last one that has the state, or else the last one.
func (all pins) onePerNode() (chosen pins) {
	for _, p := range all {
		i := slices.IndexFunc(chosen, func(c pin) bool { return c.ID == p.ID })
		if i < 0 {
			chosen = append(chosen, p)
		} else if p.hasState || !chosen[i].hasState {
			chosen[i] = p
		}
	}
	return chosen
}

// noteState records that a directory has got the state of the new cluster.
func (all pins) noteState(dir string) {
	for i := range all {
		if all[i].file.Dir() == dir {
			all[i].hasState = true
		}
	}
}

// whichToStart has a line for each further directory of a member.
func (all pins) whichToStart(members pins) (text string) {
	for _, m := range members {
		for _, p := range all {
			if p.ID == m.ID && p.file != m.file {
				text += fmt.Sprintf("Start node %d from %s, and never from %s.\n", m.ID,
					m.file.Dir(), p.file.Dir())
			}
		}
	}
	return text
}

// longestList returns the servers of a cluster without a roster. Ids are never forgotten there, so
// the longest list is the latest.
func (all pins) longestList() bootstrap.Charter {
	var available []bootstrap.Status
	for _, p := range all {
		available = append(available, p.Status)
	}
	latest := slices.MaxFunc(available,
		func(a, b bootstrap.Status) int { return len(a.Servers) - len(b.Servers) })
	return bootstrap.Charter{Servers: slices.Clone(latest.Current().Including(available).Servers)}
}

func (p pin) address() string { return p.Node(p.ID).Address }

// in returns the status of the pin's node in the new cluster.
func (p pin) in(c bootstrap.Charter) bootstrap.Status {
	s := bootstrap.Status{Phase: bootstrap.Begun, ID: p.ID, Identity: p.Identity, Charter: c}
	if c.Roster.Version == 0 {
		return s
	}
	own := bootstrap.Server{ID: p.ID, Identity: c.Node(p.ID).Identity, Address: p.address()}
	s.Servers, s.Roster = append([]bootstrap.Server{own}, c.Servers...), wire.Roster{Version: 1}
	return s.Adopt(c.Roster)
}
