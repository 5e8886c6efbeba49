package replica

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/internal/core/wire"
)

const partsLife = time.Duration(partsTimeout)

func newPartsRig(level uint32) *tickerRig {
	rig := newTickerRig(dueTimers{})
	rig.level = level
	return rig
}

func (c *tickerRig) savedParts(t *testing.T) []byte {
	var b bytes.Buffer
	must(t, c.applier.parts.freeze()(&b))
	return b.Bytes()
}

// An idle cluster drops an abandoned command, and is then silent again.
func TestAbandonedPartsExpire(t *testing.T) {
	rig := newPartsRig(wire.LevelPartsExpire)
	rig.apply(partsOf(1, 1000)[0])
	ticks := rig.run(time.Hour)
	if len(ticks) != 10 || ticks[9] != partsLife || rig.applier.parts.bytes != 0 {
		t.Errorf("ticks at %v leave %d bytes", ticks, rig.applier.parts.bytes)
	}
}

func TestSlowPartsDoNotExpire(t *testing.T) {
	rig := newPartsRig(wire.LevelPartsExpire)
	for _, part := range partsOf(1, 1000) {
		rig.run(partsLife - time.Millisecond)
		rig.apply([]byte(tickValue))
		rig.apply(part)
	}
	if rig.applier.position != 1 {
		t.Error("the command was not applied")
	}
}

// Below their level parts stay, and a checkpoint has the bytes of the release before. Their time
// begins with the upgrade.
func TestPartsExpireFromTheirLevel(t *testing.T) {
	rig := newPartsRig(wire.LevelPartsExpire - 1)
	part := partsOf(1, 1000)[0]
	rig.apply(part)
	ticks := rig.run(time.Hour)
	rig.apply([]byte{kindCommand})
	if n := len(rig.savedParts(t)); len(ticks) > 0 || n != 12+len(part)+12 {
		t.Fatalf("%d ticks, and a checkpoint of %d bytes", len(ticks), n)
	}
	rig.level++
	for _, want := range []int{1, 1, 0} {
		rig.apply([]byte{kindCommand})
		if got := len(rig.applier.parts.open); got != want {
			t.Errorf("at %v there are %d commands, want %d", rig.now, got, want)
		}
		rig.now += partsLife / 2
	}
}

// A replica that is restored at any point drops the same commands, at the same entries.
func TestExpiryOfPartsIsRestored(t *testing.T) {
	original, restored := newPartsRig(wire.LevelPartsExpire), newPartsRig(wire.LevelPartsExpire)
	for i := range 12 {
		value := []byte{kindCommand}
		if i < 6 {
			value = partsOf(uint64(i%4), 1000)[i]
		}
		for _, rig := range []*tickerRig{original, restored} {
			rig.now += 7 * time.Second
			rig.apply(value)
		}
		if !bytes.Equal(original.savedParts(t), restored.savedParts(t)) {
			t.Fatalf("the replicas differ after value %d", i)
		}
		var state bytes.Buffer
		must(t, original.service.Checkpoint()(&state))
		restored.applier.deadlines.partsAt.Store(0)
		must(t, restored.service.Restore(&state))
		if restored.applier.deadlines.partsAt.Load() != original.applier.deadlines.partsAt.Load() {
			t.Fatalf("the replicas want different ticks after value %d", i)
		}
	}
}

// A cluster without a DeadlineMachine ticks for an abandoned command too.
func TestIdleClusterDropsParts(t *testing.T) {
	t.Parallel()
	all, _ := local(t, 1)
	r, ctx := all[0], within(t, 5*time.Minute)
	until(t, "a part has an expiry", func() bool {
		_, err := r.submit(ctx, newRequest(kindPart, partsOf(1, MaxQuery)[0][kindSize:]))
		must(t, err)
		return r.applier.deadlines.partsAt.Load() != 0
	})
	must(t, r.AdvanceClock(ctx, partsLife-300*time.Millisecond))
	until(t, "it is dropped", func() (dropped bool) {
		r.Peek(func() { dropped = r.applier.parts.bytes == 0 })
		return dropped
	})
}

// dropAtFirstAnswer returns an attemptClock. At the first answer it jumps by a pause, and the only
// replica loses its parts.
func dropAtFirstAnswer(r *Replica, pause paxos.Time) func() int64 {
	var readings atomic.Int64
	return func() int64 {
		switch readings.Add(1) {
		case 1:
			return 0
		case 2:
			r.Peek(func() { r.applier.parts = parts{} })
		}
		return pause
	}
}

// A command whose parts are dropped is sent again after an interruption, and is applied once.
// Without an interruption its submitter gets an error.
func TestInterruptedCommandBeginsAgain(t *testing.T) {
	t.Cleanup(func() { attemptClock = dataplane.Now })
	m := &journal{}
	all, config, err := LocalWithClients(1, func(c *Config) { c.Machine = m })
	must(t, err)
	r, ctx := all[0], within(t, 5*time.Minute)
	defer r.Close()
	c := dial(t, config)
	command := bytes.Repeat([]byte("01234"), partWindow*r.largest) // more than is in flight
	for _, submit := range []func(context.Context, []byte) ([]byte, error){r.Submit, c.Submit} {
		for pause, want := range map[paxos.Time]error{0: ErrNotApplied, partsTimeout: nil} {
			attemptClock = dropAtFirstAnswer(r, pause)
			if _, err := submit(ctx, command); !errors.Is(err, want) {
				t.Errorf("with pauses of %d ns: %v, want %v", pause, err, want)
			}
		}
	}
	if lines := linesOf(t, r, m); !slices.Equal(lines, []string{string(command), string(command)}) {
		t.Errorf("%d commands were applied, want the same one twice", len(lines))
	}
}

// On a link that carries one part at a time, large commands go in order, so that few are unfinished
// at once. Only one that has expired goes first.
func TestRepeatedCommandPassesOtherParts(t *testing.T) {
	for repeated, want := range map[bool]uint64{false: 0, true: 2} {
		f := newFeed(t)
		id := f.open(1)
		var order []uint64
		f.q.onSend = func(_ client.SessionID, _ uint64, value []byte) {
			order = append(order, commandOf(value))
		}
		for key := range uint64(3) {
			s := submission{queue: f.q, command: make([]byte, partWindowBytes), key: key,
				partBytes: 50_000, repeated: repeated && key == 2}
			s.next()
		}
		f.step()
		order = nil
		for sequence := range uint64(4) {
			f.step(reply(id, sequence+1, 1, paxos.StatusDelivered))
		}
		if got := slices.Compact(order); !slices.Equal(got, []uint64{want}) {
			t.Errorf("the commands %v are sent, want only %d", got, want)
		}
	}
}

// On a slow link the windows of the other commands take longer than the timeout.
func TestQueuedCommandsDoNotExpire(t *testing.T) {
	const commands, partsEach = 8, 100
	const partBytes = 50_000
	const perPart = 100e6 // 4 Mbit/s
	f := newFeed(t)
	id := f.open(1)
	sentAt := map[uint64]paxos.Time{}
	f.q.onSend = func(_ client.SessionID, _ uint64, value []byte) {
		key := commandOf(value)
		if last, begun := sentAt[key]; begun && f.now-last >= partsTimeout {
			t.Fatalf("command %d has sent no part for %v", key, time.Duration(f.now-last))
		}
		sentAt[key] = f.now
	}
	var all [commands]submission
	for i := range all {
		all[i] = submission{queue: f.q, command: make([]byte, partsEach*partBytes), key: uint64(i),
			partBytes: partBytes}
		all[i].next()
	}
	f.step()
	for sequence := uint64(1); sequence <= commands*partsEach; sequence++ {
		r := f.deliver(id, sequence)
		if r == nil || r != all[commandOf(r.value)].next() {
			t.Fatalf("value %d is not the next part of a command", sequence)
		}
		s := &all[commandOf(r.value)]
		s.answered(nil)
		s.next()
		f.now += perPart
		f.step(reply(id, sequence, 1, paxos.StatusDelivered))
	}
}

// The last part of a command that has expired does not wait for the backlog again.
func TestRepeatedCommandIsNotHeld(t *testing.T) {
	for _, repeated := range []bool{false, true} {
		f := newFeed(t)
		f.open(1)
		f.q.backlog.admitted[fromLocal] = 1 << 20
		f.q.backlog.applier.pace.cost.Store(int64(time.Second))
		s := submission{queue: f.q, command: make([]byte, 20), partBytes: 10, repeated: repeated}
		s.next()
		f.step()
		if held := f.q.held.first != nil; held == repeated {
			t.Errorf("repeated: %v, held: %v", repeated, held)
		}
	}
}
