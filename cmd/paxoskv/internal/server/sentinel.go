package server

import (
	"errors"
	"fmt"

	"wirepaxos/cmd/paxoskv/internal/sentinel"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// The server answers what clients ask a Redis Sentinel, on each of its ports.
var sentinelCommands = []command{
	row("sentinel", -2, parent, nil),
	row("sentinel|get-master-addr-by-name", 3, 0, func(c *conn, args [][]byte) error {
		if string(args[2]) != c.server.Primary {
			c.out.NullArray()
			return nil
		}
		host, port := c.view().PrimaryAddress()
		c.out.Array(2)
		c.out.Text(host)
		c.out.Text(port)
		return nil
	}),
	row("sentinel|masters", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Array(1)
		c.view().DescribePrimary()
		return nil
	}),
	row("sentinel|master", 3, 0, byName(sentinel.View.DescribePrimary)),
	row("sentinel|replicas", 3, 0, byName(sentinel.View.DescribeReplicas)),
	row("sentinel|slaves", 3, 0, byName(sentinel.View.DescribeReplicas)),
	row("sentinel|sentinels", 3, 0, byName(sentinel.View.DescribeSentinels)),
	row("sentinel|myid", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Text(c.server.sentinel.RunID)
		return nil
	}),
	// Peers send the next two: see package sentinel.
	row("sentinel|heartbeat", 2, beforeAuth|direct|untimed, sendHeartbeats),
	row("sentinel|ckquorum", 3, beforeAuth, func(c *conn, args [][]byte) error {
		if why := c.server.quorum.lost(); why != nil {
			return fmt.Errorf("NOQUORUM %w", why)
		}
		return byName(sentinel.View.CheckQuorum)(c, args)
	}),
	refusal("sentinel|failover", 3, 0, "there is nothing to fail over: each replica takes writes"),
	row("sentinel|pending-scripts", 2, 0, say(emptyArray)),
	refusal("sentinel|config", -3, 0, noSentinelConfig),
	refusal("sentinel|flushconfig", 2, 0, noSentinelConfig),
	refusal("sentinel|monitor", 6, 0, noSentinelConfig),
	refusal("sentinel|remove", 3, 0, noSentinelConfig),
	refusal("sentinel|reset", 3, 0, noSentinelConfig),
	refusal("sentinel|set", -5, 0, noSentinelConfig),
}

const noSentinelConfig = "this Sentinel has no settings: it monitors the replicas of its own store"

// byName wraps a handler whose argument must be the master's name.
func byName(run func(sentinel.View)) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if string(args[2]) != c.server.Primary {
			return errors.New("ERR No such master with that name")
		}
		run(c.view())
		return nil
	}
}

func (c *conn) view() sentinel.View {
	return sentinel.View{Sentinel: c.server.sentinel, Out: &c.out, Local: c.LocalAddr(),
		Dedicated: c.isSentinel()}
}

func (s *Server) newSentinel() *sentinel.Sentinel {
	return sentinel.New(s.ended, sentinel.Config{Name: s.Primary, Node: s.Node,
		RunID:   fmt.Sprintf("%032x%08x", s.started.UnixNano(), s.Node), // clients expect 40 digits
		Address: s.Address, SentinelAddress: s.SentinelAddress, ReadOnlyAddress: s.ReadOnlyAddress,
		TLS: s.TLS, Alone: s.Alone, Lost: s.quorum.lost, Quorum: s.quorumSize,
		Timeout: s.quorum.atLeast, Deposed: s.dismissClients,
		Submit: func(r *store.Request) error {
			_, err := s.write(r)
			return err
		},
		Publish: s.publishEvent})
}

// publishEvent publishes an event of the Sentinel. On the main port a subscriber of "*" wants its
// application's messages, so it gets only the change of master.
func (s *Server) publishEvent(dedicated bool, channel, message string) {
	to := &s.hub
	if dedicated {
		to = &s.sentinelPort.hub
	}
	catchAll := dedicated || channel == sentinel.SwitchChannel
	to.deliver(ordinary, []byte(channel), []byte(message), nil, catchAll)
}

// dismissClients closes the connections of all clients but subscribers. Many clients ask a Sentinel
// only when they connect, and would stay with a master that has no quorum.
func (s *Server) dismissClients() {
	for _, c := range s.clients.list() {
		c.info.mu.Lock()
		subscribes := c.kind() == "pubsub"
		c.info.mu.Unlock()
		if !subscribes {
			c.Close()
		}
	}
}

// sendHeartbeats dedicates the connection to a stream of heartbeats.
func sendHeartbeats(c *conn, _ [][]byte) error {
	c.closing = true
	c.outbox.finish() // heartbeats bypass it
	// Peers are not listed as clients. Connections beyond MaxPeers still count as clients.
	defer c.server.heartbeats.Add(-1)
	if c.server.heartbeats.Add(1) <= sentinel.MaxPeers {
		c.unlist()
	}
	c.server.sentinel.SendHeartbeats(c.Conn)
	return nil
}
