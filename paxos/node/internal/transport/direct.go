package transport

import (
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/call"
)

// Bootstrap frames and call frames are direct: they have no stream and no link, and bypass the open
// frames. Their source or destination need not be a peer.

// directKinds says which direct frames NextFrame returns.
type directKinds struct {
	bootstraps bool
	calls      bool
}

// AcceptBootstrap makes NextFrame return bootstrap frames. Until then they are dropped.
func (t *Transport) AcceptBootstrap() { t.direct.bootstraps = true }

// AcceptCalls makes NextFrame return the calls that arrive on the first port. It returns the
// maximum length of a frame to a caller, or 0 if that port cannot answer unknown addresses.
func (t *Transport) AcceptCalls() (mtu int) {
	if len(t.ports) == 0 || t.ports[0].roamer == nil {
		return 0
	}
	t.direct.calls = true
	return t.ports[0].mtu
}

func (t *Transport) isDirect(pt *port, f *dataplane.Frame) bool {
	if bootstrap.Is(f.Data) {
		return t.direct.bootstraps
	}
	return t.direct.calls && pt == t.ports[0] && call.Is(f.Data)
}

// readDirect is NextFrame for a direct frame.
func (t *Transport) readDirect(pt *port, f *dataplane.Frame, in *Input) Kind {
	in.Source, in.Unknown = dataplane.Addr{}, f.Peer == pt.unknown
	if pt.roamer != nil {
		in.Source = pt.roamer.Source(f)
	}
	if call.Is(f.Data) {
		in.Data = f.Data
		return Call
	}
	h, text, drop := bootstrap.Read(f.Data, t.id.group, t.guard)
	if drop != paxos.DropNone {
		t.drop(pt, f.Peer, drop)
		if drop == wire.DropSeal || drop == wire.DropPlain || drop == wire.DropCheck {
			t.noteBadKey(pt, f.Peer) // without a key, a tag reads as a wrong checksum
		}
		return Nothing
	}
	if !h.Answer && h.Owner == 0 && h.Roster == 0 { // the question of a server without state
		if p := t.links.peerAt(pt, f.Peer, nil); p != nil {
			p.emptyAt = t.now
		}
	}
	in.Header, in.Data = h, text
	return Bootstrap
}

// aimAt makes the port's peer for unknown addresses lead to an address, and reports whether it
// does. It is the only way to reach an address that no peer has.
//
// Challenges, bootstrap frames and calls all borrow that one peer, and a frame that is not yet
// flushed may go to either address. So the frames for the last address leave first. The caller must
// give its frames to the device before the next call, and not leave them in the port's burst.
func (t *Transport) aimAt(pt *port, to dataplane.Addr) bool {
	if pt.roamer.PeerAddr(pt.unknown) != to {
		pt.flushAimed()
		if !pt.roamer.SetPeerAddr(pt.unknown, to) {
			return false
		}
	}
	pt.aimed = true
	return true
}

// flushAimed flushes the port if frames for the address of aimAt may wait there.
func (pt *port) flushAimed() {
	if pt.aimed {
		pt.device.Flush()
		pt.aimed = false
	}
}

// SendBootstrap sends a bootstrap frame to the node h.To, if there is a route. Like all direct
// frames it is dropped if the port is full: questions are repeated.
func (t *Transport) SendBootstrap(h bootstrap.Header, text []byte) {
	if r := &t.routes[h.To]; r.port != nil {
		t.sendBootstrap(r.port, r.peer, h, text)
	}
}

// SendBootstrapTo sends a bootstrap frame to an address on the first port, unless a peer has that
// address: SendBootstrap reaches it.
func (t *Transport) SendBootstrapTo(to dataplane.Addr, h bootstrap.Header, text []byte) {
	pt := t.ports[0]
	hasPeer := slices.ContainsFunc(t.links.peers, func(p *peer) bool {
		a := p.addr() // MACs are compared only where there is no IP address
		return a.IP == to.IP && (a.IP.IsValid() || a == to)
	})
	if pt.roamer != nil && !hasPeer && t.aimAt(pt, to) {
		t.sendBootstrap(pt, pt.unknown, h, text)
	}
}

// ReplyBootstrap sends a bootstrap frame to the source of the current frame.
func (t *Transport) ReplyBootstrap(h bootstrap.Header, text []byte) {
	pt, f := t.rx.port, t.rx.frame
	if f.Peer != pt.unknown || t.aimAt(pt, pt.roamer.Source(f)) {
		t.sendBootstrap(pt, f.Peer, h, text)
	}
}

func (t *Transport) sendBootstrap(pt *port, to dataplane.Peer, h bootstrap.Header, text []byte) {
	h.Group = t.id.group
	bootstrap.Send(pt.device, &pt.direct, to, h, text, t.guard)
}

// SendCall gives the port a frame for a caller. It leaves by the next FlushCalls.
func (t *Transport) SendCall(to dataplane.Addr, frame []byte) {
	pt := t.ports[0]
	one := pt.direct[:]
	if t.mayRepeatNonces() || !t.aimAt(pt, to) || pt.device.Alloc(one) == 0 {
		return
	}
	one[0].Peer, one[0].Data = pt.unknown, append(one[0].Data, frame...)
	if pt.device.TxBurst(one) == 0 {
		pt.device.Free(one)
	}
}

// FlushCalls sends the frames of SendCall at once, so that callers do not wait for the cycle's end.
func (t *Transport) FlushCalls() { t.ports[0].flushAimed() }
