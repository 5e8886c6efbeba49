package sim

import (
	"testing"

	"wirepaxos/paxos/cluster"
)

// A value costs a frame from the client, one to each acceptor and to the learner, a vote of each
// acceptor to proposer and learner, and the answer. Nodes on one machine need no frames between
// them and share those of others. With multicast one frame reaches all acceptors; the learner's id
// is too far from theirs to be in it.
func TestSteadyFrames(t *testing.T) {
	for _, c := range []struct {
		packed, multicast bool
		frames, off       uint64 // off: with one message in a frame
	}{{false, false, 12, 12}, {true, false, 6, 8}, {false, true, 10, 10}, {true, true, 6, 6}} {
		for _, batch := range []cluster.Batch{cluster.BatchInstance, cluster.BatchFrame,
			cluster.BatchOff} {
			if batch == cluster.BatchOff {
				c.frames = c.off
			}
			load := Steady{Packed: c.packed, Multicast: c.multicast, Batch: batch, Outstanding: 1,
				Size: 64, Values: 1000}
			got, err := load.Measure()
			if err != nil {
				t.Fatal(err)
			}
			if got.Values != 1000 || got.Frames < c.frames*1000 || got.Frames > c.frames*1000+40 ||
				got.Messages < c.frames*1000 || got.Messages > got.Frames ||
				got.Bytes < 64*4*1000 {
				t.Errorf(
					"packed %v, multicast %v, batch %s: %+v, want %d frames a value and a few others",
					c.packed, c.multicast, batch, got, c.frames)
			}
			if again, err := load.Measure(); again != got {
				t.Errorf("packed %v, multicast %v, batch %s: %+v, and then %+v, %v", c.packed,
					c.multicast, batch, got, again, err)
			}
		}
	}
}

// Values share instances with `batch = instance`, frames with `frame`, and nothing with `off`.
func TestSteadyBatches(t *testing.T) {
	measure := func(batch cluster.Batch) Traffic {
		got, err := Steady{Batch: batch, Outstanding: 64, Size: 64, Values: 1000}.Measure()
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	instance, frame, off := measure(cluster.BatchInstance), measure(cluster.BatchFrame),
		measure(cluster.BatchOff)
	if instance.Messages > instance.Values || frame.Messages < 4*frame.Values ||
		frame.Frames > frame.Values || off.Frames < 4*off.Values {
		t.Errorf("instance %+v, frame %+v, off %+v", instance, frame, off)
	}
}

func TestSteadyRefuses(t *testing.T) {
	for _, c := range []Steady{
		{Batch: cluster.BatchOff, Size: 64, Values: 1},
		{Batch: cluster.BatchOff, Outstanding: 1, Values: 1},
		{Batch: cluster.BatchOff, Outstanding: 1, Size: 64},
		{Batch: cluster.BatchOff, Outstanding: 1 << 20, Size: 64, Values: 1},
	} {
		if _, err := c.Measure(); err == nil {
			t.Errorf("%+v was measured", c)
		}
	}
}
