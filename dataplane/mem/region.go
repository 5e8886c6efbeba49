package mem

import (
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// All unsafe of the package is here. Offsets come from the configuration, never from the shared
// memory. They are multiples of 8 from a base that is aligned to lineBytes (heap) or to a page
// (mapping), and lie within layout.bytes.

// lineBytes separates what different cores write: two cache lines, because common processors
// prefetch pairs.
const lineBytes = 128

const (
	pageBytes   = 4096
	headerBytes = pageBytes
	formMagic   = uint64(0x676e697278617077) // "wpaxring" in memory order
	formVersion = 1
)

// Offsets in the header page. Each per-side field has its own cache line.
const (
	atMagic   = 0  // written last, after the layout description
	atForm    = 8  // layout.form
	atLastGen = 40 // the last generation assigned; under the start lock
	atSides   = 1024
	sideBytes = 1024

	atGeneration = 0 * lineBytes
	atReady      = 1 * lineBytes
	atSent       = 2 * lineBytes
	atReturned   = 3 * lineBytes
	atAsleep     = 4 * lineBytes
	atPid        = 5 * lineBytes
)

// layout says where things lie in a region: the header, then a block for each side with its
// descriptors, returns, bitmap and packet buffers (cells).
type layout struct {
	frames, mtu, stride int
	block               int // bytes of one side's block
	bytes               int // of the region
}

func layoutOf(c Config) layout {
	l := layout{frames: c.Frames, mtu: c.MTU, stride: (c.MTU + 63) &^ 63}
	l.block = 2*8*l.frames + l.frames/8 + l.frames*l.stride + lineBytes
	l.block = (l.block + pageBytes - 1) &^ (pageBytes - 1)
	l.bytes = headerBytes + 2*l.block
	return l
}

// form describes a layout in the header, for a process that opens the file later.
type form [4]uint64

func (l layout) form() form {
	return form{formVersion, uint64(l.frames), uint64(l.mtu), uint64(l.stride)}
}

// sideView holds the shared fields that one side writes and the other reads. Only the asleep flag
// is written by both sides.
type sideView struct {
	generation *atomic.Uint64 // of the present incarnation; 0 while it is gone or about to begin
	ready      *atomic.Uint64 // the session that the side has prepared for
	sent       *atomic.Uint64 // index of descriptors
	returned   *atomic.Uint64 // index of returns
	asleep     *atomic.Uint64 // 1 while the side wants its doorbell rung
	pid        *atomic.Uint64 // for error messages

	descriptors []uint64 // the side's own cells, sent to the peer: length<<32 | cell
	returns     []uint64 // the peer's cells, on their way back
	held        []uint64 // bitmap of the peer's cells that the side owned when it prepared
	cells       []byte   // the side's own
}

func (l layout) view(region []byte, side Side) sideView {
	line := region[atSides+int(side)*sideBytes:]
	block := region[headerBytes+int(side)*l.block:][:l.block]
	take := func(bytes int) []byte {
		part := block[:bytes:bytes]
		block = block[bytes:]
		return part
	}
	v := sideView{
		generation: word(line, atGeneration), ready: word(line, atReady), sent: word(line, atSent),
		returned: word(line, atReturned), asleep: word(line, atAsleep), pid: word(line, atPid),
	}
	v.descriptors, v.returns = words(take(8*l.frames)), words(take(8*l.frames))
	v.held = words(take(l.frames / 8))
	if odd := (l.frames / 8) % lineBytes; odd != 0 {
		take(lineBytes - odd) // cells begin on a new line
	}
	v.cells = take(l.frames * l.stride)
	return v
}

// word returns the 8 bytes at an offset that is a multiple of 8. The slice expression checks the
// bound.
func word(memory []byte, at int) *atomic.Uint64 {
	return (*atomic.Uint64)(unsafe.Pointer(&memory[at : at+8][0]))
}

// words views memory, which is aligned to 8 bytes and a multiple of 8 long, as words.
func words(memory []byte) []uint64 {
	return unsafe.Slice((*uint64)(unsafe.Pointer(&memory[0])), len(memory)/8)
}

// heapRegion returns a region within this process, aligned to lineBytes. The garbage collector does
// not move it, and views keep it alive.
func heapRegion(l layout) []byte {
	memory := make([]byte, l.bytes+lineBytes)
	skip := -int(uintptr(unsafe.Pointer(&memory[0]))) & (lineBytes - 1)
	region := memory[skip:][:l.bytes:l.bytes]
	for i := 0; i < len(region); i += pageBytes {
		region[i] = 0 // page faults now, not on the hot path
	}
	return region
}

// readRings drains pending wake-ups: all from an eventfd, and up to 64 from a FIFO, which never
// holds more than a few.
func readRings(fd int) {
	var rings [512]byte
	unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&rings)),
		uintptr(len(rings)))
}

// mapOver makes a whole mapping show another file of its size. Slices of it stay valid.
func mapOver(memory []byte, fd int) error {
	_, err := unix.MmapPtr(fd, 0, unsafe.Pointer(&memory[0]), uintptr(len(memory)),
		unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE|unix.MAP_FIXED)
	return err
}
