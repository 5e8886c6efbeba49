package link

import (
	"testing"

	"wirepaxos/paxos/internal/core/longframe"
)

func withLongFrames(c *Config) {
	c.Joins, c.TakesBatch, c.SendsBatch = true, longframe.MaxBatch, longframe.MaxBatch
}

const nearRTT = 200 * microsecond

// Frames are long only on a near path with ordinary packets, to a peer that has said it joins them.
func TestWhereFramesAreLong(t *testing.T) {
	const full = 11 * (testMTU - longframe.HeaderSize)
	for name, c := range map[string]struct {
		rtt          int64
		adjust       func(*Config)
		frame, batch int
	}{
		"near":       {nearRTT, func(*Config) {}, full, full - longframe.BatchOverhead},
		"far":        {4 * millisecond, func(*Config) {}, 0, 0},
		"older peer": {nearRTT, func(c *Config) { c.Joins, c.TakesBatch = false, 0 }, 0, 0},
		"jumbo":      {nearRTT, func(c *Config) { c.MTU = 8000 }, 0, 0},
		"small peer": {nearRTT, func(c *Config) { c.TakesBatch = 4000 }, full, 4000},
		"multicast":  {nearRTT, func(c *Config) { c.SendsBatch = 0 }, full, 0},
	} {
		w := newWire(t, c.rtt, withLongFrames, c.adjust).connect()
		w.run(20*c.rtt, w.saturate)
		if w.a.FrameLimit() != c.frame || w.a.Batch != c.batch {
			t.Errorf("%s: frames of %d and batches of %d bytes, want %d and %d", name,
				w.a.FrameLimit(), w.a.Batch, c.frame, c.batch)
		}
		if w.a.Restart(3); w.a.FrameLimit() != 0 || w.a.Batch != 0 || w.a.Takes != 0 {
			t.Errorf("%s: a peer that has restarted may be an older one: %+v", name, w.a.State)
		}
	}
}

func TestFrameIsASmallPartOfTheWindow(t *testing.T) {
	w := newWire(t, nearRTT, withLongFrames).connect()
	if limit := w.a.FrameLimit(); limit == 0 || 4*limit > w.a.Window {
		t.Errorf("frames of %d bytes in a window of %d", limit, w.a.Window)
	}
}

func TestLossShortensFrames(t *testing.T) {
	w := newWire(t, nearRTT, withLongFrames).connect()
	w.run(20*nearRTT, w.saturate)
	full := w.a.FrameLimit()
	w.lose = eachNth(100)
	w.run(50*nearRTT, w.saturate)
	for range 100 {
		if w.run(nearRTT, w.saturate); w.a.FrameLimit() != 0 || w.a.Batch != 0 {
			t.Fatalf("frames of %d bytes at 1 %% of loss", w.a.FrameLimit())
		}
	}
	w.lose = nil
	if w.run(200*nearRTT, w.saturate); w.a.FrameLimit() != full {
		t.Errorf("frames of %d bytes after the loss, and %d before", w.a.FrameLimit(), full)
	}
}

// A long frame takes the window of its packets, and proves only their length.
func TestLongFrameCountsAsItsPackets(t *testing.T) {
	w := newWire(t, nearRTT, withLongFrames).connect()
	w.a.path.proven = BaseMTU
	w.a.SentLong(w.now, 10, 1000, Data)
	if want := 10 * (1000 + frameOverhead); w.a.InFlight != want {
		t.Errorf("%d bytes in flight, want %d", w.a.InFlight, want)
	}
	w.a.acknowledged(w.now, w.now+nearRTT, arrivals{next: w.a.flight.next, bitmap: ^uint64(0)}, 0)
	if w.a.InFlight != 0 || w.a.MTU() != BaseMTU {
		t.Errorf("%d bytes in flight, and an MTU of %d", w.a.InFlight, w.a.MTU())
	}
}

// A peer drops the frames of a process whose new address it is still validating.
func TestFramesBeforeThePeerListensAreNoLoss(t *testing.T) {
	w := newWire(t, nearRTT, withLongFrames)
	for range 2 {
		w.lose = func(*packet) bool { return true }
		for range 70 {
			w.send(&w.a, packet{length: 100})
		}
		w.lose = nil
		w.now += interval // the next request is due
		began := w.now
		w.connect()
		if w.a.Counters.Lost != 0 || w.a.FrameLimit() == 0 || w.a.LossAt < began {
			t.Fatalf("%d frames count as lost, and frames have %d bytes: %+v", w.a.Counters.Lost,
				w.a.FrameLimit(), w.a.State)
		}
		w.a.Restart(2) // the same holds for the peer's next incarnation
	}
}
