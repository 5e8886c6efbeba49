package replica

import (
	"bytes"
	"io"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// If a disk fails, the node may want another checkpoint before a slow machine has come to the first
// one. Each has the state of its own point.
func TestCheckpointsInARow(t *testing.T) {
	var a applier
	var q queue
	a.init(&journal{}, &q)
	first := a.Checkpoint()
	a.put(notOurs, []byte{kindCommand, 'x'})
	second := a.Checkpoint()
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

// The status counts the values of other clients, but not the commands and reads of other replicas.
func TestIgnoredValuesAreCounted(t *testing.T) {
	var c core
	var w watchdog
	config, m := &Config{File: cluster.New()}, &journal{}
	c.init(config.File, m)
	w.init(config, &c.applier)
	for _, value := range [][]byte{[]byte("text"), {}, {kindRead}, {kindCommand, 'x'}} {
		c.deliver(0, &paxos.Delivery{Client: 7, Data: value})
	}
	c.applier.drain()
	if got := w.bareStatus().IgnoredValues; got != 2 || len(m.lines) != 1 {
		t.Errorf("%d values ignored and %d applied, want 2 and 1", got, len(m.lines))
	}
}
