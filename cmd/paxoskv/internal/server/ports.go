package server

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// Some clients verify that a server has the role that a Sentinel reported. The main port always
// claims to be a master, so a replica may open one more port for each other role.

// endpoint is a group of clients that are visible to each other and share limits.
type endpoint struct {
	clients clients
	hub     hub
	stats   statistics

	admitted int // clients that count towards maxclients; guarded by door.mu
}

// sentinelListener accepts Sentinel-only clients, which need no password. They have a separate
// endpoint, so they neither receive other clients' messages nor use up their connection limit.
type sentinelListener struct{ net.Listener }

func (c *conn) isSentinel() bool { return c.endpoint == &c.server.sentinelPort }

// sentinelAllowed lists the commands allowed on the Sentinel port, besides SENTINEL itself. A Redis
// Sentinel also has commands that show or affect other clients. Those need the password here.
var sentinelAllowed = strings.Fields(`auth hello ping quit info role post host:
	subscribe psubscribe unsubscribe punsubscribe acl acl|whoami
	client client|id client|info client|getname client|setname client|setinfo client|reply
	client|no-evict client|tracking client|trackinginfo client|caching client|getredir
	command command|count command|getkeys command|info command|list`)

// offers reports whether the client's port has a command, which is named as in its row.
func (c *conn) offers(name string) bool {
	if !c.isSentinel() || slices.Contains(sentinelAllowed, name) {
		return true
	}
	return strings.HasPrefix(name, "sentinel") && name != "sentinel|heartbeat"
}

// Limits for the unauthenticated clients of the Sentinel port. Redis Sentinel has about 30
// channels.
const (
	maxSentinelChannels   = 64
	maxSentinelChannelLen = 128
)

// restrict rejects a command that is not allowed on the client's port. own and err are the results
// of lookup. On the read-only port it rewrites EVAL and EVALSHA to their read-only variants.
func (c *conn) restrict(own *command, args [][]byte, err error) (*command, error) {
	if c.isSentinel() {
		return c.restrictSentinel(own, args, err)
	}
	if own != nil || !c.isReadOnly() {
		return own, err
	}
	switch command, _ := store.Check(args); {
	case command == nil:
	case command.Flags&store.Writes != 0:
		err = redisError("READONLY You can't write against a read only replica.")
	case command.Name == "eval" || command.Name == "evalsha":
		args[0] = []byte(command.Name + "_ro")
	}
	return nil, err
}

func (c *conn) restrictSentinel(own *command, args [][]byte, err error) (*command, error) {
	c.authenticated = true // but the parser keeps its limits for unauthenticated clients
	switch {
	case own == nil || !c.offers(own.Name):
		return nil, fmt.Errorf("ERR unknown command '%.128s': this is the port of a Sentinel: ask it "+
			"SENTINEL get-master-addr-by-name %s", args[0], c.server.Primary)
	case own.Name != "subscribe" && own.Name != "psubscribe":
	case c.subscribed()+len(args[1:]) > maxSentinelChannels ||
		slices.ContainsFunc(args, func(b []byte) bool { return len(b) > maxSentinelChannelLen }):
		err = errors.New("ERR a Sentinel has no such channels: subscribe to +switch-master")
	}
	return own, err
}

// readOnlyListener accepts clients that expect a read-only replica. Their reads are as consistent
// as on the main port.
type readOnlyListener struct{ net.Listener }

type readOnlyConn struct{ net.Conn }

func (l readOnlyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return readOnlyConn{c}, err
}

func (c *conn) isReadOnly() bool {
	_, is := c.Conn.(readOnlyConn)
	return is
}

// mode returns the mode field of HELLO and INFO for the client's port.
func (c *conn) mode() string {
	if c.isSentinel() {
		return "sentinel"
	}
	return "standalone"
}

// helloRole returns the role field of HELLO for the client's port.
func (c *conn) helloRole() string {
	if c.isReadOnly() {
		return "replica"
	}
	return "master"
}
