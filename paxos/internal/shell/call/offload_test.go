package call

import (
	"fmt"
	"testing"

	"wirepaxos/paxos"
)

// offloadRig is a caller whose port has segmentation offload.
type offloadRig struct {
	*rig
	caller *Caller

	on           bool
	dropsBatches bool // the network drops every frame that is sent with the offload
	pauses       int  // how often the offload was turned off for more than a probe
	offSince     paxos.Time
	started      int
}

func newOffloadRig(t *testing.T) *offloadRig {
	r := &offloadRig{rig: newRig(t, 1)}
	r.caller = r.callers[0]
	r.on = r.caller.offload.on
	send := r.caller.cfg.Send
	r.caller.cfg.Send = func(peer int, frame []byte) {
		if !r.on || !r.dropsBatches {
			send(peer, frame)
		}
	}
	r.caller.cfg.SetSegmenting = func(on bool) {
		if on && r.now-r.offSince >= minOffloadPause {
			r.pauses++
		}
		r.on, r.offSince = on, r.now
	}
	return r
}

// send has commands applied that each fill a frame.
func (r *offloadRig) send(t *testing.T, frames int) {
	t.Helper()
	var calls []*Call
	for range frames {
		r.started++
		calls = append(calls, r.start(r.caller, fmt.Sprintf("%-1000d", r.started)))
	}
	r.check(t, calls...)
	r.seen = nil
}

// A network that drops batches delays few commands, and no probe.
func TestOffloadFallsBack(t *testing.T) {
	r := newOffloadRig(t)
	r.dropsBatches = true
	delayed := 0
	for range 100 {
		began := r.now
		r.send(t, 8)
		if r.now-began >= r.caller.cfg.Retry {
			delayed++
		}
		r.run(probeNs / 4 / stepNs)
	}
	if delayed != 4 {
		t.Errorf("%d commands of 25 s were delayed, want those at 0, 1, 5 and 21 s", delayed)
	}
}

// Once batches have arrived, a loss has another cause, and the offload stays on.
func TestOffloadOutlastsALoss(t *testing.T) {
	r := newOffloadRig(t)
	r.send(t, 2*provingFrames)
	r.blocked = 1<<MaxPeers - 1
	call := r.start(r.caller, "lost once")
	r.run(2)
	r.blocked = 0
	r.check(t, call)
	r.run(2 * probeNs / stepNs)
	if r.caller.lengths.lostAt == 0 || r.pauses > 0 {
		t.Errorf("a loss at %d, and %d pauses", r.caller.lengths.lostAt, r.pauses)
	}
}
