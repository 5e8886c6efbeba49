package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// pinnedSetting is a setting that is fixed at bootstrap. Nodes that join later adopt it.
type pinnedSetting struct {
	key   string
	field any // points into a cluster.File
}

func pinnedSettings(f *cluster.File) []pinnedSetting {
	return []pinnedSetting{{"storage", &f.Storage}, {"window", &f.Window},
		{"distance", &f.Distance}, {"max_value", &f.MaxValue}, {"sessions", &f.Sessions},
		{"session_idle", &f.SessionIdle}, {"group", &f.Group}, {"groups", &f.Groups},
		{"first", &f.First}, {"firsts", &f.Firsts}}
}

// Settings returns the settings of f that are fixed at bootstrap, as key=value.
func Settings(f *cluster.File) (settings []string) {
	for _, s := range pinnedSettings(f) {
		value, _ := json.Marshal(s.field) // numbers, strings and lists of numbers
		settings = append(settings, s.key+"="+string(value))
	}
	return settings
}

// Charter returns the bootstrap configuration of a file without a cluster id: its replicas and
// settings.
func Charter(f *cluster.File) (bootstrap.Charter, error) {
	list := bootstrap.Charter{Settings: Settings(f)}
	for _, n := range f.Nodes {
		if n.Roles != cluster.Client && (!n.Roles.Has(cluster.Replica) || n.Spare) {
			return list, f.NodeError(n, "roles", "a cluster without an id has only replicas and "+
				"clients, and no spares: make it a replica, or write a file with identities")
		}
	}
	for _, n := range Servers(f) {
		if list.At(n.Address).ID != 0 {
			twice, _ := f.Node(n.ID) // the file has it
			return list, f.NodeError(twice, "", "%s is listed twice: give each replica its own",
				n.Address)
		}
		list.Servers = append(list.Servers, n)
	}
	return list, nil
}

// Servers returns the ids and addresses of the file's acceptors.
func Servers(f *cluster.File) (all []bootstrap.Server) {
	for _, n := range f.Acceptors() {
		all = append(all, bootstrap.Server{ID: n.ID, Address: AddressOf(f, n)})
	}
	return all
}

// Defaults returns the settings with which f founds a cluster: values have at most
// paxos.MaxValueBytes, unless f sets a limit or has no space for such values.
func Defaults(f *cluster.File) []string {
	large := *f
	large.MaxValue = cmp.Or(f.MaxValue, paxos.MaxValueBytes)
	if large.Validate() != nil {
		return Settings(f)
	}
	return Settings(&large)
}

// AddressOf returns the address of a node as cluster.ParseNode reads it.
func AddressOf(f *cluster.File, n cluster.Node) string {
	if f.LinkLayer() == cluster.LinkEthernet {
		return n.MAC.String()
	}
	return net.JoinHostPort(n.Advertised(), fmt.Sprint(cmp.Or(n.Port, f.UDPPort)))
}

// Complete returns a copy of the file with the cluster id, settings and nodes of s. list is the
// Charter of the file. s.ID is 0 for a client.
func Complete(given *cluster.File, list bootstrap.Charter, s bootstrap.Status) (
	*cluster.File, error) {
	f := *given
	f.Cluster, f.Groups, f.Firsts, f.Seeds = s.Cluster, nil, nil, given.Acceptors()
	err := ReadSettings(&f, s.Settings)
	if err == nil {
		err = relist(&f, list, s, 0)
	}
	if err != nil {
		return nil, err
	}
	return &f, f.Validate()
}

// ReadSettings gives f the settings that Settings has returned for another file.
func ReadSettings(f *cluster.File, settings []string) error {
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		for _, s := range pinnedSettings(f) {
			if s.key == key && json.Unmarshal([]byte(value), s.field) != nil {
				return fmt.Errorf("this release cannot read the cluster's %s", setting)
			}
		}
	}
	return nil
}

// Relist returns a copy of one group's file with the nodes of s. The file has those of before.
func Relist(given *cluster.File, before bootstrap.Charter, s bootstrap.Status) (
	*cluster.File, error) {
	f := *given
	err := relist(&f, before, s, PortOffset(given, s.Charter))
	f.Charter = s.Encode()
	return &f, err
}

// PortOffset returns how far the UDP ports of the file's group lie above those that c lists.
func PortOffset(f *cluster.File, c bootstrap.Charter) uint16 {
	var all cluster.File
	_ = ReadSettings(&all, c.Settings) // Complete has read them
	return uint16(max(0, slices.Index(all.Groups, f.Group)))
}

// relist replaces the replicas of f, whose ids are as in list, by those of s.
//
// Without a roster the file says which servers are replicas. A founder that it does not list stays
// an acceptor, since the first membership names it. A client adopts all servers, if they fit.
//
// Nothing on a roster may keep a node from starting. So a replica whose address the file cannot
// have is left out, and is as good as silent.
func relist(f *cluster.File, list bootstrap.Charter, s bootstrap.Status, portOffset uint16) error {
	given := *f
	f.Nodes, f.Retired = nil, nil
	for _, server := range byAge(s) {
		own, hasRoster := server.ID == s.ID, s.Roster.Version != 0
		n, err := given.Node(list.At(server.Address).ID)
		if err != nil || n.Roles == cluster.Acceptor {
			n, err = ParseAddress(server.Address, portOffset)
			if !hasRoster && (s.ID != 0 || len(s.Servers) > paxos.MaxAcceptors) {
				n.Roles = cluster.Acceptor
			}
		}
		n.ID, n.Identity, n.Spare = server.ID, server.Identity, server.Identity == 0
		switch {
		case !own && hasRoster && (!s.Lists(n.ID) || err != nil || !fits(f, n)):
			if !n.Spare {
				f.Retired = append(f.Retired,
					cluster.Node{ID: n.ID, Roles: cluster.Acceptor, Identity: n.Identity})
			}
		case err != nil:
			return fmt.Errorf("node %d of the cluster: %w", n.ID, err)
		case !n.Spare || n.Roles != cluster.Acceptor:
			f.Nodes = append(f.Nodes, n)
		}
	}
	byID := func(a, b cluster.Node) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortFunc(f.Nodes, byID)
	slices.SortFunc(f.Retired, byID)
	for _, n := range given.Nodes {
		if n.Roles == cluster.Client {
			f.Nodes = append(f.Nodes, n)
		}
	}
	return nil
}

// byAge returns the servers of s: the node itself, and then the others as they were added.
func byAge(s bootstrap.Status) []bootstrap.Server {
	age := func(n bootstrap.Server) int {
		if n.ID == s.ID {
			return -1
		}
		return int(s.Roster.Of(paxos.NodeID(n.ID)).Since)
	}
	return slices.SortedStableFunc(slices.Values(s.Servers),
		func(a, b bootstrap.Server) int { return cmp.Compare(age(a), age(b)) })
}

// fits reports whether f, which has only replicas so far, can have n at an endpoint of its own. A
// node that was removed keeps a place for itself, so the last of seven others does not fit.
func fits(f *cluster.File, n cluster.Node) bool {
	isValid := func(nodes []cluster.Node) bool {
		trial := *f
		trial.Nodes, trial.Retired = slices.Clone(nodes), nil
		for i := range nodes {
			trial.Nodes[i].Spare = false // a file needs a voter, and all founders may have left
		}
		return trial.Validate() == nil && len(trial.Endpoints()) == len(nodes)
	}
	return isValid(append(slices.Clip(f.Nodes), n)) || !isValid(f.Nodes) // n is not the cause
}

// CheckNew returns an error if the nodes of a cluster could not have a new replica at an address.
// f is the file of one group, and has the members of c.
func CheckNew(f *cluster.File, c bootstrap.Charter, address string) error {
	all := *f
	all.UDPPort -= PortOffset(f, c)
	all.Nodes, all.Retired = nil, nil
	err := ReadSettings(&all, c.Settings) // it has all groups again
	for i, server := range append(c.Current().Servers, bootstrap.Server{Address: address}) {
		n, wrong := ParseAddress(server.Address, 0)
		n.ID = uint16(i + 1)
		switch isNew := server.ID == 0; {
		case wrong == nil && fits(&all, n):
			all.Nodes = append(all.Nodes, n)
		case isNew && i < paxos.MaxAcceptors:
			return fmt.Errorf("%s would share a port or a queue with a member, in one of the "+
				"cluster's groups: give the new member an address of its own", address)
		}
	}
	return err
}

// ParseAddress returns a replica at an address of a list of peers.
func ParseAddress(address string, portOffset uint16) (cluster.Node, error) {
	n, err := cluster.ParseNode("replica@" + address)
	if n.Port != 0 {
		n.Port += portOffset
	}
	n.Roles |= cluster.Client
	return n, err
}
