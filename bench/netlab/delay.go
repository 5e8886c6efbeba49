package netlab

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"github.com/cilium/ebpf/ringbuf"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/simwire"
)

// maxHeld bounds the delayed frames in memory. At the bound the server stops reading; when the ring
// is full too, frames pass without a delay.
const maxHeld = 1 << 16

// delayServer sends delayed frames when they are due. One goroutine reads the ring, the other waits
// and sends.
type delayServer struct {
	tables *tables
	hosts  int
	reader *ringbuf.Reader
	socket int // AF_PACKET, in the switch's namespace; receives nothing

	mu   sync.Mutex
	held simwire.Timeline[held]
	wake chan struct{} // holds a token when a frame has come
	room *sync.Cond

	released [MaxHosts]uint64 // owned by the sending goroutine
	stopped  chan struct{}
	done     sync.WaitGroup
}

// held is a delayed frame.
type held struct {
	from, target uint16
	frame        []byte
}

// serveDelays starts the server of a lab. Only one may run: a ring has one reader.
func serveDelays(lab string, t *tables, hosts int) (*delayServer, error) {
	s := &delayServer{tables: t, hosts: hosts, wake: make(chan struct{}, 1),
		stopped: make(chan struct{})}
	s.room = sync.NewCond(&s.mu)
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
	if s.reader, err = ringbuf.NewReader(t.delays); err != nil {
		return nil, errors.Join(fmt.Errorf("lab %s: ring of delayed frames: %w", lab, err),
			unix.Close(s.socket))
	}
	s.done.Add(2)
	go s.read()
	go s.send()
	return s, nil
}

// stop ends the server. The frames that it still holds are lost.
func (s *delayServer) stop() error {
	close(s.stopped)
	s.mu.Lock()
	s.room.Broadcast()
	s.mu.Unlock()
	err := s.reader.Close() // wakes the reading goroutine
	s.done.Wait()
	return errors.Join(err, unix.Close(s.socket))
}

func (s *delayServer) isStopped() bool {
	select {
	case <-s.stopped:
		return true
	default:
		return false
	}
}

// read takes frames out of the ring.
func (s *delayServer) read() {
	defer s.done.Done()
	var record ringbuf.Record
	for {
		if err := s.reader.ReadInto(&record); err != nil {
			return // stop closed the reader
		}
		raw := record.RawSample
		length := int(binary.NativeEndian.Uint32(raw[recordLength:]))
		due := int64(binary.NativeEndian.Uint64(raw[recordDue:]))
		frame := held{
			from:   binary.NativeEndian.Uint16(raw[recordFrom:]),
			target: binary.NativeEndian.Uint16(raw[recordTarget:]),
			frame:  append([]byte(nil), raw[recordFrame:recordFrame+length]...),
		}
		if !s.hold(due, frame) {
			return
		}
	}
}

// hold keeps a frame until it is due, and waits while there are too many. It returns false once the
// server is stopped.
func (s *delayServer) hold(due int64, frame held) bool {
	s.mu.Lock()
	for s.held.Len() >= maxHeld && !s.isStopped() {
		s.room.Wait()
	}
	s.held.Add(due, frame)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default: // a token is there already
	}
	return !s.isStopped()
}

// send sleeps until the earliest frame is due and sends it.
func (s *delayServer) send() {
	defer s.done.Done()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		frame, wait := s.next()
		if wait == 0 {
			s.release(frame)
			if s.isStopped() {
				return
			}
			continue
		}
		timer.Reset(wait)
		select {
		case <-s.stopped:
			return
		case <-s.wake:
		case <-timer.C:
		}
	}
}

// next returns the earliest frame if it is due, else how long to wait for it: an hour if there is
// none.
func (s *delayServer) next() (held, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	due, ok := s.held.Next()
	if !ok {
		return held{}, time.Hour
	}
	if wait := due - monotonicNs(); wait > 0 {
		return held{}, time.Duration(wait)
	}
	s.room.Signal()
	return s.held.Take(), 0
}

// monotonicNs reads the clock by which the forwarder computes due times.
func monotonicNs() int64 {
	var now unix.Timespec
	// cannot fail: the clock exists and the pointer is good
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now)
	return now.Nano()
}

// release sends a frame to its targets, except over ways that are cut by now.
func (s *delayServer) release(frame held) {
	cell, err := s.tables.readSettings()
	if err != nil {
		return // the lab is being taken down
	}
	var ends uint64
	if frame.target&targetEveryone != 0 {
		ends = (1<<s.hosts - 1) &^ (1 << frame.from)
	} else {
		ends = 1 << (frame.target & targetSlotMask)
	}
	for ends &^= cell.cuts(int(frame.from)); ends != 0; ends &= ends - 1 {
		to := &unix.SockaddrLinklayer{Ifindex: int(cell.end(bits.TrailingZeros64(ends)))}
		// A frame that the other end refuses is lost, as on any wire.
		_ = unix.Sendto(s.socket, frame.frame, 0, to)
	}
	s.released[frame.from]++
	// an array's cell is always there
	_ = s.tables.released.Put(uint32(frame.from), s.released[frame.from])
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

// serveCheck is how often Serve looks whether the lab is still there.
const serveCheck = time.Second
