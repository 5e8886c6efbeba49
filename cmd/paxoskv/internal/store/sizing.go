package store

import (
	"math"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// The manual gives a replica three times maxmemory, and at least 256 MiB. A command that exceeded
// that would kill all replicas, and again whenever they replay it. No replica may consult its own
// machine, so from feature level 10 on the limits below follow from maxmemory alone.

const (
	// minSized is the maxmemory of the smallest machine. A lower one gets the same limits.
	minSized = 256 << 20 / 3
	// maxSized keeps the arithmetic from overflowing.
	maxSized = math.MaxInt / 4
	// reservedBytes is what the rings of a small replica need beyond their third of the machine.
	reservedBytes = 48 << 20
)

func sized(maxMemory uint64) int { return int(min(max(maxMemory, minSized), maxSized)) }

// MaxSubscriptionBytes returns how much memory the topics of all replicas may take: see TopicBytes.
// The servers keep to it. maxMemory is not 0.
func MaxSubscriptionBytes(maxMemory uint64) int { return sized(maxMemory) / 6 }

// maxWaiterBytes returns how much memory the blocked commands may take without their replies.
func maxWaiterBytes(maxMemory uint64) int { return sized(maxMemory) / 16 }

// MemoryBudget returns the most memory that a command, script or transaction may be charged for in
// a store that holds used bytes. maxMemory is not 0.
//
// The data and the command share two thirds of the machine. The command gets half of what the data
// leaves, since a growing buffer exists twice while it moves.
func MemoryBudget(maxMemory uint64, used int) int {
	free := 2*sized(maxMemory) - reservedBytes - used
	return max(free/2, MaxCommandBytes(maxMemory))
}

// MaxCommandBytes returns how much memory the arguments of a command or a transaction may take. On
// their way through the log they are copied about five times. maxMemory is not 0.
func MaxCommandBytes(maxMemory uint64) int { return sized(maxMemory) / 8 }

// ArgumentBytes is what each argument counts towards MaxCommandBytes, besides its length.
const ArgumentBytes = argBytes

// MaxDataBytes returns the size beyond which not even the commands that maxmemory exempts add data.
// No other command reaches it. maxMemory is not 0.
func MaxDataBytes(maxMemory uint64) int { return sized(maxMemory) / 2 * 3 }

// grant is the budget of each command, script or transaction of a request.
type grant struct {
	work
	maxBytes int // bounds the bytes with any allowance
	luaBytes int // of a script's values, which exist beside its commands' memory and its reply
	maxCode  int // of compiled scripts in the cache
	maxData  int // see MaxDataBytes; 0: none
	parked   int // see maxParked
}

// fitBudget sets the budget for the current request.
func (s *dataset) fitBudget() {
	s.granted = s.fullGrant()
	maxMemory := s.settings.MaxMemory(s.request.MaxMemory)
	if maxMemory == 0 || s.level < feature.SizedBudget {
		return
	}
	s.granted.maxBytes = MemoryBudget(maxMemory, s.Bytes())
	s.granted.luaBytes = s.granted.maxBytes
	if s.level >= feature.HalfLuaMemory {
		s.granted.luaBytes = max(s.granted.maxBytes/2, MaxCommandBytes(maxMemory))
	}
	s.granted.maxCode = min(s.budget.bytes, sized(maxMemory)/4)
	s.granted.maxData = MaxDataBytes(maxMemory)
	s.granted.bytes = min(s.budget.bytes, s.granted.maxBytes)
	if s.level >= feature.SizedWaiters {
		s.granted.parked = min(s.maxParked, maxWaiterBytes(maxMemory))
	}
}

// fullGrant returns the budget without maxmemory.
func (s *dataset) fullGrant() grant {
	return grant{work: s.budget, maxBytes: math.MaxInt, luaBytes: math.MaxInt,
		maxCode: s.budget.bytes, parked: s.maxParked}
}

func (g *grant) isSized() bool { return g.maxData != 0 }

// errBeyond returns the error for a command whose memory has exceeded its budget. It names
// maxmemory if the limit follows from that.
func (g *grant) errBeyond(bytes int) error {
	if bytes > g.maxBytes {
		return errSized
	}
	return errSpace
}

// hasOutgrown reports whether the data has grown since it had the size before, and now exceeds
// MaxDataBytes.
func (s *dataset) hasOutgrown(before int) bool {
	return s.granted.isSized() && s.Bytes() > max(before, s.granted.maxData)
}

// takers lists the writes whose reply may have any number of stored elements. They change a key
// before they know the size of that reply.
var takers = strings.Fields(`blmpop bzmpop lmpop lpop rpop spop xautoclaim xclaim xreadgroup zmpop
	zpopmax zpopmin`)

// needsUndo reports whether the current command needs an undo log of its own to stay within the
// memory budget.
func (c *call) needsUndo() bool {
	hasCount := len(c.args) > 2
	if !c.command.isTaker || !hasCount || !c.granted.isSized() || c.undo.number != 0 {
		return false
	}
	return c.command.Name != "xreadgroup" || !c.readsFewNewEntries()
}

// fieldExpansion bounds the bytes of a reply for each byte of a stream's entry.
const fieldExpansion = 8

// readsFewNewEntries reports whether an XREADGROUP is sure to take little memory. That spares the
// common read of a worker its undo log, which would double its cost.
func (c *call) readsFewNewEntries() bool {
	o, err := parseStreamRead(c.args, false)
	if err != nil || len(o.keys) != 1 || string(o.ids[0]) != ">" {
		return false
	}
	s := c.stream(c.database, borrow(o.keys[0]))
	if s == nil || s.group(o.group) == nil {
		return true // the reply is an error
	}
	g := s.group(o.group)
	if holder, _ := g.consumer(undelivered); holder.pending > 0 {
		return false
	}
	left := c.granted.little().bytes
	s.each(g.lastID.next(), highestID, false, func(e streamEntry) bool {
		left -= fieldExpansion*(len(e.names)+len(e.texts)) + 4*itemSize
		o.count--
		return left >= 0 && o.count > 0
	})
	return left >= 0
}

// performUndoably is perform for a command that needsUndo.
func (c *call) performUndoably() error {
	err := c.allOrNothing(c.perform)
	if c.receipt != nil && isLimit(err) {
		c.receipt.taken = nil
	}
	return err
}
