package store

import (
	"encoding/binary"
	"slices"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// A transaction is either a whole request (Request.Atomic), or one command of a burst. That command
// is in no table, so neither clients nor scripts can call it. Below feature.BurstTransactions it is
// an unknown command, and has no effect.
//
// Its arguments are a header, and then those of all its commands. The header has the watches as a
// request has them, and then the number of arguments of each command.
const execCommand = "paxoskv:exec"

// Transaction returns a command that runs a transaction within a burst. Its reply is that of EXEC.
// It shares the bytes of the commands.
func Transaction(watches []Watch, commands [][][]byte) [][]byte {
	header := appendWatches(make([]byte, 0, 8), watches)
	count := 2
	for _, args := range commands {
		header = binary.AppendUvarint(header, uint64(len(args)))
		count += len(args)
	}
	all := append(make([][]byte, 0, count), execName, header)
	for _, args := range commands {
		all = append(all, args...)
	}
	return all
}

var execName = []byte(execCommand)

func isTransaction(args [][]byte) bool { return len(args) > 1 && string(args[0]) == execCommand }

// nestedTransaction is a decoded result of Transaction.
type nestedTransaction struct {
	watches  []Watch
	commands [][][]byte
}

// decode reports whether args are well formed. It reuses the memory of t.
func (t *nestedTransaction) decode(args [][]byte) bool {
	d, rest := decoder{data: args[1]}, args[2:]
	t.watches = d.watches(t.watches[:0])
	t.commands = t.commands[:0]
	for len(d.data) > 0 {
		n := d.number()
		if n == 0 || n > uint64(len(rest)) {
			return false
		}
		t.commands = append(t.commands, rest[:n:n])
		rest = rest[n:]
	}
	return !d.failed && len(rest) == 0
}

// Unpacked returns the commands of a burst, with those of each Transaction in its place.
func Unpacked(burst [][][]byte) (commands [][][]byte) {
	var t nestedTransaction
	for _, args := range burst {
		if isTransaction(args) && t.decode(args) {
			commands = append(commands, t.commands...)
		} else {
			commands = append(commands, args)
		}
	}
	return commands
}

// runInBurst runs a command of a burst, which may be a Transaction, and writes its reply.
func (c *call) runInBurst(args [][]byte) {
	t := &c.nested
	if !isTransaction(args) || c.level < feature.BurstTransactions || !t.decode(args) {
		_ = c.run(args) // any error is already in the reply
		return
	}
	sizes, receivers := len(c.sizes), len(c.receivers)
	c.request.Atomic = true
	c.runTransaction(t.watches, t.commands)
	c.request.Atomic, c.mayGrow = false, false
	// For the burst it is one command with one reply.
	c.sizes, c.receivers = c.sizes[:sizes], c.receivers[:receivers]
	clear(t.watches) // they may pin a large request
	clear(t.commands)
}

// runTransaction runs all commands or none, and writes the reply of EXEC.
func (c *call) runTransaction(watches []Watch, commands [][][]byte) {
	if slices.ContainsFunc(watches, c.outdated) {
		c.out.NullArray()
		return
	}
	start, sizes := len(c.out.Buffer), len(c.sizes)
	if err := c.allOrNothing(func() error { return c.transact(commands) }); err != nil {
		c.out.Buffer, c.sizes = c.out.Buffer[:start], c.sizes[:sizes]
		c.out.Error("EXECABORT Transaction discarded because of: " + err.Error())
	}
}

// transact runs the commands of a transaction. From feature level 1 on it ends at a limitError.
func (c *call) transact(commands [][][]byte) error {
	c.mayGrow = c.level >= feature.MemoryCheckAtStart && !c.isFull()
	start := len(c.out.Buffer)
	c.out.Array(len(commands))
	c.index(start)
	for _, args := range commands {
		start = len(c.out.Buffer)
		before, uncounted := c.spent.bytes, c.uncounted
		if err := c.run(args); err != nil && c.level >= feature.Rollback && isLimit(err) {
			return err
		}
		c.undo.retained += len(c.out.Buffer) - start - (c.uncounted - uncounted)
		c.refund(Lookup(args[0]), before)
		c.index(start)
	}
	return nil
}
