package server

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"
)

// exportCommands hand out one frozen state as an RDB file, to `paxoskv export` and to
// `redis-cli --rdb`. No writes follow the file, so a Redis that wants to be a replica is refused:
// it would seem to follow, and fall behind.
var exportCommands = []command{
	row("replconf", -1, 0, replconf),
	row("sync", 1, direct, export),
	refusal("psync", -3, direct, noReplica),
}

const noReplica = "no Redis can follow this store: copy its keys with `paxoskv export` or `redis-cli --rdb`"

// exporting is what a client has said with REPLCONF.
type exporting struct {
	takesMark bool // it finds the end of a file by a mark, and needs no size
	onlyFile  bool // it expects no writes behind the file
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

// While a state is frozen, whatever changes takes memory twice. So there are few exports at once,
// and one whose client takes nothing for exportPatience ends.
const (
	mostExports    = 4
	exportPatience = time.Minute
)

// export writes the file behind the replies so far, and closes the connection as Redis does.
func export(c *conn, _ [][]byte) (err error) {
	switch {
	case !c.exporting.onlyFile || !c.exporting.takesMark:
		return errors.New("ERR " + noReplica)
	case c.transaction != nil || c.outbox.open:
		return errors.New("ERR SYNC needs a connection without a transaction, " +
			"subscriptions or tracking")
	}
	defer c.exports.Add(-1)
	if c.exports.Add(1) > mostExports {
		return fmt.Errorf("ERR this replica writes %d exports already: try later", mostExports)
	}
	var write func(io.Writer) error
	freeze := func() { write = c.Store.Export() }
	if c.stale && !c.loading() {
		c.replica.Peek(freeze)
	} else if err := c.read(freeze); err != nil {
		return err
	}
	mark := (rand.Text() + rand.Text())[:40]
	out := impatient{c}
	_, err = fmt.Fprintf(out, "%s$EOF:%s\r\n", c.out.Buffer, mark)
	if err == nil && write(out) == nil {
		_, _ = io.WriteString(out, mark) // a client that lacks it knows that the file is cut off
	}
	c.closing = true
	c.Conn.Close()
	return nil
}

// impatient writes to a client that has to keep reading.
type impatient struct{ c *conn }

func (w impatient) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		_ = w.c.SetWriteDeadline(time.Now().Add(exportPatience))
		var more int
		more, err = w.c.Conn.Write(b[n:min(len(b), n+largestBurst)])
		n += more
	}
	return n, err
}
