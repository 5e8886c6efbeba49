package cluster

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/dataplane"
)

// The paxos.conf of Kernel Paxos and of libpaxos:
//
//	acceptor|a  NUMBER MAC        Kernel Paxos: raw Ethernet over AF_XDP
//	proposer|p  NUMBER IP PORT    libpaxos: UDP sockets
//	replica|r   ...               acceptor, proposer and learner in one node
//	OPTION VALUE                  readOption has them
//
// Words are separated by blanks, in upper or lower case. A line that begins with "#" is a comment.
// Kernel Paxos discards every line with a "#" in it, and so does this package, with a warning.
// libpaxos only discards what follows the "#".
//
// Node ids: there, acceptors and proposers have numbers of their own, each from 0. Here
//
//	acceptor i -> node 1+i,  proposer i -> node 17+i,  replica i -> node 33+i   (i below 16)
//
// Find(Acceptor, i) returns acceptor i, which may be a replica. AddNode gives out ids from 49 up,
// since these files name no learners and no clients.
//
// The cluster id is the first 8 bytes of the SHA-256 of the nodes, sorted. So options and comments
// may differ between machines, the nodes may not. A new cluster with the same nodes needs a
// converted file with a new id.
//
// Identities: an acceptor votes if its state directory holds any (package statedir).

// confNumbers is how many numbers each kind of node has.
const confNumbers = 16

// confName is a node's name in a paxos.conf: "acceptor 2".
type confName struct {
	roles  Roles
	number uint16
}

// confKinds has the keywords of nodes, with the id of number 0.
var confKinds = map[string]struct {
	roles Roles
	first uint16
}{
	"acceptor": {Acceptor, 1}, "a": {Acceptor, 1},
	"proposer": {Proposer, 17}, "p": {Proposer, 17},
	"replica": {Replica, 33}, "r": {Replica, 33},
}

// confNameOf returns the name that a node has in the paxos.conf.
func (f *File) confNameOf(n Node) (confName, bool) {
	for _, kind := range []Roles{Replica, Acceptor, Proposer} {
		for i := range uint16(confNumbers) {
			if id, ok := f.names[confName{kind, i}]; ok && id == n.ID {
				return confName{kind, i}, true
			}
		}
	}
	return confName{}, false
}

// confReader reads a paxos.conf line by line.
type confReader struct {
	f        *File
	warnings []Warning
	ethernet bool // the file is of Kernel Paxos: nodes have MACs
	line     int
}

func parseConf(name string, data []byte) (*File, []Warning, error) {
	c := &confReader{f: defaults(), ethernet: confIsEthernet(data)}
	c.f.Name, c.f.lines, c.f.names = name, make(map[string]int), make(map[confName]uint16)
	c.f.Transport = TransportUDP
	if c.ethernet {
		c.f.Transport = TransportAFXDP
	}
	for line := range bytes.Lines(data) {
		c.line++
		if err := c.read(string(line)); err != nil {
			return nil, nil, &Error{File: name, Line: c.line, Text: err.Error()}
		}
	}
	if len(c.f.Nodes) == 0 {
		return nil, nil, c.f.fault("node", "no acceptor, proposer or replica: "+
			"write lines such as \"acceptor 0 02:00:00:00:00:01\", or a cluster.toml")
	}
	c.f.Cluster = confCluster(c.f.Nodes)
	if err := c.f.Validate(); err != nil {
		return nil, nil, err
	}
	c.warnShared()
	slices.SortStableFunc(c.warnings, func(a, b Warning) int { return cmp.Compare(a.Line, b.Line) })
	return c.f, c.warnings, nil
}

// confIsEthernet reports whether the first node has a MAC.
func confIsEthernet(data []byte) bool {
	for line := range bytes.Lines(data) {
		words := strings.Fields(string(line))
		if len(words) < 3 {
			continue
		}
		if _, ok := confKinds[strings.ToLower(words[0])]; ok {
			return strings.Contains(words[2], ":")
		}
	}
	return false
}

func (c *confReader) read(line string) error {
	line = strings.TrimSpace(line)
	if hash := strings.IndexByte(line, '#'); hash > 0 && c.ethernet {
		c.warn("discarded, as Kernel Paxos discards every line with a \"#\": " +
			"put the comment on a line of its own if the rest is to count")
		return nil
	} else if hash >= 0 {
		line = line[:hash]
	}
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil
	}
	key := strings.ToLower(words[0])
	if _, ok := confKinds[key]; ok {
		return c.readNode(key, words[1:])
	}
	return c.readOption(key, words[1:])
}

func (c *confReader) warn(format string, args ...any) {
	c.warnings = append(c.warnings, Warning{File: c.f.Name, Line: c.line,
		Text: fmt.Sprintf(format, args...)})
}

// readNode reads a node's line; words are what follows the keyword.
func (c *confReader) readNode(key string, words []string) error {
	if c.ethernet && len(words) != 2 || !c.ethernet && len(words) != 3 {
		return fmt.Errorf(
			"%q does not describe a node: write %s NUMBER MAC, or %s NUMBER IP PORT in all lines",
			strings.Join(words, " "), key, key)
	}
	number, err := strconv.ParseUint(words[0], 10, 16)
	if err != nil || number >= confNumbers {
		return fmt.Errorf("%s number %q is not allowed: write 0 to %d", key, words[0],
			confNumbers-1)
	}
	kind := confKinds[key]
	n := Node{ID: kind.first + uint16(number), Roles: kind.roles, Core: dataplane.NoCore,
		at: fmt.Sprintf("node[%d]", len(c.f.Nodes))}
	if err := c.readAddress(&n, words[1:]); err != nil {
		return fmt.Errorf("%s %d: %w", key, number, err)
	}
	for _, role := range []Roles{Acceptor, Proposer, Learner, Replica} {
		if !n.Roles.Has(role) {
			continue
		}
		name := confName{role, uint16(number)}
		if _, taken := c.f.names[name]; taken {
			return fmt.Errorf("%s %d is there already: give every %s its own number "+
				"(a replica is all three roles)", role, number, role)
		}
		c.f.names[name] = n.ID
	}
	c.f.lines[n.at] = c.line
	c.f.Nodes = append(c.f.Nodes, n)
	return nil
}

func (c *confReader) readAddress(n *Node, words []string) (err error) {
	if c.ethernet {
		n.MAC, err = ParseMAC(words[0])
		return err
	}
	n.IP, err = parseIP(words[0])
	if err != nil {
		return err
	}
	port, err := strconv.ParseUint(words[1], 10, 16)
	if err != nil || port == 0 {
		return fmt.Errorf("port %q is not allowed: write 1 to 65535", words[1])
	}
	n.Port = uint16(port)
	return nil
}

// warnShared warns about nodes that share an address and so a process.
func (c *confReader) warnShared() {
	for _, e := range c.f.Endpoints() {
		if len(e.Nodes) == 1 {
			continue
		}
		names := make([]string, len(e.Nodes))
		c.line = 0
		for i, n := range e.Nodes {
			name, _ := c.f.confNameOf(n)
			names[i] = fmt.Sprintf("%s %d", name.roles, name.number)
			c.line = max(c.line, c.f.lines[n.at])
		}
		c.warn("%s share one address, so one process runs them on one loop: start only one of "+
			"them, or convert the file to cluster.toml to give them queues or ports of their own",
			strings.Join(names, ", "))
	}
}

// confCluster derives the cluster id from the nodes.
func confCluster(nodes []Node) uint64 {
	sorted := slices.SortedFunc(slices.Values(nodes),
		func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	h := sha256.New()
	fmt.Fprintln(h, "wirepaxos paxos.conf 1")
	for _, n := range sorted {
		fmt.Fprintln(h, n.ID, n.Roles, n.MAC, n.IP, n.Port)
	}
	return max(1, binary.BigEndian.Uint64(h.Sum(nil)))
}
