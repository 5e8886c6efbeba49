package netlab

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cilium/ebpf/ringbuf"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/simwire"
)

const (
	// maxHeld bounds the delayed frames in memory. At the bound the server stops reading. When the
	// ring is full too, frames pass without a delay, and those for a Link are dropped.
	maxHeld = 1 << 16
	// serverBurst bounds the steps between two reads of the ring.
	serverBurst = 256
	// serverNice lets the server run before the processes whose frames it holds.
	serverNice = -20
)

// delayServer holds frames back: those that a fault delays, and those that cross a Link. One thread
// reads them from the ring, waits, and sends them.
type delayServer struct {
	tables *tables
	hosts  int
	reader *ringbuf.Reader
	socket int // AF_PACKET, in the switch's namespace; receives nothing
	ending int // an eventfd that stop writes to
	done   sync.WaitGroup

	links  atomic.Pointer[links]
	counts [MaxHosts]struct{ duplicated, queueFull, tooLong atomic.Uint64 } // by sender

	// Owned by the thread.
	held     simwire.Timeline[held]
	up, down [MaxHosts]queue
	released [MaxHosts]uint64
}

// held is a frame that waits for its next step.
type held struct {
	from  int
	ends  uint64 // a bit for the slot of each receiver
	frame []byte
	step  func(s *delayServer, now int64, f held, cell *settings) // nil: it is new
}

// serveDelays starts the delay server of a lab. Only one may run: a ring has one reader.
func serveDelays(lab string, t *tables, hosts int) (*delayServer, error) {
	s := &delayServer{tables: t, hosts: hosts}
	s.links.Store(&links{})
	err := inNamespace(namespaceOf(lab, switchName), func() (err error) {
		s.socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("lab %s: packet socket for delayed frames: %w", lab, err)
	}
	for slot := range s.released { // another process may have served before
		if err := t.released.Lookup(uint32(slot), &s.released[slot]); err != nil {
			return nil, errors.Join(fmt.Errorf("lab %s: count of released frames: %w", lab, err),
				unix.Close(s.socket))
		}
	}
	s.reader, err = ringbuf.NewReader(t.delays)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lab %s: ring of delayed frames: %w", lab, err),
			unix.Close(s.socket))
	}
	s.reader.SetDeadline(time.Now()) // a read never waits
	s.ending, err = unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lab %s: eventfd: %w", lab, err), s.reader.Close(),
			unix.Close(s.socket))
	}
	s.done.Go(s.run)
	return s, nil
}

// stop ends the server. The frames that it still holds are lost.
func (s *delayServer) stop() error {
	if _, err := unix.Write(s.ending, binary.NativeEndian.AppendUint64(nil, 1)); err != nil {
		return err
	}
	s.done.Wait()
	return errors.Join(s.reader.Close(), unix.Close(s.socket), unix.Close(s.ending))
}

// run serves until stop. Its thread ends with it.
func (s *delayServer) run() {
	runtime.LockOSThread()
	// The main thread outlives its goroutine, and its priority counts as that of the process.
	defer unix.Setpriority(unix.PRIO_PROCESS, 0, dataplane.Nice())
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, serverNice) // else frames may be late
	var record ringbuf.Record
	for s.wait() {
		for s.held.Len() < maxHeld && s.reader.AvailableBytes() > 0 {
			if s.reader.ReadInto(&record) == nil {
				s.hold(record.RawSample)
			}
		}
		s.advance()
	}
}

// wait sleeps until a frame is due or the ring has one. It returns false after stop. Go's timers
// would round the time up to a millisecond.
func (s *delayServer) wait() bool {
	fds := []unix.PollFd{{Fd: int32(s.ending), Events: unix.POLLIN}}
	if s.held.Len() < maxHeld {
		fds = append(fds, unix.PollFd{Fd: int32(s.tables.delays.FD()), Events: unix.POLLIN})
	}
	var timeout *unix.Timespec
	if due, ok := s.held.Next(); ok {
		timeout = new(unix.NsecToTimespec(max(0, due-dataplane.Now())))
	}
	_, _ = unix.Ppoll(fds, timeout, nil) // a signal only ends the wait early
	return fds[0].Revents == 0
}

// hold keeps the frame of a record until it is due.
func (s *delayServer) hold(raw []byte) {
	length := int(binary.NativeEndian.Uint32(raw[recordLength:]))
	target := binary.NativeEndian.Uint16(raw[recordTarget:])
	f := held{
		from:  int(binary.NativeEndian.Uint16(raw[recordFrom:])),
		ends:  1 << (target & targetSlotMask),
		frame: append([]byte(nil), raw[recordFrame:recordFrame+length]...),
	}
	if target&targetEveryone != 0 {
		f.ends = (1<<s.hosts - 1) &^ (1 << f.from)
	}
	s.held.Add(int64(binary.NativeEndian.Uint64(raw[recordDue:])), f)
}

// advance processes the frames that are due.
func (s *delayServer) advance() {
	cell, err := s.tables.readSettings()
	if err != nil {
		return // the lab is being taken down
	}
	before, now := s.released, dataplane.Now() // the XDP program computes due times by this clock
	for range serverBurst {
		due, ok := s.held.Next()
		if !ok || due > now {
			break
		}
		f := s.held.Take()
		if f.step == nil {
			f.step = (*delayServer).enter
			s.released[f.from]++
		}
		f.step(s, due, f, cell)
	}
	for slot, n := range s.released[:s.hosts] {
		if n != before[slot] {
			_ = s.tables.released.Put(uint32(slot), n) // array entries always exist
		}
	}
}

// send sends a frame to its receivers, except over paths that are cut by now.
func (s *delayServer) send(frame []byte, from int, ends uint64, cell *settings) {
	for ends &^= cell.cuts(from); ends != 0; ends &= ends - 1 {
		to := &unix.SockaddrLinklayer{Ifindex: int(cell.end(bits.TrailingZeros64(ends)))}
		// A frame that the other end refuses is lost, as on any wire.
		_ = unix.Sendto(s.socket, frame, 0, to)
	}
}

// Serve delays the frames of a detached lab until ctx ends or the lab is taken down. It needs the
// privileges of Up. It returns an error if another process serves the lab already.
func Serve(ctx context.Context, name string) error {
	lab, err := Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = lab.Close() }() // it started no processes
	if !lab.switched() {
		return fmt.Errorf("lab %s: %w", name, ErrNoSwitch)
	}
	if err := lab.becomeServer(); err != nil {
		return err
	}
	server, err := serveDelays(name, lab.tables, len(lab.hosts))
	if err != nil {
		return errors.Join(err, lab.resignServer())
	}
	tick := time.NewTicker(serveCheck)
	defer tick.Stop()
	for running := true; running; {
		select {
		case <-ctx.Done():
			running = false
		case <-tick.C:
			running = lab.serving()
		}
	}
	return errors.Join(server.stop(), lab.resignServer())
}

// serveCheck is how often Serve checks whether the lab is still there.
const serveCheck = time.Second
