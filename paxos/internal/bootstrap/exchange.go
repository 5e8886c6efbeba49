package bootstrap

import (
	"cmp"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/seal"
)

// AskInterval is the time between two rounds of questions, in nanoseconds. Step is due that often.
const AskInterval = 50e6

// Connect gives the run its port. peers has the port's peer for each server of the list, and NoPeer
// for this node. guard is nil on a node without keys.
func (r *Run) Connect(port dataplane.Port, peers []dataplane.Peer, guard *seal.Guard) {
	r.port, r.peers, r.guard, r.Roams = port, peers, guard, guard != nil
	r.roamer, _ = port.(dataplane.Roamer)
	r.unknown = dataplane.NoPeer
	if r.roamer != nil {
		r.unknown = r.roamer.AcceptUnknown()
	}
}

// Step sends the questions that are due, and handles a burst of frames. It reports whether the
// caller may sleep on the port.
func (r *Run) Step(now paxos.Time) (idle bool, err error) {
	if r.Nonce() != r.askedNonce || now >= r.askAt {
		r.askedNonce, r.askAt = r.Nonce(), now+AskInterval
		r.askList()
	}
	r.port.Flush()
	frames := r.rx[:r.port.RxBurst(r.rx[:])]
	defer r.port.Free(frames)
	for i := 0; i < len(frames) && err == nil; i++ {
		if found.Is(frames[i].Data) {
			err = r.handle(&frames[i])
		}
	}
	return len(frames) == 0 && r.port.Arm(), err
}

func (r *Run) askList() {
	for i, peer := range r.peers {
		if peer != dataplane.NoPeer {
			text, version := r.Request(i)
			r.send(peer, found.Header{Nonce: r.Nonce(), Index: uint8(i), Owner: r.owner,
				Group: paxos.Group(r.config.File.Group), Roster: version,
				From: paxos.NodeID(r.config.Node), To: paxos.NodeID(r.List.Servers[i].ID)}, text)
		}
	}
}

// handle answers a question, or takes an answer.
func (r *Run) handle(f *dataplane.Frame) error {
	h, text, drop := found.Read(f.Data, paxos.Group(r.config.File.Group), r.guard)
	if r.guard == nil && f.Peer == r.unknown && r.roamer.Source(f).IP.IsValid() {
		drop = paxos.DropSource
	}
	switch {
	case drop != paxos.DropNone:
		r.refused = cmp.Or(r.refused, drop)
	case !h.Answer && r.config.Pin != nil && r.turnTo(f):
		r.send(f.Peer, h.Reply(), r.Status().Encode())
	case h.Answer && h.Owner == r.owner: // a replica ignores replies under a client's key
		answer, err := found.Parse(text)
		if err != nil {
			r.refused = cmp.Or(r.refused, paxos.DropMessage)
			return nil
		}
		r.Take(int(h.Index), h.Nonce, answer)
		return r.config.Pin.Save(r.Kept())
	}
	return nil
}

// turnTo makes the peer of a received frame lead to its source, and reports whether it does.
func (r *Run) turnTo(f *dataplane.Frame) bool {
	return f.Peer != r.unknown || r.roamer.SetPeerAddr(r.unknown, r.roamer.Source(f))
}

func (r *Run) send(to dataplane.Peer, h found.Header, text []byte) {
	Send(r.port, &r.tx, to, h, text, r.guard)
}

// Send sends a bootstrap frame at once, by way of the scratch burst one. It drops the frame if the
// port is full: questions are repeated. It does not allocate.
func Send(port dataplane.Port, one *[1]dataplane.Frame, to dataplane.Peer, h found.Header,
	text []byte, g *seal.Guard) {
	if port.MTU() < found.FrameSize || port.Alloc(one[:]) == 0 {
		return
	}
	one[0].Peer, one[0].Data = to, found.Write(one[0].Data, h, text, g)
	if port.TxBurst(one[:]) == 0 {
		port.Free(one[:])
	}
	port.Flush() // before the address of the port's unknown peer changes again
}
