package server

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/store"
)

// Some clients check that a server has the role which a Sentinel gave it. The port for all commands
// is always a master. So a replica may have a port for each other role.

// endpoint has the clients that see each other and share limits.
type endpoint struct {
	clients clients
	hub     hub
	statistics
}

// sentinelListener accepts clients that take this replica for a Sentinel and nothing else. They
// need no password. They have an endpoint of their own, so they hear no messages of other clients
// and take no other client's place.
type sentinelListener struct{ net.Listener }

func (c *conn) isSentinel() bool { return c.endpoint == &c.sentinelPort }

// ofSentinel has the commands of a Sentinel's port, besides SENTINEL itself.
var ofSentinel = []string{"auth", "hello", "ping", "quit", "info", "role", "subscribe", "psubscribe",
	"unsubscribe", "punsubscribe", "client|id", "client|getname", "client|setname", "client|setinfo",
	"post", "host:"}

// A client of a Sentinel's port is a stranger. A Sentinel has some thirty channels.
const (
	mostSentinelChannels   = 64
	longestSentinelChannel = 128
)

// restrict returns an error for a command that this client's port does not take. own and err are
// what lookup said. On a read-only port it turns a script into one that cannot write.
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
	c.trusted = true // but its input stays as small as before a password
	switch {
	case own == nil || own.Name == "sentinel|heartbeat" ||
		!strings.HasPrefix(own.Name, "sentinel") && !slices.Contains(ofSentinel, own.Name):
		return nil, fmt.Errorf("ERR unknown command '%.128s': this is the port of a Sentinel: ask it "+
			"SENTINEL get-master-addr-by-name %s", args[0], c.Primary)
	case own.Name != "subscribe" && own.Name != "psubscribe":
	case c.subscribed()+len(args[1:]) > mostSentinelChannels ||
		slices.ContainsFunc(args, func(b []byte) bool { return len(b) > longestSentinelChannel }):
		err = errors.New("ERR a Sentinel has no such channels: subscribe to +switch-master")
	}
	return own, err
}

// readOnlyListener accepts clients that take this replica for a read-only copy of the master. They
// read the same as any other client.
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

// mode is what HELLO and INFO call this client's port.
func (c *conn) mode() string {
	if c.isSentinel() {
		return "sentinel"
	}
	return "standalone"
}

// helloRole is the role of this client's port, in the words of HELLO.
func (c *conn) helloRole() string {
	if c.isReadOnly() {
		return "replica"
	}
	return "master"
}
