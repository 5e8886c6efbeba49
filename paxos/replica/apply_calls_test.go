package replica

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// lettered is a state machine whose commands are short, except for the letters in long.
type lettered struct {
	hooked
	long string
}

func (m *lettered) IsShort(command []byte) bool {
	return !strings.Contains(m.long, string(command))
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
