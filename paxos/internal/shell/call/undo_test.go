package call

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
)

// stall holds all packets back for some timeouts, and then lets them arrive in order. It drops
// those for which lost reports true.
func (r *rig) stall(c *Caller, lost func(p packet, isFirst bool) bool) {
	var held []packet
	for until := r.now + 4*c.cfg.Retry; r.now < until; {
		r.run(1)
		isFirst := len(held) == 0
		held = append(held, r.flying...)
		for i := len(held) - len(r.flying); i < len(held); i++ {
			if lost(held[i], isFirst) {
				held[i].data = nil
			}
		}
		r.flying = nil
	}
	r.flying = slices.DeleteFunc(held, func(p packet) bool { return p.data == nil })
}

func TestLateAnswerIsNoLoss(t *testing.T) {
	for _, ordered := range []bool{true, false} {
		r, c := newLongRig(t, ordered)
		r.run(probeNs / 2 / stepNs)
		replyPeer, window := c.replyPeer, c.lanes[Command].window
		calls := r.startLong(c, 64, 64)
		r.stall(c, func(packet, bool) bool { return false })
		if !c.lengths.isLossy(r.now) || c.replyPeer == replyPeer {
			t.Fatal("the stall caused no timeout")
		}
		r.check(t, calls...)
		r.run(10)
		if c.lengths.isLossy(r.now) || !c.offload.on || c.lanes[Command].window < window {
			t.Errorf("after a stall the caller has %+v, %+v and a window of %d", c.lengths,
				c.offload, c.lanes[Command].window)
		}
		if c.replyPeer != replyPeer {
			t.Errorf("after a stall of all, replica %d answers in place of %d", c.replyPeer,
				replyPeer)
		}
	}
}

func TestLossIsNotUndone(t *testing.T) {
	r, c := newLongRig(t, true)
	r.run(probeNs / 2 / stepNs)
	calls := r.startLong(c, 64, 64)
	r.stall(c, func(_ packet, isFirst bool) bool { return isFirst })
	r.check(t, calls...)
	r.run(10)
	if !c.lengths.isLossy(r.now) {
		t.Error("the first copy was lost, and the path does not count as lossy")
	}
}

// answerLate lets another replica answer a command first, and the one that was to answer it some
// time later. It returns that one.
func (r *rig) answerLate(t *testing.T, c *Caller, by paxos.Time) (late int) {
	r.run(probeNs / 2 / stepNs)
	late = c.replyPeer
	call := r.start(c, "late")
	r.run(2)
	answer := r.flying
	r.flying = nil
	r.check(t, call)
	r.run(int(by / stepNs))
	r.flying = append(r.flying, answer...)
	r.run(10)
	return late
}

func TestReplicaThatIsBarelySecondIsNotAvoided(t *testing.T) {
	r, c := newLongRig(t, true)
	if second := r.answerLate(t, c, nearNs/4); c.replyPeer != second {
		t.Errorf("replica %d answers in place of %d", c.replyPeer, second)
	}
}

func TestSlowerReplicaStaysAvoided(t *testing.T) {
	r, c := newLongRig(t, true)
	slow := r.answerLate(t, c, nearNs)
	if c.lengths.isLossy(r.now) || c.replyPeer == slow {
		t.Errorf("the caller has %+v, and replica %d answers", c.lengths, c.replyPeer)
	}
}
