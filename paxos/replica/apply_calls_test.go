package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// lettered is a state machine whose commands are short, unless they begin with a letter of long.
type lettered struct {
	hooked
	long string
}

func (m *lettered) IsShort(command []byte) bool {
	return !strings.Contains(m.long, string(command[:1]))
}

// deliverLetters delivers a value of callsOf.
func (c *core) deliverLetters(letters string) {
	c.deliver(&paxos.Delivery{Sequence: 1, Level: paxos.Level{Library: wire.LevelCalls},
		Data: callsOf(1, letters)})
}

// A program below the level finds a long value invalid, so no replica may apply it there.
func TestLongCallsNeedTheirLevel(t *testing.T) {
	value := append(callsOf(1, ""), 0xd0, 0x07, 0, 0, kindCommand)
	value = append(value, make([]byte, 1999)...)
	for level, want := range map[uint32]int{wire.LevelLongCalls - 1: 0, wire.LevelLongCalls: 1} {
		m := &journal{}
		newCallee(m).take(level, value)
		if len(m.lines) != want {
			t.Errorf("at level %d a value of %d bytes has %d commands", level, len(value),
				len(m.lines))
		}
	}
	if call.MaxValueAt(wire.LevelLongCalls-1) != call.MaxValue {
		t.Error("a replica below the level invites long values")
	}
}

// The watchdog and the backlog see each command of a value, although the value is one record.
func TestProgressShowsWithinAValue(t *testing.T) {
	var c *core
	places := map[uint64]bool{}
	var waiting []int64
	c = newCallee(&hooked{before: func(Command) {
		places[c.applier.ring.taken.Load()] = true
		c.queue.backlog.update()
		waiting = append(waiting, c.queue.backlog.queued.sum())
	}})
	c.applier.pace.cost.Store(backlogNs)
	c.deliverLetters("abcd")
	c.applier.drain()
	if len(places) != 4 || fmt.Sprint(waiting) != "[4 3 2 1]" {
		t.Errorf("the commands ran at %d places, with the backlogs %v", len(places), waiting)
	}
}

// The loop leaves a value at its first long command, and the goroutine goes on from there. The
// results of short commands share a record, but never wait for a long command.
func TestLoopHandsOverWithinAValue(t *testing.T) {
	var c *core
	var seen strings.Builder
	m := &lettered{long: "cf"}
	m.before = func(command Command) {
		records := 0
		c.applier.callers.answers.takeWhile(func(record) bool {
			records++
			return true
		})
		onLoop := c.applier.share.onLoop.Load()
		fmt.Fprintf(&seen, "%s%s%s ", strings.Repeat("+", records), command.Data,
			map[bool]string{true: "*"}[onLoop])
	}
	c = newCallee(m)
	c.applier.shareWithLoop()
	c.applier.feeder.live = true
	c.applier.share.clock = func() int64 { return 0 }
	c.deliverLetters("abcdef")
	c.deliverLetters("g")
	c.applier.turn(0)
	c.applier.drain()
	if want := "a* b* +c d e +f +g "; seen.String() != want {
		t.Errorf("commands and records of answers are %q, want %q", &seen, want)
	}
}

// A turn of the loop ends in time, also in the middle of a value.
func TestTurnEndsWithinAValue(t *testing.T) {
	var now int64
	m := &lettered{long: "-"}
	m.before = func(Command) { now += turnNs / 2 }
	c := newCallee(m)
	c.applier.shareWithLoop()
	c.applier.feeder.live = true
	c.applier.share.clock = func() int64 { return now }
	c.applier.pace.clock = c.applier.share.clock
	c.deliverLetters("abcdefg")
	var turns []uint64
	for c.applier.due() {
		c.applier.turn(now)
		turns = append(turns, c.applier.position)
	}
	if fmt.Sprint(turns) != "[3 6 7]" {
		t.Errorf("the turns end behind the commands %v", turns)
	}
}

// callOf appends a call with a sequence to a value.
func callOf(value []byte, sequence uint16, data []byte) []byte {
	value = binary.LittleEndian.AppendUint16(value, uint16(len(data)))
	return append(binary.LittleEndian.AppendUint16(value, sequence), data...)
}

// newListing returns a replica that lists each command's first byte and length,
// with a star if the loop has applied it.
func newListing(t *testing.T, long string) (*core, *strings.Builder) {
	seen := &strings.Builder{}
	m := &lettered{long: long}
	c := newCallee(m)
	m.before = func(command Command) {
		if bytes.Count(command.Data, command.Data[:1]) != len(command.Data) {
			t.Errorf("command %c is damaged", command.Data[0])
		}
		fmt.Fprintf(seen, "%c%d%s ", command.Data[0], len(command.Data),
			map[bool]string{true: "*"}[c.applier.share.onLoop.Load()])
	}
	c.applier.shareWithLoop()
	c.applier.feeder.live = true
	c.applier.share.clock = func() int64 { return 1 }
	c.applier.pace.clock = c.applier.share.clock
	return c, seen
}

// applyAsALoop delivers a value, and has the loop and then the goroutine apply it.
func (c *core) applyAsALoop(value []byte) {
	c.deliver(&paxos.Delivery{Sequence: 1, Level: paxos.Level{Library: wire.LevelLongCalls},
		Data: value})
	c.applier.turn(1)
	c.applier.drain()
	c.applier.handBack()
}

// A state machine may append to its command, or decode it in place. That must change neither the
// next command nor the learner's value, which the log may still need.
func TestApplyOwnsItsCommand(t *testing.T) {
	c, seen := newListing(t, "-")
	m := c.applier.machine.(*lettered)
	note := m.before
	m.before = func(command Command) {
		note(command)
		clear(append(command.Data, 0))
		clear(command.Data)
	}
	value := callOf(callsOf(1, ""), 0, []byte("\x01"+strings.Repeat("a", 601)))
	value = callOf(value, 1, []byte("\x01"+strings.Repeat("b", 601)))
	before := bytes.Clone(value)
	c.applyAsALoop(value)
	if seen.String() != "a601* b601* " || !bytes.Equal(value, before) {
		t.Errorf("the commands are %q, or the value has changed", seen)
	}
}

// The loop joins a command in memory that an earlier one has left, and applies it if it is short. A
// repeated part with other bytes changes nothing.
func TestLoopJoinsParts(t *testing.T) {
	c, seen := newListing(t, "c")
	part := func(letter byte, id uint64, sequence uint16, offset int) {
		data := appendPartHeader(nil, id, 2000, offset)
		data = append(data, bytes.Repeat([]byte{letter}, 1000)...)
		c.applyAsALoop(callOf(callsOf(1, ""), sequence, data))
	}
	for i, letter := range []byte("abc") {
		part(letter, uint64(i), uint16(2*i), 0)
		part('x', uint64(i), uint16(2*i), 0)
		part(letter, uint64(i), uint16(2*i+1), 1000)
	}
	if want := "a2000* b2000* c2000 "; seen.String() != want {
		t.Errorf("the commands are %q, want %q", seen, want)
	}
}
