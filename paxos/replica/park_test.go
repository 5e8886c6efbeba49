package replica

import (
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/stalltest"
)

// countParked returns how many goroutines of the test wait in park.
func countParked(t *testing.T) (n int) {
	buffer := make([]byte, 1<<22)
	stacks := string(buffer[:runtime.Stack(buffer, true)])
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		isParked := strings.Contains(stack, ".park(") && strings.Contains(stack, "[select")
		if isParked && strings.Contains(stack, t.Name()) {
			n++
		}
	}
	return n
}

// listenSilently returns the address of a replica that is down.
func listenSilently(t *testing.T) string {
	down, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { down.Close() })
	return down.LocalAddr().String()
}

// A client waits for the answer to its probe of a replica that is down. That takes no thread.
func TestIdleClientHoldsNoThread(t *testing.T) {
	c, err := newClient(t.Context(), ClientConfig{Peers: listenSilently(t), KeyFile: newKeyFile(t)})
	must(t, err)
	defer c.Close()
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.drive(func() bool { return false })
	}()
	stalltest.Await(t, "the driver parks", func() bool { return countParked(t) == 1 })
}

// newWait returns a sleeper, an eventfd for it to wait for, and a function that makes that ready.
func newWait(t *testing.T) (s *sleeper, fds []unix.PollFd, signal func()) {
	event, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	must(t, err)
	t.Cleanup(func() { unix.Close(event) })
	s, err = newSleeper()
	must(t, err)
	t.Cleanup(s.close)
	one := binary.NativeEndian.AppendUint64(nil, 1)
	return s, []unix.PollFd{{Fd: int32(event), Events: unix.POLLIN}},
		func() { _, _ = unix.Write(event, one) }
}

func TestParkEndsWithAnEventOrItsTime(t *testing.T) {
	s, fds, signal := newWait(t)
	s.poll(fds, time.Millisecond, false)
	if fds[0].Revents != 0 {
		t.Errorf("without an event: %+v", fds)
	}
	time.AfterFunc(10*time.Millisecond, signal)
	for range 2 { // it comes during the first wait, and before the second
		s.poll(fds, time.Hour, false)
		if fds[0].Revents != unix.POLLIN {
			t.Errorf("with an event: %+v", fds)
		}
	}
	if s.park([]unix.PollFd{{Fd: -1}}, time.Hour) {
		t.Error("it has waited for an invalid descriptor")
	}
}

// countEpollSets returns how many epoll sets the process has open.
func countEpollSets(t *testing.T) (n int) {
	paths, err := filepath.Glob("/proc/self/fd/*")
	must(t, err)
	for _, path := range paths {
		if target, _ := os.Readlink(path); target == "anon_inode:[eventpoll]" {
			n++
		}
	}
	return n
}

// Drivers beyond maxBlocked take no thread, and none takes a file descriptor. There are more than
// one burst of events can wake.
func TestManyDriversShareThreadsAndOneDescriptor(t *testing.T) {
	const more = 200
	before := countEpollSets(t)
	var drivers sync.WaitGroup
	defer drivers.Wait()
	for range maxBlocked + more {
		s, fds, signal := newWait(t)
		defer signal()
		drivers.Go(func() {
			for fds[0].Revents == 0 {
				s.poll(fds, time.Hour, true)
			}
		})
	}
	stalltest.Await(t, "the last drivers park", func() bool { return countParked(t) >= more })
	if n := countEpollSets(t) - before; n > 1 {
		t.Errorf("the drivers have opened %d epoll sets", n)
	}
}

func TestClosedClientLeavesNoEpollSet(t *testing.T) {
	cfg := ClientConfig{Peers: listenSilently(t), KeyFile: newKeyFile(t)}
	before := countEpollSets(t)
	c, err := newClient(t.Context(), cfg)
	must(t, err)
	c.mu.Lock()
	c.drive(func() bool { return true }) // as Dial does
	c.mu.Unlock()
	must(t, c.Close())
	if n := countEpollSets(t) - before; n > 0 {
		t.Errorf("%d epoll sets stay open", n)
	}
}
