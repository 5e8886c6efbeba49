package server

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// redisVersion is the Redis version that the store implements. Clients select features by it.
const redisVersion = "7.0.15"

var connectionCommands = []command{
	row("ping", -1, whileSubscribed, ping),
	row("echo", 2, 0, func(c *conn, args [][]byte) error {
		c.out.Bulk(args[1])
		return nil
	}),
	row("quit", -1, beforeAuth|whileSubscribed|direct, func(c *conn, _ [][]byte) error {
		c.unsubscribeAll() // so that no PUBLISH counts a client that has the reply
		c.out.Simple("OK")
		c.closing = true
		return nil
	}),
	row("auth", -2, beforeAuth|untimed, auth),
	row("hello", -1, beforeAuth|untimed, hello),
	row("reset", 1, beforeAuth|whileSubscribed|direct, reset),
	row("readonly", 1, 0, func(c *conn, _ [][]byte) error { return c.setStale(true) }),
	row("readwrite", 1, 0, func(c *conn, _ [][]byte) error { return c.setStale(false) }),
	row("wait", 3, 0, countCopies),
	row("time", 1, 0, func(c *conn, _ [][]byte) error {
		now := time.Unix(0, int64(c.server.wallTime(time.Now())))
		c.out.Array(2)
		c.out.Text(strconv.FormatInt(now.Unix(), 10))
		c.out.Text(strconv.Itoa(now.Nanosecond() / 1000))
		return nil
	}),
	// HTTP lines, as a browser sends them in a cross-protocol attack on a local server.
	row("post", -1, crossProtocol, nil),
	row("host:", -1, crossProtocol, nil),
}

var (
	errNotInteger = errors.New("ERR value is not an integer or out of range")
	errSyntax     = errors.New("ERR syntax error")
)

func ping(c *conn, args [][]byte) error {
	stall, hasKeys := c.server.stalled(), !c.isSentinel()
	switch {
	case len(args) > 2:
		return errors.New("ERR wrong number of arguments for 'ping' command")
	case hasKeys && stall != nil: // even at startup, where LOADING would imply progress
		return fmt.Errorf("BUSY %w", stall)
	case hasKeys && c.server.loading():
		return errDown{errLoading}
	case c.out.Protocol == 2 && c.subscribed() > 0:
		c.out.Array(2)
		c.out.Text("pong")
		c.out.Bulk(bytes.Join(args[1:], nil))
	case hasKeys && c.server.replica != nil && c.server.replica.Refusal() != nil:
		// PING succeeds if only the quorum is lost, so that clients that start with PING can still
		// use SENTINEL and READONLY.
		return errDown{c.server.replica.Refusal()}
	case len(args) == 2:
		c.out.Bulk(args[1])
	default:
		c.out.Simple("PONG")
	}
	return nil
}

func (c *conn) setStale(yes bool) error {
	c.stale = yes
	return c.replyOK()
}

// countCopies is WAIT: it reports how many other replicas have the client's writes. Every
// acknowledged write is on a quorum, and waiting longer would reveal nothing more.
func countCopies(c *conn, args [][]byte) error {
	if _, err := strconv.ParseInt(string(args[1]), 10, 64); err != nil {
		return errNotInteger
	}
	switch timeout, err := strconv.ParseInt(string(args[2]), 10, 64); {
	case err != nil:
		return errors.New("ERR timeout is not an integer or out of range")
	case timeout < 0:
		return errors.New("ERR timeout is negative")
	}
	c.out.Int(int64(c.server.quorumSize() - 1))
	return nil
}

func auth(c *conn, args [][]byte) error {
	switch {
	case len(args) > 3:
		return errSyntax
	case len(args) == 2 && c.server.Password == "":
		return errors.New("ERR AUTH <password> called without any password configured for the " +
			"default user. Are you sure your configuration is correct?")
	}
	user := "default"
	if len(args) == 3 {
		user = string(args[1])
	}
	if err := c.authenticate(user, args[len(args)-1]); err != nil {
		return err
	}
	return c.replyOK()
}

func (c *conn) authenticate(user string, password []byte) error {
	if !c.server.accepts(password) || user != "default" {
		return redisError("WRONGPASS invalid username-password pair or user is disabled.")
	}
	c.setAuthenticated(true)
	return nil
}

func hello(c *conn, args [][]byte) error {
	protocol, options := c.out.Protocol, [][]byte(nil)
	if len(args) > 1 {
		n, err := strconv.Atoi(string(args[1]))
		switch {
		case err != nil:
			return errors.New("ERR Protocol version is not an integer or out of range")
		case n < 2 || n > 3:
			return errors.New("NOPROTO unsupported protocol version")
		}
		protocol, options = n, args[2:]
	}
	var credentials, name [][]byte
	for len(options) > 0 {
		switch option := strings.ToLower(string(options[0])); {
		case option == "auth" && len(options) >= 3:
			credentials, options = options[1:3], options[3:]
		case option == "setname" && len(options) >= 2:
			name, options = options[1:2], options[2:]
			if err := checkName(name[0]); err != nil {
				return err
			}
		default:
			return fmt.Errorf("ERR Syntax error in HELLO option '%s'", options[0])
		}
	}
	if credentials != nil {
		if err := c.authenticate(string(credentials[0]), credentials[1]); err != nil {
			return err
		}
	}
	if !c.authenticated {
		return errors.New("NOAUTH HELLO must be called with the client already authenticated, " +
			"otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the " +
			"client and select the RESP protocol version at the same time")
	}
	if name != nil {
		c.info.setName(string(name[0]))
	}
	c.setProtocol(protocol)
	out := &c.out
	out.Map(7)
	out.Text("server")
	out.Text("redis")
	out.Text("version")
	out.Text(redisVersion)
	out.Text("proto")
	out.Int(int64(protocol))
	out.Text("id")
	out.Int(int64(c.id))
	out.Text("mode")
	out.Text(c.mode())
	out.Text("role")
	out.Text(c.helloRole())
	out.Text("modules")
	out.Array(0)
	return nil
}

// reset restores the connection's initial state.
func reset(c *conn, _ [][]byte) error {
	c.unsubscribeAll()
	c.transaction, c.watches = nil, nil
	c.database, c.stale, c.mute = 0, false, replyOn
	c.setProtocol(2)
	c.info.mu.Lock()
	c.info.name, c.info.noEvict = "", false
	c.info.mu.Unlock()
	c.setAuthenticated(c.server.Password == "")
	c.out.Simple("RESET")
	return nil
}

func checkName(name []byte) error {
	if bytes.ContainsFunc(name, func(r rune) bool { return r < '!' || r > '~' }) {
		return redisError("ERR Client names cannot contain spaces, newlines or special characters.")
	}
	return nil
}
