package sim

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/longframe"
)

// digests is a set of frames. It is never iterated.
type digests map[uint64]struct{}

func (d digests) add(frame []byte)      { d[xxhash.Sum64(frame)] = struct{}{} }
func (d digests) has(frame []byte) bool { _, ok := d[xxhash.Sum64(frame)]; return ok }

// judge is an oracle for the frames that a process with keys must drop: forgeries, replays, and
// frames of an incarnation older than one already received.
type judge struct {
	m       *machine
	joiner  *longframe.Joiner
	came    digests
	starts  [paxos.MaxNodes]paxos.Incarnation
	wrong   uint64 // frames to drop that the process received in this turn
	dropped uint64 // frames and messages, before this turn
}

// seePacket is see for a packet of a long frame. Only a whole frame can be wrong.
func (j *judge) seePacket(packet []byte, from simwire.Address) {
	var p longframe.Packet
	w := j.m.w
	if !p.Parse(packet) {
		return
	}
	sender := w.machines[w.home[p.Sender]]
	if sender.ids[0] != uint16(p.Sender) || simwire.Address(sender.nic) != from {
		j.wrong++
	} else if frame := j.joiner.Add(&p); frame != nil {
		j.see(frame)
		j.joiner.Release()
	}
}

// see classifies a frame that the process receives.
func (j *judge) see(frame []byte) {
	w := j.m.w
	h, _, drop := w.parse(frame)
	here := func(id uint16) bool { return h.Nodes().Has(paxos.NodeID(id)) }
	switch {
	case drop == paxos.DropNone && !slices.ContainsFunc(j.m.ids, here): // it may be forwarded
	case drop != paxos.DropNone, !w.faults.hostile.sent.has(frame), j.came.has(frame),
		h.Incarnation < j.starts[h.Sender]:
		j.wrong++
	default:
		j.came.add(frame)
		j.starts[h.Sender] = h.Incarnation
	}
}

// checkDropped checks that the process dropped as many frames in its turn as it had to.
func (m *machine) checkDropped() {
	j, dropped := m.port.judge, uint64(0)
	for _, n := range &m.node.Counters.Dropped {
		dropped += n
	}
	if n := dropped - j.dropped; n < j.wrong {
		m.w.suite.Fail("seal", "%s dropped %d frames, and got %d that were forged, altered or old",
			m.name, n, j.wrong)
	}
	j.wrong, j.dropped = 0, dropped
}
