package delivery

import (
	"errors"
	"fmt"
	"math/bits"

	"wirepaxos/paxos"
)

// Offsets in the file. LAYOUT.md describes them, and a test compares the two.
const (
	headerBytes = 1 << 16 // the largest page of any kernel: the parts are mapped apart

	// The header, which only the learner writes. Each word that changes has its own cache line.
	atMagic      = 0 // written last, when the rest is there
	atVersion    = 8
	atValues     = 12
	atBytes      = 16
	atTrays      = 24
	atCells      = 28
	atLargest    = 32
	atGroup      = 36
	atCluster    = 40
	atSettings   = 48
	atShared     = 56
	atEvents     = 64
	atNext       = 128
	atOldest     = 256
	atStarts     = 384
	atEnded      = 392
	atHistory    = 400
	atBoot       = 408
	atRevision   = 416
	atCatchingUp = 424
	atStopped    = 428
	atRuns       = 2048 // two tables
	runsBytes    = 2048

	entryBytes = 64

	// Offsets in the shared part, which readers and submitters write too.
	atArrived      = 0
	atSubmitted    = 128
	atAsked        = 256
	sharedHeader   = 512
	trayHeader     = 512
	atAnswered     = 0
	atStates       = 128
	cellHeader     = 16
	atCellLength   = 0
	atCellStatus   = 4
	atCellPosition = 8

	magic   = uint64(0x676f6c6478617077) // "wpaxdlog" in memory order
	version = 1
)

const (
	// DefaultBytes is the default of Config.Bytes.
	DefaultBytes = 16 << 20
	minBytes     = 4 * paxos.MaxValueBytes
	maxBytes     = 1 << 35

	bytesPerValue = 128 // bytes of values per entry
	chunks        = 64  // the learner drops at least 1/chunks of the log at once

	maxTrays      = 16
	maxCells      = 64
	bytesPerTray  = 1 << 20 // a tray (one submitter's slots) has fewer slots if they are large
	cellAlignment = 64
)

// layout is the geometry of a log file, and identifies its cluster.
type layout struct {
	values   int // entries, a power of two
	bytes    int // of values, a power of two
	trays    int
	cells    int // submission slots per submitter
	largest  int // maximum size of a submitted value
	cluster  uint64
	settings uint32
	group    uint16
	events   bool // the values are the events of a service
}

// newLayout returns the layout of a log. Without submitters largest is 0.
func newLayout(bytes, largest int) layout {
	f := layout{values: bytes / bytesPerValue, bytes: bytes}
	if largest > 0 {
		f.trays, f.largest = maxTrays, largest
		f.cells = min(maxCells, 1<<(bits.Len(uint(bytesPerTray/f.cellBytes()))-1))
	}
	return f
}

func (f *layout) cellBytes() int {
	return (cellHeader + f.largest + cellAlignment - 1) &^ (cellAlignment - 1)
}

func (f *layout) trayBytes() int { return trayHeader + f.cells*f.cellBytes() }

// words returns where the ring of values begins.
func (f *layout) words() int { return headerBytes + f.values*entryBytes }

// shared returns where the part begins that readers may write.
func (f *layout) shared() int { return f.words() + f.bytes }

// size returns the bytes of the file.
func (f *layout) size() int { return f.shared() + sharedHeader + f.trays*f.trayBytes() }

// write writes the layout into a new file.
func (f *layout) write(m memory) {
	m.word32(atVersion).Store(version)
	m.word32(atValues).Store(uint32(f.values))
	m.word64(atBytes).Store(uint64(f.bytes))
	m.word32(atTrays).Store(uint32(f.trays))
	m.word32(atCells).Store(uint32(f.cells))
	m.word32(atLargest).Store(uint32(f.largest))
	m.word32(atGroup).Store(uint32(f.group))
	m.word64(atCluster).Store(f.cluster)
	m.word64(atSettings).Store(uint64(f.settings))
	m.word64(atShared).Store(uint64(f.shared()))
	if f.events {
		m.word32(atEvents).Store(1)
	}
	m.word64(atMagic).Store(magic)
}

var (
	errNoLog   = errors.New("it is no log: remove it, or choose another name")
	errDamaged = errors.New("it is damaged: remove it and start the learner again")
)

// readLayout reads the layout of a file of size bytes from its first page.
func readLayout(m memory, size int64) (f layout, err error) {
	switch {
	case m.word64(atMagic).Load() != magic:
		return f, errNoLog
	case m.word32(atVersion).Load() != version:
		return f, fmt.Errorf("it has format %d, and this program reads %d: run one release on both "+
			"sides", m.word32(atVersion).Load(), version)
	}
	f = layout{
		values: int(m.word32(atValues).Load()), bytes: int(m.word64(atBytes).Load()),
		trays: int(m.word32(atTrays).Load()), cells: int(m.word32(atCells).Load()),
		largest: int(m.word32(atLargest).Load()), group: uint16(m.word32(atGroup).Load()),
		cluster:  m.word64(atCluster).Load(),
		settings: uint32(m.word64(atSettings).Load()),
		events:   m.word32(atEvents).Load() != 0,
	}
	if f.bytes < minBytes || f.bytes > maxBytes || f.largest > paxos.MaxValueBytes {
		return f, errDamaged
	}
	made := newLayout(f.bytes, f.largest)
	made.cluster, made.settings, made.group = f.cluster, f.settings, f.group
	made.events = f.events
	if made != f || int64(f.size()) != size {
		return f, errDamaged
	}
	return f, nil
}
