package store

import (
	"bytes"
	"errors"
	"math"
	"math/bits"
	"runtime"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// From feature level 4 on, each command, script or transaction has a work budget, and is charged
// before it does the work. Local reads have a budget at every feature level.
//
// Costs must be deterministic, so they may depend only on the request and the replicated state.
// They must not depend on capacities, tree shapes, list sort keys, whether a value is packed or
// shared with a snapshot, the script cache, subscribers, or the number of comparisons in a sort.

// work is an amount of time and memory.
type work struct {
	steps int // one is about a nanosecond
	bytes int // of new data, replies, temporary values and undo records: see refund
}

// defaultBudget allows three million small commands. With maxmemory it may be lower: see
// fitBudget. A script's own values have a limit of their own.
var defaultBudget = work{steps: 5_000_000_000, bytes: 640 << 20}

var unlimited = work{math.MaxInt, math.MaxInt}

func (w work) plus(o work) work    { return work{w.steps + o.steps, w.bytes + o.bytes} }
func (w work) exceeds(o work) bool { return w.steps > o.steps || w.bytes > o.bytes }

// little returns the share of a budget below which a log entry counts as cheap.
func (w work) little() work { return work{w.steps / 8, w.bytes / 8} }

// Costs in steps.
const (
	argSteps     = 250 // an argument, with one lookup or change for it
	visitSteps   = 40  // the next element of a value, or the next key
	keySteps     = 150 // a lookup of a key that is not an argument
	entrySteps   = 800 // a lookup of a stream's entry by its id
	pendingSteps = 700 // a change of a group's pending entry
	doubleSteps  = 150 // formatting a score
	luaStepSteps = 20  // a step of a script
)

// Costs in bytes.
const (
	argBytes    = 48      // an argument that may be stored, besides its length
	recordBytes = 96      // a small key and its undo record
	entryBytes  = 128     // an entry and its undo record
	pathBytes   = 4 << 10 // the nodes that one change copies in a shared tree
)

var (
	errWork = limitError{errors.New("ERR over the work budget of a command, script or " +
		"transaction: nothing was changed, do it in smaller parts")}
	errSpace = limitError{errors.New("ERR over the memory budget of a command, script or " +
		"transaction: nothing was changed, do it in smaller parts")}
	errSized = limitError{errors.New(errSpace.Error() + ", or raise maxmemory")}
)

// meter counts the work of a transaction or a standalone command. A script counts as one command.
type meter struct {
	spent, limit work
	before       work  // what was spent when the innermost command began
	refunded     int   // bytes that are no longer in spent
	extended     bool  // the limit includes that command's allowance
	changing     bool  // something has changed
	refusal      error // why the budget has stopped a command
}

// paid returns what was spent, with the memory that was given back.
func (m *meter) paid() work { return m.spent.plus(work{bytes: m.refunded}) }

// overBudget is the panic that ends a command over its budget.
type overBudget struct{}

// refill begins a new budget.
func (c *call) refill() {
	c.spent, c.limit, c.refunded, c.extended, c.changing = work{}, c.granted.work, 0, false, false
	if c.readLimit != 0 {
		c.limit.bytes = min(c.limit.bytes, max(c.readLimit-len(c.out.Buffer), 0))
	}
	if c.refusal != nil { // skips the GC write barrier for most commands
		c.refusal = nil
	}
}

func (c *call) isMetered() bool { return c.level >= feature.Budget || c.reading }

// spend charges for work that the command is about to do. Over budget, it panics with overBudget.
//
// Outside allOrNothing there is no rollback, so a command that has modified a key runs to
// completion. Before its first write it must charge for all work that is not linear in its
// arguments and values.
func (c *call) spend(steps, bytes int) {
	c.spent.steps += steps
	c.spent.bytes += bytes
	if c.spent.steps > c.limit.steps || c.spent.bytes > c.limit.bytes {
		c.exceedBudget()
	}
	c.pacer.Allocate(bytes)
}

// allocate pays for n new bytes.
func (c *call) allocate(n int) { c.spend(n/2, n) }

// allocateBriefly checks that n bytes fit, which the command frees before it allocates more.
func (c *call) allocateBriefly(n int) {
	c.spend(0, n)
	c.spent.bytes -= n
}

// spareBytes implements payer.
func (c *call) spareBytes() int { return c.granted.maxBytes - max(c.spent.bytes, 0) }

// allocating implements payer.
func (c *call) allocating(bytes int) { c.pacer.Allocate(bytes) }

// setLimit raises the limit, as far as the machine's size allows.
func (c *call) setLimit(w work) { c.limit = work{w.steps, min(w.bytes, c.granted.maxBytes)} }

// isReadLimited reports whether ReadWithin has lowered the budget.
func (c *call) isReadLimited() bool { return c.readLimit != 0 && c.limit.bytes < c.granted.bytes }

func (c *call) exceedBudget() {
	if lacks := c.spent.bytes - c.limit.bytes; lacks > 0 && c.isReadLimited() {
		c.needs = max(c.needs, c.readLimit+lacks)
		c.refusal = errSpace
		panic(overBudget{})
	}
	if !c.isMetered() || c.changing && c.undo.number == 0 {
		c.limit = unlimited
		return
	}
	if !c.extended && !c.before.exceeds(c.granted.little()) {
		c.extended = true
		c.setLimit(c.limit.plus(c.allowance()))
		if !c.spent.exceeds(c.limit) {
			return
		}
	}
	c.refusal = errWork
	if c.spent.bytes > c.limit.bytes {
		c.refusal = c.granted.errBeyond(c.spent.bytes)
	}
	panic(overBudget{})
}

// catch converts an overBudget panic into an error. It must be deferred.
func (c *call) catch(err *error) {
	if c.refusal == nil { // any other panic is a bug, and keeps its stack
		return
	}
	if p := recover(); p == (overBudget{}) {
		*err, c.gone = c.refusal, c.gone[:0]
	} else if p != nil {
		panic(p)
	}
}

// perform pays for the arguments of the current command, and runs it.
func (c *call) perform() (err error) {
	defer c.catch(&err)
	length := 0
	for _, arg := range c.args {
		length += len(arg)
	}
	bytes := 0
	if c.command.Flags&Reads == 0 {
		bytes = length + argBytes*max(len(c.args)-2, 0)
	} else if c.inScript && c.level >= feature.ScriptBytes {
		bytes = length // no request bounds them, and the command may copy them
	}
	c.before = c.spent
	c.spend(argSteps*len(c.args)+2*length, bytes)
	err = c.command.handler.(handler)(c)
	if c.extended && c.refusal == nil { // leave some budget for later commands
		left := c.spent.plus(c.granted.little())
		c.extended = false
		c.setLimit(work{max(left.steps, c.granted.steps), max(left.bytes, c.granted.bytes)})
	}
	return err
}

// minWasted is the amount of garbage from an aborted command above which a collection is forced.
const minWasted = 128 << 20

// free collects the garbage of an aborted command. Otherwise Go would count it as live heap, and
// the client's retries could double it. This is quick, since the store is at most a few times
// larger than the garbage.
func (c *call) free() {
	c.out.Buffer = bytes.Clone(c.out.Buffer)
	runtime.GC()
}

// allowance returns how far a command may exceed the budget: enough for one linear pass over each
// of its values. It is granted only if the earlier commands under this budget were cheap.
func (c *call) allowance() work {
	elements, bytes := 0, 0
	keys := &c.databases[c.database].keys
	switch c.command.Name {
	case "keys", "scan", "randomkey":
		keys.each(func(s slot) bool {
			bytes += visitSteps + len(s.key())
			return true
		})
		return work{16 * bytes, 2 * bytes}
	case "eval", "evalsha", "eval_ro", "evalsha_ro":
		return work{}
	}
	seen, shown := map[slot]int{}, new(view)
	for _, key := range c.command.Keys(c.args) {
		s := keys.get(borrow(key))
		if !s.exists() {
			continue
		}
		v := shown.valueOf(s)
		if isSmallText(v) {
			continue
		}
		seen[s]++
		switch seen[s] {
		case 1:
			elements, bytes = elements+elementsOf(v), bytes+v.size()
		case 3: // a key given three times: the work may not be linear in its size
			return work{}
		}
	}
	return work{4096*elements + 4*bytes, 128*elements + 3*bytes}
}

func isSmallText(v value) bool {
	t, ok := v.(*text)
	return ok && len(t.bytes) < longText
}

// elementsOf estimates how many elements a pass over a value visits.
func elementsOf(v value) int {
	if s, ok := v.(*stream); ok {
		return s.length + s.owner.bytes/itemSize + s.bytes/itemSize
	}
	return v.len()
}

// findSteps returns the cost of finding a member of the given length in a tree of n items.
// Insertion and removal cost twice as much.
func findSteps(n, length int) int { return 20*(1+bits.Len(uint(n))) + length/4 }

// sortSteps returns the cost of sorting n strings of the given total size.
func sortSteps(n, bytes int) int { return (25*n + bytes/32) * bits.Len(uint(n)) }

// isEqual compares two elements and charges for it.
func (c *call) isEqual(element, wanted string) bool {
	c.spend(visitSteps/4+min(len(element), len(wanted))/16, 0)
	return element == wanted
}

// payForRecord pays for the undo record of a key that a script or a transaction changes for the
// first time. old is the entry that the key had, and v the value that replaces old's.
func (c *call) payForRecord(old *entry, v value) {
	if _, isText := v.(*text); isText {
		if old.version <= c.undo.since {
			c.retain(0, entryBytes)
		}
		return
	}
	if !c.undo.records(old.made) {
		return
	}
	nodes := nodeBytes(v)
	first := min(nodes, 2*pathBytes) // the path from the root
	if _, ok := v.(collection); ok && c.level >= feature.PackedCollections {
		// The small form is copied whole.
		first = max(first, min(v.size(), maxSmallBytes))
		if saving := savingOf(v); saving > 0 {
			first, nodes = v.size()-saving, 0
		}
	}
	c.retain(keySteps+first/4, entryBytes+treeSize*treesOf(v)+first)
	c.undo.noteShared(v, nodes-first)
	if s, ok := v.(*stream); ok {
		c.undo.noteShared(s.blocks, s.bytes-pathBytes)
	}
}

// treesOf returns the overhead of an empty value of v's type, in units of treeSize.
func treesOf(v value) int {
	switch v.(type) {
	case *text:
		return 0
	case *zset:
		return 2
	case *stream:
		return 3
	}
	return 1
}

// payForGrowth charges for growing a string. Reallocation differs between replicas, so a large
// string is charged for two copies each time it doubles.
func (c *call) payForGrowth(from, to int) {
	shift := bits.Len(uint(from)) - 2
	if from >= 64<<10 && to>>shift > from>>shift {
		from = 0
	}
	c.allocate(max(to-from, 0))
}

// nodeBytes returns about how much memory the nodes of a value's trees take.
func nodeBytes(v value) int {
	switch v := v.(type) {
	case *stream:
		return v.owner.bytes + v.blocks.Len()*blockSize
	case *zset:
		return 2 * argBytes * v.len()
	}
	return argBytes * v.len()
}

// unshare charges for n changes to a writable value. While the undo log shares the value, each
// change copies some tree nodes, until all are copied.
func (c *call) unshare(v any, n int) { c.copyNodes(v, n*pathBytes) }

// copyNodes charges for the copies of at most so many bytes of a value's shared nodes.
func (c *call) copyNodes(v any, bytes int) {
	if c.undo.uncopied == nil {
		return
	}
	copied := min(c.undo.uncopied[v], bytes)
	if copied <= 0 {
		return
	}
	c.undo.uncopied[v] -= copied
	held := copied
	if c.level >= feature.LeanCosts && c.granted.bytes == c.granted.maxBytes {
		held /= 2 // MemoryBudget has room for two of each byte, and nodes never move
	}
	c.retain(copied/2, held)
}

// payForRemoval pays for the removal of n elements that no argument names.
func (c *call) payForRemoval(v value, n int) {
	switch v.(type) {
	case *list: // at its ends
		c.spend(2*visitSteps*n, 0)
	case *zset:
		c.spend(4*findSteps(v.len(), 0)*n, 0)
		copied := n * pathBytes
		if c.level >= feature.LeanCosts { // they are adjacent in the tree of ranks
			copied = min(copied, argBytes*v.len()+2*pathBytes)
		}
		c.copyNodes(v, copied)
	default:
		c.spend(2*findSteps(v.len(), 0)*n, 0)
		c.unshare(v, n)
	}
}
