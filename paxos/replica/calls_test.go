package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// callsOf returns a value with a call for each letter. A letter's sequence is its place in the
// alphabet. Replica 1 answers.
func callsOf(caller uint64, letters string) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{call.ValueKind, 1}, caller)
	b = append(b, make([]byte, 16)...)
	for _, letter := range []byte(letters) {
		b = append(b, 2, 0, letter-'a', 0, kindCommand, letter)
	}
	return b
}

// newCallee returns replica 1 without a node.
func newCallee(m Machine) *core {
	c := &core{}
	c.init(cluster.New(), m)
	c.service.client.MaxValue = call.MaxValue
	c.service.serveCalls(1)
	return c
}

// take delivers and applies values. It returns the answers: a status, and the result.
func (c *core) take(level uint32, values ...[]byte) (answers []string) {
	for _, v := range values {
		c.deliver(&paxos.Delivery{Sequence: 1, Level: paxos.Level{Library: level}, Data: v})
	}
	c.applier.drain()
	c.applier.callers.answers.takeWhile(func(r record) bool {
		for b := r.value[8:]; len(b) > 0; {
			end := 15 + binary.LittleEndian.Uint16(b)
			answers = append(answers, fmt.Sprintf("%d:%s", b[2], b[15:end]))
			b = b[end:]
		}
		return true
	})
	return answers
}

// Below their level calls are ignored, as older programs ignore them, and leave no trace.
func TestCallsNeedTheirLevel(t *testing.T) {
	m := &journal{}
	c := newCallee(m)
	var before, after bytes.Buffer
	must(t, c.applier.freeze(forCheckpoint)(&before))
	c.take(wire.LevelCalls-1, callsOf(1, "a"))
	c.take(wire.LevelCalls, callsOf(1, "a")[:30])
	must(t, c.applier.freeze(forCheckpoint)(&after))
	if c.applier.ignored.Load() != 2 || before.String() != after.String() ||
		strings.Contains(after.String(), "callers") {
		t.Errorf("%d values are ignored, and the state is %q", c.applier.ignored.Load(), &after)
	}
}

// A replica that has installed a snapshot gives the same result, and applies nothing again.
func TestResultsAreInCheckpoints(t *testing.T) {
	c, m := newCallee(&journal{}), &journal{}
	first := c.take(wire.LevelCalls, callsOf(1, "ab"))
	var b bytes.Buffer
	must(t, c.applier.freeze(forCheckpoint)(&b))
	other := newCallee(m)
	must(t, other.applier.restore(&b))
	again := other.take(wire.LevelCalls, callsOf(1, "abc"))
	if fmt.Sprint(first, again, m.lines) != "[1:0 1:1] [1:0 1:1 1:2] [a b c]" {
		t.Errorf("the answers are %q and %q, after %q", first, again, m.lines)
	}
}

// A database that is ahead of the checkpoint has the command, but not its result. That replica
// still has the digest of the others.
func TestResultIsLostBehindADatabase(t *testing.T) {
	var digests [2]bytes.Buffer
	for i, m := range []*ledger{{}, {lines: []string{"0:a"}}} {
		c, f := newCallee(m), cluster.New()
		f.Storage = cluster.StorageWAL
		must(t, c.applier.openDatabase(f))
		answers := c.take(wire.LevelCalls, callsOf(1, "ab"), callsOf(1, "a"))
		want := []string{"[1:a 1:b 1:a] [0:a 1:b]", "[3: 1:b 3:] [0:a 1:b]"}[i]
		if got := fmt.Sprint(answers, m.lines); got != want {
			t.Errorf("answers and commands are %s, want %s", got, want)
		}
		c.digests.machine, c.digests.start = verifiedJournal{&journal{}}, func(f func()) { f() }
		c.queue.prompt = func() {}
		d := &digest{}
		c.digests.freeze(d)
		fmt.Fprint(&digests[i], d.done.Load(), d.hash.Sum64())

		var b bytes.Buffer
		write := diskState{&c.applier.feeder}.Sync()
		c.applier.drain()
		must(t, write(&b))
		restarted := newCallee(m)
		must(t, restarted.applier.openDatabase(f))
		must(t, restarted.applier.restore(&b))
		if got := restarted.take(wire.LevelCalls, callsOf(1, "b")); fmt.Sprint(got) != "[1:b]" {
			t.Errorf("after a restart the answer is %q", got)
		}
	}
	if digests[0].String() != digests[1].String() {
		t.Errorf("the digests are %s and %s", &digests[0], &digests[1])
	}
}

func TestFailedDatabaseAnswersNothing(t *testing.T) {
	m := &ledger{err: io.ErrShortWrite}
	c := newCallee(m)
	must(t, c.applier.openDatabase(cluster.New()))
	if answers := c.take(wire.LevelCalls, callsOf(1, "ab")); answers != nil || len(m.lines) != 1 {
		t.Errorf("the answers are %q, after %q", answers, m.lines)
	}
}

// More holds across the frames of several callers, and never announces a repeated call.
func TestMoreAmongCalls(t *testing.T) {
	var seen strings.Builder
	c := newCallee(&hooked{before: func(c Command) {
		seen.Write(c.Data)
		if !c.More {
			seen.WriteByte('.')
		}
	}})
	c.take(wire.LevelCalls, callsOf(1, ""), callsOf(2, ""))
	acknowledges := callsOf(1, "")
	acknowledges[10] = 'z' - 'a'
	c.take(wire.LevelCalls, callsOf(1, "ab"), callsOf(2, "c"), []byte{kindCommand, 'd'},
		callsOf(1, "e"), callsOf(2, "cf"), acknowledges, callsOf(1, "g"))
	if want := "abcde.f."; seen.String() != want {
		t.Errorf("the batches are %s, want %s", seen.String(), want)
	}
}

// Frames wait for the log in bounded memory, which is used again.
func TestWaitingCallsAreBounded(t *testing.T) {
	c := newCallee(&journal{})
	for range 2 {
		for range 2 * maxCallValues {
			c.service.callee.Submit(callsOf(1, ""), &call.Server{})
		}
		var waiting []*request
		for r := c.queue.collect(); r != nil; r = r.next {
			waiting = append(waiting, r)
		}
		if len(waiting) != maxCallValues || !slices.Equal(waiting[0].value, callsOf(1, "")) {
			t.Fatalf("%d frames wait", len(waiting))
		}
		c.queue.fail(ErrClosed)
	}
}
