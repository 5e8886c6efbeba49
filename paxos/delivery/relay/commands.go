package relay

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"wirepaxos/paxos/delivery"
)

const (
	stream = "log" // the only key
	field  = "v"   // the only field of an entry

	// submitTime bounds an XADD whose learner does not answer.
	submitTime = 10 * time.Second
)

// command is a handler and its minimum number of arguments, including the name.
type command struct {
	minArgs int
	run     func(c *connection, args []string)
}

var commands = map[string]command{
	"ping":      {1, (*connection).ping},
	"hello":     {1, (*connection).hello},
	"command":   {1, func(c *connection, _ []string) { c.WriteArray(0) }},
	"client":    {2, func(c *connection, _ []string) { c.WriteString("OK") }},
	"select":    {2, (*connection).choose},
	"info":      {1, func(c *connection, _ []string) { c.WriteBulkString("loading:0\r\n") }},
	"quit":      {1, func(c *connection, _ []string) { c.quit = true; c.WriteString("OK") }},
	"post":      {1, (*connection).hangUp},
	"host:":     {1, (*connection).hangUp},
	"xadd":      {5, (*connection).xadd},
	"xinfo":     {2, (*connection).xinfo},
	"xrevrange": {4, (*connection).xrevrange},
	"xlen":      {2, (*connection).xlen},
	"xrange":    {4, (*connection).xrange},
	"xread":     {4, (*connection).xread},
}

// answer runs a command, whose name may have any case.
func (c *connection) answer(raw [][]byte) {
	args := make([]string, len(raw))
	for i, b := range raw {
		args[i] = string(b)
	}
	name := strings.ToLower(args[0])
	switch known, ok := commands[name]; {
	case !ok:
		list := ""
		for _, a := range args[1:] {
			list += fmt.Sprintf("'%.128s' ", a)
		}
		c.refuse(fmt.Sprintf("unknown command '%.128s', with args beginning with: %.128s", args[0],
			list))
	case len(args) < known.minArgs:
		c.refuse(fmt.Sprintf("wrong number of arguments for '%s' command", name))
	default:
		known.run(c, args)
	}
}

func (c *connection) ping(args []string) {
	if len(args) > 1 {
		c.WriteBulkString(args[1])
		return
	}
	c.WriteString("PONG")
}

// hello changes the protocol. Client libraries want to see what it returns.
func (c *connection) hello(args []string) {
	if len(args) > 1 {
		if args[1] != "2" && args[1] != "3" {
			c.WriteError("NOPROTO unsupported protocol version")
			return
		}
		c.protocol = int(args[1][0] - '0')
	}
	c.pairs(6)
	for _, text := range []string{"server", "wirepaxos", "version", "7.0.0", "proto"} {
		c.WriteBulkString(text)
	}
	c.WriteInt(c.protocol)
	for _, text := range []string{"mode", "standalone", "role", "master", "modules"} {
		c.WriteBulkString(text)
	}
	c.WriteArray(0)
}

// hangUp ends a connection that speaks HTTP: a web page must not have a browser submit values.
func (c *connection) hangUp([]string) { c.quit = true }

func (c *connection) choose(args []string) {
	if args[1] != "0" {
		c.refuse("DB index is out of range")
		return
	}
	c.WriteString("OK")
}

// xadd submits a value. Values that one client sends in a row keep their order.
func (c *connection) xadd(args []string) {
	if len(args) != 5 || args[2] != "*" || args[1] != stream || args[3] != field {
		c.refuse(fmt.Sprintf("the only form here is XADD %s * %s DATA", stream, field))
		return
	}
	ctx, end := context.WithTimeout(c.ctx, submitTime)
	defer end()
	c.relay.lock.RLock()
	position, err := c.relay.log.Submit(ctx, []byte(args[4]))
	history := c.relay.log.HistoryBefore(position + 1)
	c.relay.lock.RUnlock()
	switch {
	case errors.Is(err, delivery.NotApplied):
		c.WriteError("NOTAPPLIED " + err.Error())
	case err != nil:
		c.WriteError("UNKNOWN " + err.Error())
	case position == delivery.NoPosition:
		c.WriteError("NOID it was applied, and the learner missed it: its id is not known")
	default:
		c.WriteBulkString(formatID(position, history))
	}
}

func (c *connection) xlen(args []string) {
	if args[1] != stream {
		c.WriteInt(0)
		return
	}
	c.relay.lock.RLock()
	defer c.relay.lock.RUnlock()
	oldest, next := c.relay.log.Bounds()
	c.WriteUint64(next - oldest)
}

func (c *connection) xrange(args []string) {
	c.answerRange(args, func(from, until bound, count int) (found, error) {
		return c.relay.read(from, until, count, false)
	})
}

// answerRange answers a command with the arguments key start end [COUNT n].
func (c *connection) answerRange(args []string,
	read func(from, until bound, count int) (found, error)) {
	count := -1
	if len(args) == 6 && strings.EqualFold(args[4], "count") {
		var err error
		count, err = strconv.Atoi(args[5])
		if err != nil {
			c.refuse("value is not an integer or out of range")
			return
		}
		count = max(count, 0)
	} else if len(args) != 4 {
		c.refuse("syntax error")
		return
	}
	from, errFrom := parseStart(args[2])
	until, errUntil := parseEnd(args[3])
	switch {
	case errFrom != nil || errUntil != nil:
		c.refuse(badID)
	case count == 0:
		c.null()
	case args[1] != stream:
		c.WriteArray(0)
	default:
		found, err := read(from, until, count)
		if err != nil {
			c.WriteError(err.Error())
			return
		}
		c.entries(found)
	}
}
