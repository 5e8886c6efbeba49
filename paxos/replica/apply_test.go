package replica

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// If a disk fails, the node may want another checkpoint before a slow machine has come to the first
// one. Each has the state of its own point.
func TestCheckpointsInARow(t *testing.T) {
	var a applier
	var q queue
	a.init(&journal{}, &q)
	first := a.feeder.Checkpoint()
	a.feeder.put(record{recordValue, notOurs, []byte{kindCommand, 'x'}})
	second := a.feeder.Checkpoint()
	a.drain()
	for want, write := range []func(io.Writer) error{first, second} {
		var b bytes.Buffer
		if err := write(&b); err != nil {
			t.Fatal(err)
		}
		if b.Bytes()[0] != byte(want) {
			t.Errorf("a checkpoint has %d commands, want %d", b.Bytes()[0], want)
		}
	}
}

// Peek sees a whole state while commands are applied, and works without a quorum.
func TestPeek(t *testing.T) {
	all, machines := local(t, 3)
	for i := range 200 {
		go all[i%3].Submit(t.Context(), []byte("x"))
	}
	seen := 0
	for seen < 100 {
		all[0].Peek(func() {
			if n := len(machines[0].lines); n < seen {
				t.Errorf("%d commands after %d", n, seen)
			} else {
				seen = n
			}
		})
	}
	for _, r := range all[1:] {
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	all[0].Peek(func() { seen = len(machines[0].lines) })
	if seen < 100 {
		t.Errorf("%d commands are left", seen)
	}
}

// hooked is a journal that calls a function before each command.
type hooked struct {
	journal
	before func(c Command)
}

func (m *hooked) Apply(c Command) []byte {
	m.before(c)
	return m.journal.Apply(c)
}

// More is set only if the next thing that the state machine sees is a command.
func TestMore(t *testing.T) {
	var a applier
	var seen strings.Builder
	a.init(&hooked{before: func(c Command) {
		seen.Write(c.Data)
		if !c.More {
			seen.WriteByte('.')
		}
		if c.Data[0] == 'f' { // too late for this batch
			a.feeder.put(record{recordValue, notOurs, []byte{kindCommand, 'g'}})
		}
	}}, &queue{})
	for i, c := range []byte("ab|c?def") {
		d := paxos.Delivery{Instance: paxos.Instance(i), Data: []byte{kindCommand, c}}
		switch c {
		case '|':
			a.feeder.do(func() { seen.WriteByte(c) })
			continue
		case '?':
			d.Data[0] = kindPart // of no command
		}
		a.feeder.deliver(recordValue, notOurs, fromPeer, &d)
	}
	a.drain()
	a.feeder.put(record{recordValue, notOurs, []byte{kindCommand, 'h'}})
	a.share.onLoop.Store(true)
	a.drain()
	if want := "ab.|c.def.g.h."; seen.String() != want {
		t.Errorf("the batches are %s, want %s", seen.String(), want)
	}
}

// An applier that halts ends its batch. It runs no read, and writes no checkpoint with a gap.
func TestHalt(t *testing.T) {
	var a applier
	var more []bool
	a.init(&hooked{before: func(c Command) {
		more = append(more, c.More)
		a.halting.Store(true)
	}}, &queue{})
	for range 4 {
		a.feeder.put(record{recordValue, notOurs, []byte{kindCommand}})
	}
	a.feeder.do(func() { t.Error("a read runs") })
	write := a.feeder.Checkpoint()
	a.drain()
	if err := write(io.Discard); err == nil || !slices.Equal(more, []bool{true, false}) {
		t.Errorf("More is %v, and the checkpoint's error %v", more, err)
	}
}

// From its level on, the session tells a replica's value, and not the first byte.
func TestPlainClientsAreIgnored(t *testing.T) {
	c, m := core{checksClients: true}, &journal{}
	c.init(cluster.New(), m)
	replica := wire.ForCommands(wire.MakeClientID(1, 7))
	plain := wire.MakeClientID(1, uint64(replica)<<6) // draws the same number
	deliver := func(from paxos.ClientID, level uint32, data ...byte) {
		c.deliver(&paxos.Delivery{Client: from, Level: paxos.Level{Library: level}, Data: data})
	}
	deliver(plain, wire.LevelCommands-1, kindCommand, 'a')
	for kind := range byte(8) {
		deliver(plain, wire.LevelCommands, kind, 'b')
	}
	deliver(replica, wire.LevelCommands, kindCommand, 'c')
	c.applier.drain()
	if n := c.applier.ignored.Load(); n != 8 || !slices.Equal(m.lines, []string{"a", "c"}) {
		t.Errorf("%d values are ignored, and %q applied", n, m.lines)
	}
}

// The status counts the values of other clients, but not the commands and reads of other replicas.
func TestIgnoredValuesAreCounted(t *testing.T) {
	var c core
	var w watchdog
	config, m := &Config{File: cluster.New()}, &journal{}
	c.init(config.File, m)
	w.init(config, &c.applier)
	for _, value := range [][]byte{[]byte("text"), {}, {kindRead}, {kindCommand, 'x'}} {
		c.deliver(&paxos.Delivery{Client: 7, Data: value})
	}
	c.applier.drain()
	if got := w.bareStatus().IgnoredValues; got != 2 || len(m.lines) != 1 {
		t.Errorf("%d values ignored and %d applied, want 2 and 1", got, len(m.lines))
	}
}
