package bootstrap

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// NewMember is the reason why a node that was added to the roster does not vote at its first start.
// That is no fault.
const NewMember = "it is new, and was added: it votes once it has caught up. No action is " +
	"needed, unless `wirepaxos admin status` calls it a spare"

// A Status carries the latest roster that its node knows. The roster's replicas are among the
// Servers, and the last word of the settings names them: "roster=7/2:1,4:3" is version 7, with node
// 2 since version 1 and node 4 since version 3. Older releases skip that word.
const rosterKey = "roster="

func (c Charter) rosterWord() string {
	var ids []string
	for _, e := range c.Roster.Replicas {
		ids = append(ids, decimal(e.Node)+":"+decimal(e.Since))
	}
	return rosterKey + decimal(c.Roster.Version) + "/" + strings.Join(ids, ",")
}

// takeRoster moves the roster out of the settings, and reports whether the result is valid.
func (c *Charter) takeRoster() bool {
	last := len(c.Settings) - 1
	if last < 0 || !strings.HasPrefix(c.Settings[last], rosterKey) {
		return true
	}
	version, ids, _ := strings.Cut(c.Settings[last][len(rosterKey):], "/")
	c.Settings = c.Settings[:last]
	c.Roster.Version = uint32(number(version, 10)) // Parse detects errors
	for _, item := range strings.FieldsFunc(ids, func(r rune) bool { return r == ',' }) {
		node, since, _ := strings.Cut(item, ":")
		e := wire.Replica{Node: paxos.NodeID(number(node, 10)), Since: uint32(number(since, 10))}
		e.Address = c.Node(uint16(e.Node)).Address
		c.Roster.Replicas = append(c.Roster.Replicas, e)
	}
	return c.Roster.Valid() || ids == "" // a removed node may have no other left
}

// Lists reports whether a node is a member. Before the first roster all servers are.
func (c Charter) Lists(id uint16) bool {
	isInitialMember := c.Roster.Version == 0 && c.Node(id).ID != 0
	return isInitialMember || c.Roster.Has(paxos.NodeID(id))
}

// Current returns the charter with only the servers that are members.
func (c Charter) Current() Charter {
	all := c
	c.Servers = slices.DeleteFunc(slices.Clone(c.Servers),
		func(n Server) bool { return !all.Lists(n.ID) })
	return c
}

// Including returns the charter with the nodes of these statuses among its servers.
func (c Charter) Including(nodes []Status) Charter {
	for _, s := range nodes {
		if c.Node(s.ID).ID == 0 {
			c.add(s.Node(s.ID))
		}
	}
	return c
}

// add adds a server. If its address is taken, it gets a placeholder.
func (c *Charter) add(n Server) {
	if c.At(n.Address).ID != 0 {
		n.Address = placeholder(n.ID)
	}
	c.Servers = append(slices.Clip(c.Servers), n)
	slices.SortFunc(c.Servers, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
}

// placeholder stands for the address of a retired founder.
func placeholder(id uint16) string { return fmt.Sprint("-", id) }

// Adopt returns the status with a later roster. The node keeps its own address. If the roster does
// not have this node, the result has none with its id or its address, so that Lists is false of it
// from then on (G5). A client has ID 0.
func (s Status) Adopt(r wire.Roster) Status {
	own, id := s.Node(s.ID), paxos.NodeID(s.ID)
	switch e := r.Of(id); {
	case s.ID == 0:
	case e.Node != 0 &&
		(e.Address == own.Address || s.Roster.Version == 0 || e.Since == s.Roster.Of(id).Since):
		r = r.Moved(id, own.Address)
	default:
		r = r.Without(id).Without(r.At(own.Address).Node)
	}
	before := s.Charter
	s.Roster, s.Servers = wire.Roster{Version: r.Version}, nil
	for _, e := range r.Replicas {
		s.Roster.Replicas = append(s.Roster.Replicas,
			wire.Replica{Node: e.Node, Since: e.Since, Address: e.Address})
		s.add(Server{uint16(e.Node), before.Node(uint16(e.Node)).Identity, e.Address})
	}
	for _, n := range append([]Server{own}, before.founders()...) {
		if n.ID != 0 && s.Node(n.ID).ID == 0 {
			s.add(n)
		}
	}
	s.leaveHomes()
	for i, n := range s.Servers {
		if n.ID != s.ID && !s.Lists(n.ID) && len(s.Encode()) > MaxStatus {
			s.Servers[i].Address = placeholder(n.ID)
		}
	}
	return s
}

// movedTo returns the status of a node with a roster that now runs at another address.
func (s Status) movedTo(address string) Status {
	r := s.Roster
	s.Servers = slices.Clone(s.Servers)
	for i := range s.Servers {
		if s.Servers[i].ID == s.ID {
			s.Servers[i].Address = address
		}
	}
	return s.Adopt(r)
}

// Peek returns the node and the cluster of an encoded Status, or zeros. It does not allocate.
func Peek(text []byte) (id paxos.NodeID, cluster paxos.Cluster) {
	field := func(key string, base int) uint64 {
		_, rest, _ := bytes.Cut(text, []byte(key))
		end := max(0, bytes.IndexAny(rest, " \n"))
		if end == 0 || end > 16 {
			return 0
		}
		n, _ := strconv.ParseUint(string(rest[:end]), base, 64) // 0 if it is no number
		return n
	}
	return paxos.NodeID(field(" node=", 10) % paxos.MaxNodes), paxos.Cluster(field(" cluster=", 16))
}

// JoinPrefix begins the text of a question by which a node asks to be put on the roster (G6).
const JoinPrefix = "join "

// The goals of a node that asks to be put on the roster.
const (
	JoinVoter = "voter"
	JoinSpare = "spare" // granted only by a member whose own list of peers has the address
)

// JoinText returns the text of such a question.
func JoinText(goal string, id uint16, address string) []byte {
	return fmt.Appendf(nil, "%s%s %d=%s", JoinPrefix, goal, id, address)
}
