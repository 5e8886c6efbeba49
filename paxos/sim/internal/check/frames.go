package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// checkJoinEpochs checks the join epoch of received frames (PROTOCOL.md, M4):
//
//	frame  a refusal for lost promises has no join epoch, and a promise or vote has one
//
// The other checkers see a message in the outbox of its sender, before it is in a frame.
func (s *Suite) checkJoinEpochs(a *Actor, in []paxos.Message) {
	for i := range in {
		m := &in[i]
		lost := m.Kind == wire.KindRefused && m.Reason == wire.ReasonAmnesia
		if lost && m.FromSeat != 0 || revealing[m.Kind] && m.FromSeat == 0 {
			s.Fail("frame", "%v gets %v of acceptor %d under seat %d, under which it was not made",
				a, m.Kind, m.From, m.FromSeat)
		}
	}
}
