package sim

import (
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/internal/core/longframe"
)

// wholeFrames makes a tap that reads frames see a long one once, when its last packet is sent. It
// sees the other events of such packets as they are.
func wholeFrames(tap func(e simwire.TapEvent)) func(e simwire.TapEvent) {
	begun := map[simwire.Address][]byte{} // a sender's packets leave in order
	return func(e simwire.TapEvent) {
		var p longframe.Packet
		if e.Kind != simwire.Sent || !p.Parse(e.Data) {
			tap(e)
			return
		}
		frame := begun[e.From]
		if p.Offset == 0 {
			frame = frame[:0]
		}
		if p.Offset == len(frame) {
			frame = append(frame, p.Data...)
		}
		begun[e.From] = frame
		if p.Index == int(p.Count)-1 && len(frame) == int(p.Length) {
			e.Data = frame
			tap(e)
		}
	}
}
