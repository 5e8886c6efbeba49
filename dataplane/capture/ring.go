package capture

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A record is a packet in the ring and on its way to Save: a header, and the bytes that are kept.
const (
	offTime   = 0  // u64, nanoseconds on the clock of the loops
	offLength = 8  // u32, of the whole packet; 0: the last record, nothing follows
	offKept   = 12 // u16, bytes that follow
	offPort   = 14 // u16, port number << 1; bit 0 is set for TX

	recordSize = 16
)

var le = binary.LittleEndian

// Limits of Options.
const (
	MinSnap  = 1
	MaxSnap  = 1<<16 - 1
	MaxEvery = 1 << 30
)

// Options control truncation and sampling.
type Options struct {
	Snap  int // snap length in bytes
	Every int // record one packet in this many
}

// Check validates the options. The error begins with the name of the flag.
func (o *Options) Check() error {
	if o.Snap < MinSnap || o.Snap > MaxSnap {
		return fmt.Errorf("--snap %d: want the bytes to keep of each packet, %d to %d", o.Snap,
			MinSnap, MaxSnap)
	}
	if o.Every < 1 || o.Every > MaxEvery {
		return fmt.Errorf("--every %d: want 1 for each packet, or N for one of N", o.Every)
	}
	return nil
}

// ringBytes is the memory of a ring. The packets of some milliseconds at full speed fit.
const ringBytes = 16 << 20

// Ring is a lock-free single-producer, single-consumer packet queue with a power-of-two number of
// fixed-size slots. The loop writes head, and the draining goroutine writes tail.
type Ring struct {
	memory []byte
	stride int
	cells  uint64
	snap   int
	every  int
	wait   int // packets until the next one that is kept

	_    [64]byte // a cache line for each side
	head atomic.Uint64
	_    [56]byte
	tail atomic.Uint64
	_    [56]byte
}

// NewRing returns an empty ring. Its memory is prefaulted and off the Go heap, so it causes no page
// faults or GC work. The options must be valid.
func NewRing(o Options) (*Ring, error) {
	memory, err := unix.Mmap(-1, 0, ringBytes, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_POPULATE)
	if err != nil {
		return nil, fmt.Errorf("no memory for a capture: %w: %d MiB a loop are needed", err,
			ringBytes>>20)
	}
	r := &Ring{memory: memory, snap: o.Snap, every: o.Every, wait: 1, cells: 1}
	r.stride = (recordSize + o.Snap + 7) &^ 7
	for 2*r.cells*uint64(r.stride) <= ringBytes {
		r.cells *= 2
	}
	return r, nil
}

// Close releases the memory. No tap may be in use any more.
func (r *Ring) Close() error { return unix.Munmap(r.memory) }

func (r *Ring) cell(i uint64) []byte {
	at := int(i&(r.cells-1)) * r.stride
	return r.memory[at : at+r.stride]
}

// Drain writes the packets that are in the ring to w and returns how many.
func (r *Ring) Drain(w io.Writer) (n int, err error) {
	tail := r.tail.Load()
	for head := r.head.Load(); tail != head && err == nil; n++ {
		cell := r.cell(tail)
		_, err = w.Write(cell[:recordSize+int(le.Uint16(cell[offKept:]))])
		tail++
		r.tail.Store(tail)
	}
	return n, err
}
