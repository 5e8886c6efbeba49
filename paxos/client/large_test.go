package client

import (
	"bytes"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// largeRig makes a client of a cluster that takes values of 64 KiB.
func largeRig(t *testing.T, outstanding int) *rig {
	return newRig(t, func(c *Config) {
		c.Sessions = 1
		c.Outstanding = outstanding
		c.MaxValue = paxos.MaxValueBytes
		c.ClusterMax = paxos.MaxValueBytes
	})
}

// parts assembles the fragments that the last step sent, by sequence, and counts the frames.
func (r *rig) parts() (values map[uint64][]byte, frames int) {
	r.t.Helper()
	values, have := map[uint64][]byte{}, map[uint64]int{}
	for _, m := range r.sent(wire.KindSubmitPart) {
		if size := paxos.FrameHeaderSize + paxos.EncodedSize(&m); size > rigMTU {
			r.t.Fatalf("a fragment of %d bytes does not fit a frame of %d", size, rigMTU)
		}
		if m.Client != r.id(0) || m.Offset%wire.FragmentUnit != 0 {
			r.t.Fatalf("a fragment of client %d at offset %d", m.Client, m.Offset)
		}
		if values[m.Sequence] == nil {
			values[m.Sequence] = make([]byte, m.Total)
		}
		copy(values[m.Sequence][m.Offset:], m.Data)
		have[m.Sequence] += len(m.Data)
		frames++
	}
	for sequence, batch := range values {
		var v paxos.Value
		rest, ok := paxos.NextValue(batch, &v)
		if !ok || len(rest) > 0 || have[sequence] != len(batch) || v.Sequence != sequence ||
			v.Node != rigNode {
			r.t.Fatalf("sequence %d: %d of %d bytes, %+v", sequence, have[sequence],
				len(batch), v.Sequence)
		}
		values[sequence] = v.Data
	}
	return values, frames
}

func TestLargeValueLeavesInFragments(t *testing.T) {
	r := largeRig(t, 4)
	for i, size := range []int{paxos.MaxValue(rigMTU) + 1, 5000, paxos.MaxValueBytes} {
		value := bytes.Repeat([]byte{byte('a' + i)}, size)
		r.step(string(value))
		values, frames := r.parts()
		if len(values) != 1 || !bytes.Equal(values[uint64(i+1)], value) ||
			frames != wire.SubmitFrames(rigMTU, size) ||
			len(r.sent(wire.KindSubmit)) != 0 {
			t.Errorf("%d bytes: %d values in %d fragments", size, len(values), frames)
		}
	}
	r.step(string(make([]byte, paxos.MaxValue(rigMTU))))
	if len(r.sent(wire.KindSubmit)) != 1 || len(r.sent(wire.KindSubmitPart)) != 0 {
		t.Error("a value that fits a frame did not leave in one")
	}
	r.reply(learnerA, 1, 4, paxos.StatusDelivered)
	r.step()
	if r.c.window.inFlight != 0 || r.c.Submit(0, make([]byte, paxos.MaxValueBytes+1)) {
		t.Errorf("%d frames in flight with nothing open, or a value over the limit was taken",
			r.c.window.inFlight)
	}
}

// An unanswered value is resent whole, under the same sequence.
func TestLargeValueIsSentAgain(t *testing.T) {
	r := largeRig(t, 4)
	r.step(string(make([]byte, 5000)))
	for range 400 {
		r.now += 250e3
		if r.step(); len(r.sent(wire.KindSubmitPart)) > 0 {
			break
		}
	}
	if values, frames := r.parts(); len(values) != 1 || len(values[1]) != 5000 || frames != 4 ||
		r.c.Counters.Retries != 1 {
		t.Errorf("%d values in %d fragments, %d retries", len(values), frames, r.c.Counters.Retries)
	}
}

// A large value is resent within the bound, however long values took before and however often it
// was sent.
func TestBackoffOfLargeValuesIsBounded(t *testing.T) {
	r := largeRig(t, 4)
	r.c.timeouts.latency.Restart(1000 * rigRetry)
	r.step(string(make([]byte, 5000)))
	sent := r.now
	for tries := 0; tries < 8; {
		r.now += rigRetry / 4
		if r.step(); len(r.sent(wire.KindSubmitPart)) > 0 {
			tries++
			sent = r.now
		}
		if r.now-sent > (1<<maxDoublings+2)*rigRetry {
			t.Fatalf("after %d tries nothing was sent for %d retry times", tries,
				(r.now-sent)/rigRetry)
		}
	}
}

// The frames of large values in flight are bounded. Other values wait for answers, and each is sent
// once.
func TestLargeValuesInFlightAreBounded(t *testing.T) {
	r := largeRig(t, 64)
	r.out.Reset()
	r.c.Begin(r.now, r.out)
	for i := range 40 {
		if !r.c.Submit(0, bytes.Repeat([]byte{byte(i)}, paxos.MaxValueBytes)) {
			t.Fatalf("value %d was refused", i)
		}
	}
	r.c.End()
	answered, sent := uint64(0), map[uint64]bool{}
	for range 100 {
		values, frames := r.parts()
		if frames > 256 || r.c.window.inFlight > defaultLimit {
			t.Fatalf("%d frames in one step, want at most %d; %d bytes in flight", frames,
				256, r.c.window.inFlight)
		}
		for sequence, value := range values {
			if sent[sequence] || len(value) != paxos.MaxValueBytes || value[0] != byte(sequence-1) {
				t.Fatalf("sequence %d: sent before: %v, %d bytes", sequence,
					sent[sequence], len(value))
			}
			sent[sequence] = true
		}
		if r.now += 1000; sent[answered+1] {
			answered++
			r.reply(learnerA, answered, 1, paxos.StatusDelivered)
		}
		r.step()
	}
	if len(sent) != 40 || r.c.Counters.Delivered != 40 || !r.c.window.isEmpty() {
		t.Errorf("%d values sent, %d delivered, %+v", len(sent), r.c.Counters.Delivered, r.c.window)
	}
}

// Waiting values go before later ones, and sessions take turns: no value waits for ever.
func TestLargeValuesWaitInTurn(t *testing.T) {
	const sessions, outstanding = 3, 20
	var r *rig
	r = newRig(t, func(c *Config) {
		c.Sessions = sessions
		c.Outstanding = outstanding
		c.MaxValue = paxos.MaxValueBytes
		c.ClusterMax = paxos.MaxValueBytes
		c.Done = func(_ paxos.Time, o *Outcome) {
			r.c.Submit(o.Session, make([]byte, paxos.MaxValueBytes))
		}
	})
	type sending struct {
		session  int
		sequence uint64
	}
	var flying []sending // in the order in which they were sent
	var last [sessions]uint64
	note := func() {
		for _, m := range r.sent(wire.KindSubmitPart) {
			s := sending{r.c.byID[m.Client], m.Sequence}
			if m.Offset > 0 {
				continue
			}
			if s.sequence != last[s.session]+1 {
				t.Fatalf("session %d sent sequence %d after %d", s.session, s.sequence,
					last[s.session])
			}
			last[s.session] = s.sequence
			flying = append(flying, s)
		}
	}
	r.out.Reset()
	r.c.Begin(r.now, r.out)
	for s := range sessions {
		for range outstanding {
			r.c.Submit(s, make([]byte, paxos.MaxValueBytes))
		}
	}
	r.c.End()
	note()
	for range 10 * sessions * outstanding {
		s := flying[0]
		flying = flying[1:]
		r.now += 1000
		r.in = append(r.in, paxos.Message{Kind: wire.KindReply, From: learnerA,
			Data: replyData(r.id(s.session), s.sequence, 1, paxos.StatusDelivered)})
		r.step()
		note()
	}
	for s := range last {
		if share := uint64(10 * outstanding); last[s] < share-outstanding ||
			last[s] > share+outstanding {
			t.Errorf("the sessions sent %v values, want about %d each", last, share)
		}
	}
}

func TestLargeValuesAllocateNothing(t *testing.T) {
	r := largeRig(t, 4)
	value := make([]byte, 20_000)
	in := make([]paxos.Message, 1)
	data := replyData(r.id(0), 1, 1, paxos.StatusDelivered)
	r.c.cfg.Done = nil
	sequence := uint64(0)
	if n := testing.AllocsPerRun(500, func() {
		sequence++
		r.now += 1000
		r.out.Reset()
		r.c.Step(r.now, nil, r.out)
		if !r.c.Submit(0, value) {
			t.Fatal("refused")
		}
		r.c.End()
		data[8], data[9] = byte(sequence), byte(sequence>>8)
		in[0] = paxos.Message{Kind: wire.KindReply, From: learnerA, Data: data}
		r.c.Step(r.now, in, r.out)
	}); n != 0 || r.c.Counters.Delivered < 500 {
		t.Errorf("%v allocations a value, %d delivered", n, r.c.Counters.Delivered)
	}
}
