package bootstrap

import (
	"cmp"
	"net/netip"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// AskInterval is the time between two rounds of questions, in nanoseconds. Step is due that often.
const AskInterval = 50e6

// How long a node listens before it founds (F7), in nanoseconds. A cluster asks its members each
// second, and four times as often once it misses one. Its other frames come still more often.
const (
	listenAlone    = 1500e6 // it is the only founder
	listenTogether = 500e6  // all founders must hear nothing
	listenLong     = 3e9    // it has heard frames of some cluster
)

// Connect gives the run its port. peers has the port's peer for each server of the list, and NoPeer
// for this node. guard is nil on a node without keys.
func (r *Run) Connect(port dataplane.Port, peers []dataplane.Peer, guard *seal.Guard) {
	r.port, r.peers, r.guard, r.Roams = port, peers, guard, guard != nil
	r.detours = make([]detour, len(peers))
	r.roamer, _ = port.(dataplane.Roamer)
	r.unknown, r.listenFor = dataplane.NoPeer, listenTogether
	if len(peers) == 1 {
		r.listenFor = listenAlone
	}
	if r.roamer != nil {
		r.unknown = r.roamer.AcceptUnknown()
	}
}

// Step sends the questions that are due, and handles a burst of frames. It reports whether the
// caller may sleep on the port.
func (r *Run) Step(now paxos.Time) (idle bool, err error) {
	r.began = cmp.Or(r.began, now)
	if r.Nonce() != r.askedNonce || now >= r.askAt {
		r.askedNonce, r.askAt = r.Nonce(), now+AskInterval
		if err := r.config.Pin.Check(); err != nil {
			return false, err
		}
		r.askList()
	}
	r.port.Flush()
	frames := r.rx[:r.port.RxBurst(r.rx[:])]
	defer r.port.Free(frames)
	for i := 0; i < len(frames) && err == nil; i++ {
		if Is(frames[i].Data) {
			err = r.handle(now, &frames[i])
		} else if _, ok := wire.ParseAny(frames[i].Data); ok {
			r.listenFor = max(r.listenFor, listenLong)
		}
	}
	if err == nil && len(frames) == 0 { // a claim may wait in the port after a stall
		err = r.SetListening(now-r.began < r.listenFor)
		if !r.Listens && r.Torn() {
			r.ListenAgain()
			r.listenFor = now - r.began + listenLong
		}
	}
	return len(frames) == 0 && r.port.Arm(), err
}

// SetListening is for Step, and for the only founder of a cluster that has no network.
func (r *Run) SetListening(listens bool) error {
	if listens == r.Listens {
		return nil
	}
	r.Listen(listens)
	return r.config.Pin.Save(r.Kept())
}

// SetPermitted gives or withdraws the operator's permission. The only founder may pin at once.
func (r *Run) SetPermitted(permitted bool) error {
	if permitted == r.Permitted {
		return nil
	}
	r.Permit(permitted)
	return r.config.Pin.Save(r.Kept())
}

func (r *Run) askList() {
	for i, peer := range r.peers {
		if peer != dataplane.NoPeer {
			r.ask(peer, i)
		}
	}
}

// ask sends the question for server i of the list.
func (r *Run) ask(peer dataplane.Peer, i int) {
	text, version := r.Request(i)
	h := r.question(uint8(i), paxos.NodeID(r.List.Servers[i].ID))
	h.Roster = version
	r.send(peer, h, text)
}

func (r *Run) question(index uint8, to paxos.NodeID) Header {
	return Header{Nonce: r.Nonce(), Index: index, Owner: r.owner,
		Group: r.config.Group, From: r.config.Node, To: to}
}

// handle answers a question, or takes an answer.
func (r *Run) handle(now paxos.Time, f *dataplane.Frame) error {
	h, text, drop := Read(f.Data, r.config.Group, r.guard)
	unlisted := f.Peer == r.unknown && !r.isClient() && h.Owner == 0
	fromMember := unlisted && !h.Answer && h.Roster != 0
	translated := r.translatedSender(f, h)
	if r.guard == nil && f.Peer == r.unknown && translated < 0 {
		from := r.roamer.Source(f)
		answersAskingBack := unlisted && h.Answer && h.Index == Unlisted
		mayClaim := fromMember || answersAskingBack
		if from.IP.IsValid() && (!mayClaim || IsPublic(from)) {
			drop = cmp.Or(drop, wire.DropSource)
		}
	}
	switch {
	case drop != paxos.DropNone:
		r.refused = cmp.Or(r.refused, drop)
		// This node may be a member that has lost its key with its disk. It cannot believe the
		// cluster that asks, but must not found another.
		if fromMember && drop != wire.DropGroup {
			r.listenFor, r.doubted = now-r.began+listenLong, r.roamer.Source(f)
		}
	case !h.Answer && !fromMember && translated >= 0 && now >= r.detours[translated].askAt:
		r.askAtSource(now, f, translated)
	case !h.Answer:
		r.answer(f, h, fromMember)
	case h.Owner == r.owner: // a replica ignores replies under a client's key
		answer, err := Parse(text)
		if err != nil {
			r.refused = cmp.Or(r.refused, wire.DropMessage)
			return nil
		}
		if translated == int(h.Index) &&
			answer.Node(answer.ID).Address != r.List.Servers[translated].Address {
			return nil // another node of that machine
		}
		answer.Leadership, answer.Permits = h.Leadership, h.Permits
		r.Take(int(h.Index), h.Nonce, answer)
		return r.config.Pin.Save(r.Kept())
	}
	return nil
}

// answer replies to a question. It asks an unlisted member of a cluster back in place of the
// answer, so that nothing is amplified.
func (r *Run) answer(f *dataplane.Frame, h Header, fromMember bool) {
	if r.isClient() || !turnTo(r.roamer, r.unknown, f) {
		return
	}
	if fromMember {
		r.send(f.Peer, r.question(Unlisted, h.From), nil)
	} else {
		status, reply := r.Status(), h.Reply()
		reply.Permits = status.Permits
		r.send(f.Peer, reply, status.Encode())
	}
}

// sharedSpace is the addresses of RFC 6598, which clouds and overlay networks use as private ones.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsPublic reports whether any host on the Internet may have an address. Without a key no node
// believes what an unlisted one says there of another cluster.
func IsPublic(a dataplane.Addr) bool {
	ip := a.IP.Addr()
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !sharedSpace.Contains(ip)
}

// turnTo makes the peer of a received frame lead to its source, and reports whether it does.
// unknown is the port's peer for unknown addresses.
func turnTo(port dataplane.Roamer, unknown dataplane.Peer, f *dataplane.Frame) bool {
	return f.Peer != unknown || port.SetPeerAddr(unknown, port.Source(f))
}

func (r *Run) send(to dataplane.Peer, h Header, text []byte) {
	Send(r.port, &r.tx, to, h, text, r.guard)
}

// Send sends a bootstrap frame at once, by way of the scratch burst one. It drops the frame if the
// port is full: questions are repeated. It does not allocate.
func Send(port dataplane.Port, one *[1]dataplane.Frame, to dataplane.Peer, h Header,
	text []byte, g *seal.Guard) {
	if port.MTU() < FrameSize || port.Alloc(one[:]) == 0 {
		return
	}
	one[0].Peer, one[0].Data = to, Write(one[0].Data, h, text, g)
	if port.TxBurst(one[:]) == 0 {
		port.Free(one[:])
	}
	port.Flush() // before the address of the port's unknown peer changes again
}
