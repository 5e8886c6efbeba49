package bench

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/offheap"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/wal"
)

const floorSegment, floorMaxWrite = 16 << 20, 1 << 20

// floorDisk writes as many bytes as a replica of the floor receives, round and round in one segment
// of a log. It has one synchronous write in flight, on a thread of its own.
type floorDisk struct {
	wanted, written atomic.Int64 // bytes
	bell            int          // an eventfd
	base            int64        // wanted when the run began
}

// Durable makes the replica acknowledge only what it has written to a file below dir. Call it
// before the first Cycle, and end after the last. It calls wake after each write.
func (r *FloorReplica) Durable(dir string, wake func()) (end func() error, err error) {
	dir, err = os.MkdirTemp(dir, "floor-")
	if err != nil {
		return nil, fmt.Errorf("--state-dir: %w", err)
	}
	d, ended := &floorDisk{}, make(chan error, 1)
	files, err := wal.OpenDir(dir, "floor", floorSegment)
	if err == nil {
		err = files.Create(1)
	}
	if err == nil {
		d.bell, err = unix.Eventfd(0, unix.EFD_CLOEXEC)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	r.disk = d
	go func() { ended <- d.run(files, wake) }()
	return func() error {
		d.want(-1)
		return errors.Join(<-ended, unix.Close(d.bell), files.Close(), os.RemoveAll(dir))
	}, nil
}

// want asks for a total of n bytes, or with -1 for the end.
func (d *floorDisk) want(n int64) {
	if d.wanted.Swap(n) != n {
		sys.Ring(d.bell)
	}
}

func (d *floorDisk) run(files *wal.Files, wake func()) error {
	dataplane.HoldProc()
	defer dataplane.ReleaseProc()
	memory := new(offheap.Arena)
	defer runtime.KeepAlive(memory)
	data := memory.HugeBytes(floorMaxWrite) // as a log's buffer
	FillPattern(data, 0, 0)                 // a virtual disk may skip zeros
	var err error
	for at, count := int64(0), make([]byte, 8); err == nil; {
		n := min(d.wanted.Load()-d.written.Load(), floorMaxWrite, floorSegment-at)
		if n < 0 {
			break
		}
		if n == 0 {
			_, _ = unix.Read(d.bell, count)
			continue
		}
		blocks := (n + wal.BlockSize - 1) / wal.BlockSize * wal.BlockSize
		err = files.Write(1, at, data[:blocks])
		if err == nil {
			at = (at + blocks) % floorSegment
			d.written.Add(n)
			wake()
		}
	}
	return err
}
