package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos"
)

// Node returns the node with that id. The error lists the ids of the file.
func (f *File) Node(id uint16) (Node, error) {
	for _, n := range f.Nodes {
		if n.ID == id {
			return n, nil
		}
	}
	return Node{}, &Error{File: f.Name, Text: fmt.Sprintf("no node %d: %s", id,
		f.choices("nodes", f.having(0)))}
}

// Find returns the node that a user calls "acceptor 2": the node with that id and all of roles. In
// a paxos.conf every role has numbers of its own, so there it is the number in the acceptor's line;
// nodes that AddNode added go by their id. The error lists the numbers to choose from.
func (f *File) Find(roles Roles, number uint16) (Node, error) {
	if id, ok := f.names[confName{roles, number}]; ok {
		return f.Node(id)
	}
	if f.Cluster == 0 && roles == Client {
		return f.findClient(number)
	}
	known := f.having(roles)
	for _, n := range known {
		if _, named := f.confNameOf(n); n.ID == number && !named {
			return n, nil
		}
	}
	if n, err := f.Node(number); err == nil && f.names == nil {
		return Node{}, f.NodeError(n, "roles", "is %s, not %s: %s", n.Roles, roles,
			f.choices(roles.String(), known))
	}
	for i, n := range known {
		if name, ok := f.confNameOf(n); ok {
			known[i].ID = name.number
		}
	}
	return Node{}, &Error{File: f.Name, Text: fmt.Sprintf("no %s %d: %s", roles, number,
		f.choices(roles.String(), known))}
}

// choices tells a user which ids to choose from.
func (f *File) choices(what string, nodes []Node) string {
	if len(nodes) == 0 && f.names != nil {
		return "the file names none, add one with --node ROLE@ADDRESS on all machines"
	}
	if len(nodes) == 0 {
		return "the file names none, add a [[node]]"
	}
	ids := make([]string, len(nodes))
	for i, n := range nodes {
		ids[i] = strconv.Itoa(int(n.ID))
	}
	return fmt.Sprintf("choose from %s %s", what, strings.Join(ids, ", "))
}

// ParseIDs parses node ids with commas between them.
func ParseIDs(text string) (ids []uint16, err error) {
	for word := range strings.SplitSeq(text, ",") {
		id, err := strconv.ParseUint(strings.TrimSpace(word), 10, 16)
		if err != nil {
			return nil, fmt.Errorf("%s: %q is not a number: want one like 1, or 1,2,3", text, word)
		}
		ids = append(ids, uint16(id))
	}
	return ids, nil
}

// ParseNode parses a node for AddNode, as ROLE@MAC, ROLE@HOST or ROLE@HOST:PORT.
func ParseNode(text string) (n Node, err error) {
	name, address, ok := strings.Cut(text, "@")
	if !ok {
		return n, fmt.Errorf("want ROLE@MAC, ROLE@IP or ROLE@IP:PORT, say learner@02:00:00:00:00:05")
	}
	role, err := ParseRole(name)
	if err != nil {
		return n, err
	}
	n = NewNode(0, role)
	mac, err := ParseMAC(address)
	if err == nil {
		n.MAC = mac
	} else if n.SetAddress(address) != nil {
		return n, fmt.Errorf("%q is neither a MAC, an IP address nor a host name", address)
	}
	return n, nil
}

// firstAdded is the first id that AddNode gives out. A paxos.conf uses only ids below it.
const firstAdded = 49

// AddNode adds a node that the file does not name and returns its id. An ID of 0 takes the first
// free id from 49 up, or else from 1 up. Every process that is to know the node must add the same
// nodes in the same order. On an error the file is unchanged.
func (f *File) AddNode(n Node) (uint16, error) {
	if n.ID == 0 {
		n.ID = f.freeID()
		if n.ID == 0 {
			return 0, &Error{File: f.Name, Text: fmt.Sprintf(
				"no node id is free: a cluster has at most %d nodes", paxos.MaxNodes-1)}
		}
	}
	before := f.Nodes
	f.Nodes = append(slices.Clone(before), n)
	if err := f.Validate(); err != nil {
		f.Nodes = before
		return 0, err
	}
	return n.ID, nil
}

// freeID returns the id of the next added node, or 0 if there is none.
func (f *File) freeID() uint16 {
	for i := range paxos.MaxNodes - 1 {
		id := uint16(1 + (firstAdded-1+i)%(paxos.MaxNodes-1))
		if !slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.ID == id }) {
			return id
		}
	}
	return 0
}

// Members returns the nodes by role, as the protocol takes them.
func (f *File) Members() paxos.Members {
	ids := func(nodes []Node) (ids []paxos.NodeID) {
		for _, n := range nodes {
			ids = append(ids, paxos.NodeID(n.ID))
		}
		return ids
	}
	m := paxos.Members{Acceptors: ids(f.Acceptors()), Proposers: ids(f.Proposers()),
		Learners: ids(f.Learners()), Durable: f.Storage == StorageWAL,
		First: paxos.Instance(f.First)}
	for _, n := range f.Acceptors() {
		if n.Spare {
			m.Spares |= paxos.SetOf(paxos.NodeID(n.ID))
		}
	}
	for _, n := range f.Retired {
		m.Retired |= paxos.SetOf(paxos.NodeID(n.ID))
	}
	return m
}
