package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"

	"wirepaxos/cmd/paxoskv/store"
)

// The server answers what clients ask a Redis Sentinel, on each of its ports. The master is the
// primary (primary.go), and its replicas are the read-only ports of the others (ports.go).
var sentinelCommands = []command{
	row("sentinel", -2, parent, nil),
	row("sentinel|get-master-addr-by-name", 3, 0, func(c *conn, args [][]byte) error {
		if string(args[2]) != c.Primary {
			c.out.NullArray()
			return nil
		}
		host, port := c.primaryAddress()
		c.out.Array(2)
		c.out.Text(host)
		c.out.Text(port)
		return nil
	}),
	row("sentinel|masters", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Array(1)
		c.describePrimary()
		return nil
	}),
	row("sentinel|master", 3, 0, byName((*conn).describePrimary)),
	row("sentinel|replicas", 3, 0, byName((*conn).describeReplicas)),
	row("sentinel|slaves", 3, 0, byName((*conn).describeReplicas)),
	row("sentinel|sentinels", 3, 0, byName((*conn).describeSentinels)),
	row("sentinel|myid", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Text(c.monitored().runID())
		return nil
	}),
	// Other replicas ask these two: see heartbeat.go.
	row("sentinel|heartbeat", 2, beforeAuth|direct, sendHeartbeats),
	row("sentinel|ckquorum", 3, beforeAuth, func(c *conn, args [][]byte) error {
		if why := c.monitored().quorum.lost(); why != nil {
			return fmt.Errorf("NOQUORUM %w", why)
		}
		return byName(func(c *conn) {
			c.out.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be "+
				"reached", c.monitored().quorumSize()))
		})(c, args)
	}),
	refusal("sentinel|failover", 3, 0, "there is nothing to fail over: each replica takes writes"),
}

// byName returns a command about the master that its argument names.
func byName(run func(c *conn)) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if string(args[2]) != c.Primary {
			return errors.New("ERR No such master with that name")
		}
		run(c)
		return nil
	}
}

// runID is 40 hexadecimal digits, as clients expect.
func (s *Server) runID() string { return fmt.Sprintf("%032x%08x", s.started.UnixNano(), s.Node) }

// split returns the host and port by which this client reaches an address.
func (c *conn) split(address string) (host, port string) {
	host, port, _ = net.SplitHostPort(address)
	if host == "" { // this replica listens on all addresses: on the one that the client knows
		host, _, _ = net.SplitHostPort(c.LocalAddr().String())
	}
	return host, port
}

func (c *conn) primaryAddress() (host, port string) {
	named, _ := c.monitored().named()
	return c.split(named.address)
}

// readOnlyPeers returns all replicas but the primary that have a read-only port, with its address.
func (c *conn) readOnlyPeers() (all []peer) {
	s := c.monitored()
	named, _ := s.named()
	for _, p := range append(s.peers.known(), s.self()) {
		if p.address = p.readOnly; p.address != "" && p.node != named.node {
			all = append(all, p)
		}
	}
	return all
}

// sentinelPeers returns the other replicas, with their ports of the kind that this client uses.
func (c *conn) sentinelPeers() (all []peer) {
	for _, p := range c.monitored().peers.known() {
		if c.isSentinel() {
			p.address = p.sentinel
		}
		if p.address != "" {
			all = append(all, p)
		}
	}
	return all
}

func (c *conn) describePrimary() {
	named, epoch := c.monitored().named()
	c.describeInstance(c.Primary, named, "master", "info-refresh", "0", "role-reported", "master",
		"role-reported-time", "0", "config-epoch", strconv.FormatUint(epoch, 10),
		"num-slaves", strconv.Itoa(len(c.readOnlyPeers())),
		"num-other-sentinels", strconv.Itoa(len(c.sentinelPeers())),
		"quorum", strconv.Itoa(c.monitored().quorumSize()), "failover-timeout", "0",
		"parallel-syncs", "1")
}

func (c *conn) describeReplicas() {
	all := c.readOnlyPeers()
	host, port := c.primaryAddress()
	c.out.Array(len(all))
	for _, p := range all {
		c.describeInstance(p.address, p, "slave", "role-reported", "slave",
			"master-link-down-time", "0", "master-link-status", "ok", "master-host", host,
			"master-port", port, "slave-priority", "100", "slave-repl-offset", "0",
			"replica-announced", "1")
	}
}

func (c *conn) describeSentinels() {
	all := c.sentinelPeers()
	c.out.Array(len(all))
	for _, p := range all {
		c.describeInstance(p.address, p, "sentinel")
	}
}

// describeInstance writes what a Sentinel says of a server. Predis finds the first five fields by
// their places.
func (c *conn) describeInstance(name string, p peer, flags string, more ...string) {
	if p.health == down {
		flags = "s_down," + flags
	}
	host, port := c.split(p.address)
	c.fields(append([]string{"name", name, "ip", host, "port", port,
		"runid", cmp.Or(p.runID, fmt.Sprintf("%040x", p.node)), "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0",
		"last-ok-ping-reply", "0", "last-ping-reply", "0",
		"down-after-milliseconds", strconv.FormatInt(store.Grace.Milliseconds(), 10)}, more...)...)
}

// fields writes a map of names and values.
func (c *conn) fields(pairs ...string) {
	c.out.Map(len(pairs) / 2)
	for _, text := range pairs {
		c.out.Text(text)
	}
}
