// Package mem opens ports that link exactly two loops: of one process (NewPair), or of two
// processes on one host that map one file (OpenShared). No frame is copied: the receiver reads it
// where the sender wrote it.
//
// Each side sends from its own packet buffers (cells). The life of a cell:
//
//  1. Alloc takes an empty cell from the sender's stack, and the caller writes the payload. TxBurst
//     puts a descriptor (cell, length) into the ring of descriptors. Flush publishes all new
//     descriptors with one store.
//  2. The receiver's RxBurst reads the descriptor and gives the cell to its caller. Free puts the
//     number of the cell into the ring of returns.
//  3. The sender's next Alloc takes returned cells back.
//
// So each direction has its own cells and two rings. A ring has as many slots as there are cells,
// and a cell is in one place at a time, so no ring can overflow and a producer never reads the
// consumer's index. A consumer reads the producer's index only when it has used up what it saw last
// time.
//
// Nothing is lost while both sides live. If the receiver does not read, the sender's Alloc returns
// no frames (backpressure). The other end is Peer 0.
//
// A side trusts nothing that it reads from the other: it checks every index, cell and length
// against its own state, drops invalid entries, and counts them in RxMalformed.
//
// session.go explains how two processes connect, and reconnect after one has died.
package mem

import (
	"cmp"
	"fmt"
	"regexp"

	"wirepaxos/dataplane"
)

const (
	DefaultMTU    = 1472       // that of the udp port, so that a frame fits either
	maxMTU        = 1 << 16    // bytes
	defaultFrames = 1024       // cells in each direction
	DefaultDir    = "/dev/shm" // memory that is never written to a disk

	minFrames = 64 // one word of the bitmap of held cells
	maxFrames = 1 << 20
)

// Side is one of the two ends of a link. They differ in nothing but their names.
type Side uint8

const (
	A Side = iota
	B
)

func (s Side) String() string { return string('A' + rune(s)) }

// Config says what to open. Both sides of a shared ring give the same Dir, Name, MTU and Frames.
type Config struct {
	Name   string // letters, digits, dots, dashes and underscores; "loops" by default
	Dir    string // for OpenShared: where the ring's file lies; DefaultDir by default
	Side   Side   // for OpenShared
	MTU    int    // largest payload in bytes, at most 65,536; DefaultMTU by default
	Frames int    // cells in each direction, a power of two; 1,024 by default
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,99}$`)

func (c Config) withDefaults() (Config, error) {
	c.Name = cmp.Or(c.Name, "loops")
	c.Dir = cmp.Or(c.Dir, DefaultDir)
	c.MTU = cmp.Or(c.MTU, DefaultMTU)
	c.Frames = cmp.Or(c.Frames, defaultFrames)
	switch {
	case !validName.MatchString(c.Name):
		return c, fmt.Errorf("mem: ring %q: a name has 1 to 100 letters, digits, dots, dashes "+
			"and underscores, and no dot in front", c.Name)
	case c.Side > B:
		return c, fmt.Errorf("mem: ring %s: side %d: there are only A (0) and B (1)", c.Name,
			c.Side)
	case c.MTU < 1 || c.MTU > maxMTU:
		return c, fmt.Errorf("mem: ring %s: MTU %d: give 1 to %d", c.Name, c.MTU, maxMTU)
	case c.Frames < minFrames || c.Frames > maxFrames || c.Frames&(c.Frames-1) != 0:
		return c, fmt.Errorf("mem: ring %s: %d frames: give a power of two from %d to %d", c.Name,
			c.Frames, minFrames, maxFrames)
	}
	return c, nil
}

// NewPair opens both ends of a link within this process, each for a loop of its own.
func NewPair(c Config) (a, b *Port, err error) {
	c, err = c.withDefaults()
	if err != nil {
		return nil, nil, err
	}
	bells, err := newBells()
	if err != nil {
		return nil, nil, fmt.Errorf(
			"mem: ring %s: open the doorbells: %w: raise the limit of open files", c.Name, err)
	}
	l := layoutOf(c)
	region := heapRegion(l)
	a, b = newPort(c, l, region, A, bells[A]), newPort(c, l, region, B, bells[B])
	a.connectForever()
	b.connectForever()
	return a, b, nil
}

// newPort returns one side's port over region, not yet connected.
func newPort(c Config, l layout, region []byte, side Side, bell bell) *Port {
	me, peer := l.view(region, side), l.view(region, 1-side)
	return &Port{
		me: me, peer: peer, side: side, bell: bell,
		mtu: c.MTU, stride: l.stride, frames: uint64(c.Frames),
		sent:      newOutRing(me.sent, me.descriptors),
		returned:  newOutRing(me.returned, me.returns),
		arrived:   newInRing(peer.sent, peer.descriptors),
		reclaimed: newInRing(peer.returned, peer.returns),
		free:      make([]uint32, 0, c.Frames),
		state:     make([]cellState, c.Frames),
		held:      make([]bool, c.Frames),
		info:      dataplane.Info{Transport: "mem", Interface: c.Name},
	}
}
