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
	"wirepaxos/paxos/internal/found"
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
func Charter(f *cluster.File) (found.Charter, error) {
	list := found.Charter{Settings: Settings(f)}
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
func Servers(f *cluster.File) (all []found.Server) {
	for _, n := range f.Acceptors() {
		all = append(all, found.Server{ID: n.ID, Address: AddressOf(f, n)})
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
func Complete(given *cluster.File, list found.Charter, s found.Status) (*cluster.File, error) {
	f := *given
	f.Cluster, f.Groups, f.Firsts, f.Seeds = s.Cluster, nil, nil, given.Acceptors()
	err := readSettings(&f, s.Settings)
	if err == nil {
		err = relist(&f, list, s, 0)
	}
	if err != nil {
		return nil, err
	}
	return &f, f.Validate()
}

func readSettings(f *cluster.File, settings []string) error {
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
func Relist(given *cluster.File, before found.Charter, s found.Status) (*cluster.File, error) {
	f := *given
	err := relist(&f, before, s, PortOffset(given, s.Charter))
	f.Charter = s.Encode()
	return &f, err
}

// PortOffset returns how far the UDP ports of the file's group lie above those that c lists.
func PortOffset(f *cluster.File, c found.Charter) uint16 {
	var all cluster.File
	_ = readSettings(&all, c.Settings) // Complete has read them
	return uint16(max(0, slices.Index(all.Groups, f.Group)))
}

// relist replaces the replicas of f, whose ids are as in list, by those of s.
//
// Without a roster the file says which servers are replicas. A founder that it does not list stays
// an acceptor, since the first membership names it. A client adopts all servers, if they fit.
func relist(f *cluster.File, list found.Charter, s found.Status, portOffset uint16) error {
	given := *f
	f.Nodes, f.Retired = nil, nil
	others := 0
	for _, server := range s.Servers {
		own, member := server.ID == s.ID, s.Lists(server.ID)
		if member && !own && s.Roster.Version != 0 {
			others++ // a removed node keeps a place for itself
			member = s.ID == 0 || others < paxos.MaxAcceptors
		}
		if !member && !own {
			if server.Identity != 0 {
				f.Retired = append(f.Retired,
					cluster.Node{ID: server.ID, Roles: cluster.Acceptor, Identity: server.Identity})
			}
			continue
		}
		n, err := given.Node(list.At(server.Address).ID)
		if err != nil || n.Roles == cluster.Acceptor {
			n, err = ParseAddress(server.Address, portOffset)
			if err != nil {
				return fmt.Errorf("node %d of the cluster: %w", server.ID, err)
			}
			if s.Roster.Version == 0 && (s.ID != 0 || len(s.Servers) > paxos.MaxAcceptors) {
				n.Roles = cluster.Acceptor
			}
		}
		n.ID, n.Identity, n.Spare = server.ID, server.Identity, server.Identity == 0
		if !n.Spare || n.Roles != cluster.Acceptor {
			f.Nodes = append(f.Nodes, n)
		}
	}
	for _, n := range given.Nodes {
		if n.Roles == cluster.Client {
			f.Nodes = append(f.Nodes, n)
		}
	}
	return nil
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
