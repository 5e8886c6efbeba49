package server

import (
	"fmt"
	"testing"
)

// waitAt sends commands to the first server, each from a client of its own, which then waits.
func (c *trio) waitAt(commands ...string) (line []*client) {
	c.t.Helper()
	for i, command := range commands {
		line = append(line, c.dial(0))
		line[i].send(command)
		c.awaitBlocked(0, int64(i+1))
	}
	return line
}

func entryOf(key string, ms int) string {
	return fmt.Sprintf("*1 *2 $1 %s *1 *2 $3 %d-0 *2 $1 a $1 1", key, ms)
}

// All readers get a new entry. "$" is the last id as of when they began to wait.
func TestStreamReaders(t *testing.T) {
	all := startRising(t, 0, nil)
	writer := all.dial(1)
	writer.expect(`
		XADD s 1 a 1 => $3 1-0
		XREAD STREAMS s $ => *-1
		XREAD BLOCK 10 STREAMS s $ => *-1
		XREAD BLOCK x STREAMS s $ => -ERR timeout is not an integer or out of range
		XREAD BLOCK 0 STREAMS s 0 => ` + entryOf("s", 1) + `
		COMMAND GETKEYS XREAD COUNT 1 STREAMS s t 0 0 => *2 $1 s $1 t
		COMMAND GETKEYS XINFO GROUPS s => *1 $1 s
	`)
	line := all.waitAt("XREAD BLOCK 0 STREAMS s $", "XREAD BLOCK 0 STREAMS t s $ 1",
		"XREAD BLOCK 0 STREAMS s 2", "XREAD BLOCK 0 STREAMS $ $")
	writer.expect("RPUSH t x => :1\nXADD s 2 a 1 => $3 2-0")
	line[0].expectReply(entryOf("s", 2))
	line[1].expectReply(entryOf("s", 2))
	writer.expect("DEL s => :1\nXADD s 3 a 1 => $3 3-0\nXADD $ 1 a 1 => $3 1-0")
	line[2].expectReply(entryOf("s", 3))
	line[3].expectReply(entryOf("$", 1))
}

// Each group gives an entry to the consumer that has waited longest.
func TestStreamGroups(t *testing.T) {
	all := startRising(t, 0, nil)
	writer := all.dial(1)
	writer.expect("XGROUP CREATE s g $ MKSTREAM => +OK\nXGROUP CREATE s h $ => +OK")
	const read = " COUNT 1 BLOCK 0 STREAMS s >"
	line := all.waitAt("XREADGROUP GROUP g a"+read, "XREADGROUP GROUP g b"+read,
		"XREADGROUP GROUP g c"+read, "XREADGROUP GROUP g d"+read, "XREADGROUP GROUP h a"+read)
	writer.expect("XADD s 1 a 1 => $3 1-0")
	line[0].expectReply(entryOf("s", 1))
	line[4].expectReply(entryOf("s", 1))
	all.awaitBlocked(0, 3)
	writer.expect("XGROUP SETID s g 0 => +OK")
	line[1].expectReply(entryOf("s", 1))
	writer.expect("XGROUP DESTROY s g => :1")
	for _, c := range line[2:4] {
		c.expectReply("-NOGROUP the consumer group this client was blocked on no longer exists")
	}
}

// A blocked consumer is woken however its stream is deleted.
func TestStreamGoes(t *testing.T) {
	all := startRising(t, 0, nil)
	writer := all.dial(1)
	for _, end := range []string{"DEL s", "SET s 1", "SUNIONSTORE s set", "RENAME s t", "FLUSHDB",
		"SWAPDB 0 1", "PEXPIRE s 1"} {
		writer.expect("DEL s => :…\nSADD set a => :…\nXGROUP CREATE s g $ MKSTREAM => +OK")
		const read = "XREADGROUP GROUP g a BLOCK 0 STREAMS s >"
		line := all.waitAt(read, read)
		writer.do(end)
		all.await(func() bool { return writer.do("TYPE s") != "+stream" })
		for _, c := range line {
			c.expectReply("-UNBLOCKED the stream key no longer exists")
		}
	}
}

func TestWaitForSwappedDatabase(t *testing.T) {
	all := startRising(t, 0, nil)
	line := all.waitAt("XREAD BLOCK 0 STREAMS s $", "BLPOP l 0")
	all.dial(1).expect("SELECT 1 => +OK\nXADD s 1 a 1 => $3 1-0\nRPUSH l x => :1\nSWAPDB 0 1 => +OK")
	line[0].expectReply(entryOf("s", 1))
	line[1].expectReply("*2 $1 l $1 x")
}

func TestReaderGetsTheEntryThatWokeIt(t *testing.T) {
	all := startRising(t, 0, nil)
	line := all.waitAt("XREAD BLOCK 0 STREAMS s $", "XREAD BLOCK 0 STREAMS t $")
	writer := all.dial(1)
	writer.send("XADD s MAXLEN 1 1 a 1\r\nXADD s MAXLEN 1 2 a 1")
	line[0].expectReply(entryOf("s", 1))
	line[1].Close()
	all.awaitBlocked(0, 0)
}
