package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"strings"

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
	for _, n := range f.Acceptors() {
		address := addressOf(f, n)
		if list.At(address).ID != 0 {
			return list, f.NodeError(n, "", "%s is listed twice: give each replica its own",
				address)
		}
		list.Servers = append(list.Servers, found.Server{ID: n.ID, Address: address})
	}
	return list, nil
}

// addressOf returns the address of a node as cluster.ParseNode reads it.
func addressOf(f *cluster.File, n cluster.Node) string {
	if f.LinkLayer() == cluster.LinkEthernet {
		return n.MAC.String()
	}
	return net.JoinHostPort(n.Advertised(), fmt.Sprint(cmp.Or(n.Port, f.UDPPort)))
}

// Complete returns a copy of the file with the cluster id, settings, ids and identities of c. An
// initial member that is no longer listed stays an acceptor, since the first membership names it. A
// client adopts all servers of c, unlisted ones too, if they fit a cluster file.
func Complete(given *cluster.File, list, c found.Charter, client bool) (*cluster.File, error) {
	f := *given
	f.Cluster, f.Groups, f.Firsts, f.Nodes = c.Cluster, nil, nil, nil
	for _, setting := range c.Settings {
		key, value, _ := strings.Cut(setting, "=")
		for _, s := range pinnedSettings(&f) {
			if s.key == key && json.Unmarshal([]byte(value), s.field) != nil {
				return nil, fmt.Errorf("this release cannot read the cluster's %s", setting)
			}
		}
	}
	for _, server := range c.Servers {
		n, err := given.Node(list.At(server.Address).ID)
		if err != nil {
			n, err = cluster.ParseNode("replica@" + server.Address)
			if err != nil {
				return nil, fmt.Errorf("node %d of the cluster: %w", server.ID, err)
			}
			n.Roles |= cluster.Client
			if !client || len(c.Servers) > cluster.MaxAcceptors {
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
	return &f, f.Validate()
}
