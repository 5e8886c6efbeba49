package core

import (
	"fmt"

	"wirepaxos/dataplane"
)

const (
	portCells = 1 << 13
	rxCells   = portCells / 2 // a packet that finds this many waiting is dropped and counted
	cellAlign = 2048          // as in a UMEM
)

// port is an ideal zero-copy NIC. It keeps the packets of TxBurst until transmit moves them.
type port struct {
	mtu, cellBytes int
	memory         []byte
	free           []uint64 // cells
	owned          []bool   // by cell: the node holds it
	rx, tx         []dataplane.Frame
	taken          int // rx[:taken] have been received
	counters       dataplane.Counters

	handedAt [replicas + 1]int64 // by peer: when TxBurst took its first packet of this turn
}

func newPort(mtu int, memory func(n int) []byte) *port {
	p := &port{mtu: mtu, cellBytes: (mtu + cellAlign - 1) &^ (cellAlign - 1),
		free: make([]uint64, portCells), owned: make([]bool, portCells),
		rx: make([]dataplane.Frame, 0, rxCells), tx: make([]dataplane.Frame, 0, portCells)}
	p.memory = memory(portCells * p.cellBytes)
	for i := range p.free {
		p.free[i] = uint64(i)
	}
	return p
}

// pop returns an empty frame. A cell must be free.
func (p *port) pop() dataplane.Frame {
	cell := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return dataplane.Frame{Data: p.memory[int(cell)*p.cellBytes:][:0:p.mtu],
		Peer: dataplane.NoPeer, Cell: cell}
}

// disown takes a cell back from the node.
func (p *port) disown(cell uint64) {
	if !p.owned[cell] {
		panic(fmt.Sprintf("core: the node does not own cell %d", cell))
	}
	p.owned[cell] = false
}

// waiting returns the number of packets that RxBurst has yet to return.
func (p *port) waiting() int { return len(p.rx) - p.taken }

func (p *port) RxBurst(frames []dataplane.Frame) int {
	n := copy(frames, p.rx[p.taken:])
	if n == 0 {
		return 0
	}
	for i := range frames[:n] {
		p.owned[frames[i].Cell] = true
		p.counters.RxBytes += uint64(len(frames[i].Data))
	}
	p.counters.RxFrames += uint64(n)
	p.counters.RxBursts++
	p.taken += n
	if p.taken == len(p.rx) {
		p.rx, p.taken = p.rx[:0], 0
	}
	return n
}

func (p *port) Alloc(frames []dataplane.Frame) int {
	n := min(len(frames), len(p.free))
	for i := range n {
		frames[i] = p.pop()
		p.owned[frames[i].Cell] = true
	}
	p.counters.AllocFailed += uint64(len(frames) - n)
	return n
}

func (p *port) TxBurst(frames []dataplane.Frame) int {
	now := dataplane.Now()
	for i := range frames {
		p.disown(frames[i].Cell)
		if to := frames[i].Peer; int(to) < len(p.handedAt) && p.handedAt[to] == 0 {
			p.handedAt[to] = now
		}
	}
	p.tx = append(p.tx, frames...)
	return len(frames)
}

func (p *port) Free(frames []dataplane.Frame) {
	for i := range frames {
		p.disown(frames[i].Cell)
		p.free = append(p.free, frames[i].Cell)
	}
}

// transmit copies the queued packets to their receivers. A peer is an index into all, and p is
// all[self].
func (p *port) transmit(all []*port, self dataplane.Peer) {
	for _, f := range p.tx {
		if p.isValid(&f) && int(f.Peer) < len(all) {
			all[f.Peer].arrive(f.Data, self)
			p.counters.TxFrames++
			p.counters.TxBytes += uint64(len(f.Data))
		} else {
			p.counters.TxErrors++
		}
		p.free = append(p.free, f.Cell)
	}
	p.tx = p.tx[:0]
	clear(p.handedAt[:])
}

// isValid reports whether the payload fits a packet and begins where Alloc put it.
func (p *port) isValid(f *dataplane.Frame) bool {
	return len(f.Data) > 0 && len(f.Data) <= p.mtu &&
		&f.Data[0] == &p.memory[int(f.Cell)*p.cellBytes]
}

func (p *port) arrive(packet []byte, from dataplane.Peer) {
	if len(p.rx) == rxCells || len(p.free) == 0 {
		p.counters.RxDropped++
		return
	}
	f := p.pop()
	f.Data, f.Peer = append(f.Data, packet...), from
	p.rx = append(p.rx, f)
}

// Info describes an AF_XDP port, so that a node treats this one alike.
func (p *port) Info() dataplane.Info {
	return dataplane.Info{Transport: "afxdp", Mode: "zerocopy", Link: "ethernet"}
}

func (p *port) Flush()                        {}
func (p *port) MTU() int                      { return p.mtu }
func (p *port) Counters() *dataplane.Counters { return &p.counters }
func (p *port) FD() int                       { return -1 }
func (p *port) Arm() bool                     { return p.waiting() == 0 }
func (p *port) Close() error                  { return nil }
