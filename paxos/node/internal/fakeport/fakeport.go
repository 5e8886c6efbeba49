// Package fakeport has ports for the tests of a node and its transport. A test puts frames in, and
// reads those that were sent, or lets an Internet carry them.
package fakeport

import (
	"bytes"
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
)

// MTU is that of each port.
const MTU = 1400

// Port is a dataplane.Port that receives what a test puts into it, and keeps what it sends.
type Port struct {
	In      [][]byte       // to be received
	From    dataplane.Peer // of In
	Sent    [][]byte
	Peers   []dataplane.Peer // of Sent
	Out     int              // frames in the caller's hands
	Cells   int              // maximum of those from Alloc; 0: no limit
	Room    int              // maximum frames that one TxBurst takes; 0: all
	Flushes int
	Closed  bool

	counters dataplane.Counters
}

func (p *Port) RxBurst(frames []dataplane.Frame) (n int) {
	for n < len(frames) && n < len(p.In) {
		frames[n] = dataplane.Frame{Data: p.In[n], Peer: p.From}
		n++
	}
	p.In = p.In[n:]
	p.Out += n
	return n
}

func (p *Port) Alloc(frames []dataplane.Frame) (n int) {
	for n < len(frames) && (p.Cells == 0 || p.Out < p.Cells) {
		frames[n] = dataplane.Frame{Data: make([]byte, 0, MTU), Peer: dataplane.NoPeer}
		n++
		p.Out++
	}
	return n
}

func (p *Port) TxBurst(frames []dataplane.Frame) (n int) {
	for n < len(frames) && (p.Room == 0 || n < p.Room) {
		p.Sent = append(p.Sent, frames[n].Data)
		p.Peers = append(p.Peers, frames[n].Peer)
		n++
	}
	p.Out -= n
	return n
}

func (p *Port) Flush()                        { p.Flushes++ }
func (p *Port) Free(frames []dataplane.Frame) { p.Out -= len(frames) }
func (p *Port) MTU() int                      { return MTU }
func (p *Port) Info() dataplane.Info          { return dataplane.Info{Transport: "mem"} }
func (p *Port) Counters() *dataplane.Counters { return &p.counters }
func (p *Port) FD() int                       { return -1 }
func (p *Port) Arm() bool                     { return true }
func (p *Port) Close() error                  { p.Closed = true; return nil }

// Addr returns the address with a number.
func Addr(n uint16) dataplane.Addr {
	return dataplane.Addr{MAC: [6]byte{2, 5: byte(n)},
		IP: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}), 7471)}
}

// Roamer is a Port that is a dataplane.Roamer. Its peer 0 is the one for unknown addresses. A frame
// gets its address at the flush, the latest moment that the interface allows.
type Roamer struct {
	Port
	Addrs   []dataplane.Addr // by peer
	Targets []dataplane.Addr // of the frames in Sent that were flushed

	sources []dataplane.Addr // of In
	burst   []dataplane.Addr // the sources of the last burst
	packets [][]byte         // its data
}

// Inject makes the port receive a copy of a frame.
func (p *Roamer) Inject(frame []byte, from dataplane.Addr) {
	p.In, p.sources = append(p.In, bytes.Clone(frame)), append(p.sources, from)
}

// Take passes each frame that was sent to carry, and forgets it. All must have been flushed.
func (p *Roamer) Take(carry func(frame []byte, to dataplane.Addr)) {
	for i, frame := range p.Sent {
		carry(frame, p.Targets[i])
	}
	p.Sent = nil
	p.Peers = nil
	p.Targets = nil
}

func (p *Roamer) RxBurst(frames []dataplane.Frame) int {
	p.packets = p.In
	n := p.Port.RxBurst(frames)
	p.burst, p.sources = p.sources[:n], p.sources[n:]
	for i, from := range p.burst {
		frames[i].Cell = uint64(i)
		frames[i].Peer = dataplane.Peer(1 + slices.Index(p.Addrs[1:], from))
	}
	p.counters.RxFrames += uint64(n)
	return n
}

func (p *Roamer) Flush() {
	for _, peer := range p.Peers[len(p.Targets):] {
		p.Targets = append(p.Targets, p.Addrs[peer])
	}
	p.Port.Flush()
}

// Source needs the packet's own data, as that of AF_XDP does: it reads the headers before them.
func (p *Roamer) Source(f *dataplane.Frame) dataplane.Addr {
	if len(f.Data) > 0 && &f.Data[0] != &p.packets[f.Cell][0] {
		panic("fakeport: the source of a frame that is no packet of this port")
	}
	return p.burst[f.Cell]
}

func (p *Roamer) AcceptUnknown() dataplane.Peer               { return 0 }
func (p *Roamer) PeerAddr(peer dataplane.Peer) dataplane.Addr { return p.Addrs[peer] }

func (p *Roamer) SetPeerAddr(peer dataplane.Peer, a dataplane.Addr) bool {
	owner := 1 + slices.Index(p.Addrs[1:], a)
	if peer != 0 && owner != 0 {
		p.Addrs[owner] = dataplane.Addr{}
	}
	p.Addrs[peer] = a
	return true
}
