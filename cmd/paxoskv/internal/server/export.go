package server

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"
)

// exportCommands send a snapshot as an RDB file to `paxoskv export` and `redis-cli --rdb`. No
// replication stream follows, so a Redis replica is rejected: it would silently fall behind.
var exportCommands = []command{
	row("replconf", -1, 0, replconf),
	row("sync", 1, direct|untimed, export),
	refusal("psync", -3, abortsMulti, noReplica),
}

const noReplica = "no Redis can follow this store: copy its keys with `paxoskv export` or `redis-cli --rdb`"

// exporting holds a client's REPLCONF options.
type exporting struct {
	takesMark bool // it accepts an EOF marker instead of a length
	onlyFile  bool // it expects no replication stream after the file
}

func replconf(c *conn, args [][]byte) error {
	if len(args)%2 == 0 {
		return errors.New("ERR syntax error")
	}
	for i := 1; i < len(args); i += 2 {
		switch option, value := word(args[i]), word(args[i+1]); option {
		case "capa":
			c.exporting.takesMark = c.exporting.takesMark || value == "eof"
		case "rdb-only":
			c.exporting.onlyFile = value == "1"
		default:
			return fmt.Errorf("ERR Unrecognized REPLCONF option: %.128s", args[i])
		}
	}
	c.out.Simple("OK")
	return nil
}

// During an export, modified data is held in memory twice. So concurrent exports are limited, and
// one whose client stops reading is aborted.
const (
	maxExports    = 4
	exportTimeout = time.Minute
)

// export writes the pending replies and the file, then closes the connection as Redis does.
func export(c *conn, _ [][]byte) (err error) {
	switch {
	case !c.exporting.onlyFile || !c.exporting.takesMark:
		return errors.New("ERR " + noReplica)
	case c.transaction != nil || c.outbox.open:
		return errors.New("ERR SYNC needs a connection without a transaction, " +
			"subscriptions or tracking")
	}
	c.outbox.finish() // the file bypasses it
	defer c.server.exports.Add(-1)
	if c.server.exports.Add(1) > maxExports {
		return fmt.Errorf("ERR this replica writes %d exports already: try later", maxExports)
	}
	var write func(io.Writer) error
	freeze := func() { write = c.server.Store.ExportUnder(c.server.defaultMaxMemory()) }
	if c.stale && c.server.hasState() {
		c.server.replica.Peek(freeze)
	} else if err := c.server.read(freeze); err != nil {
		return err
	}
	mark := (rand.Text() + rand.Text())[:40]
	out := deadlineWriter{c}
	_, err = fmt.Fprintf(out, "%s$EOF:%s\r\n", c.out.Buffer, mark)
	if err == nil && write(out) == nil {
		_, _ = io.WriteString(out, mark) // without it, the client knows that the file is truncated
	}
	c.closing = true
	c.Close()
	return nil
}

// deadlineWriter fails if the client reads nothing for exportTimeout.
type deadlineWriter struct{ c *conn }

func (w deadlineWriter) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		_ = w.c.SetWriteDeadline(time.Now().Add(exportTimeout))
		var more int
		more, err = w.c.Conn.Write(b[n:min(len(b), n+maxBurst)])
		n += more
	}
	return n, err
}
