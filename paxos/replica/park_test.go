package replica

import (
	"encoding/binary"
	"net"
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
		isParked := strings.Contains(stack, "replica.park(") && strings.Contains(stack, "[IO wait")
		if isParked && strings.Contains(stack, t.Name()) {
			n++
		}
	}
	return n
}

// A client waits for the answer to its probe of a replica that is down. That takes no thread.
func TestIdleClientHoldsNoThread(t *testing.T) {
	down, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer down.Close()
	c, err := newClient(ClientConfig{Peers: down.LocalAddr().String(), KeyFile: newKeyFile(t)})
	must(t, err)
	defer c.Close()
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.drive(func() bool { return false })
	}()
	stalltest.Await(t, "the driver parks", func() bool { return countParked(t) == 1 })
}

func TestParkEndsWithAnEventOrItsTime(t *testing.T) {
	event, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	must(t, err)
	defer unix.Close(event)
	fds := []unix.PollFd{{Fd: int32(event), Events: unix.POLLIN}}
	if !park(fds, time.Millisecond) || fds[0].Revents != 0 {
		t.Errorf("without an event: %+v", fds)
	}
	one := binary.NativeEndian.AppendUint64(nil, 1)
	time.AfterFunc(10*time.Millisecond, func() { _, _ = unix.Write(event, one) })
	for range 2 { // it comes during the first wait, and before the second
		if !park(fds, time.Hour) || fds[0].Revents != unix.POLLIN {
			t.Errorf("with an event: %+v", fds)
		}
	}
	if park([]unix.PollFd{{Fd: -1}}, time.Hour) {
		t.Error("it has waited for an invalid descriptor")
	}
}

func TestManyDriversShareThreads(t *testing.T) {
	const more = 8
	var pipe [2]int
	must(t, unix.Pipe2(pipe[:], unix.O_CLOEXEC))
	var drivers sync.WaitGroup
	defer unix.Close(pipe[0])
	defer drivers.Wait()
	defer unix.Close(pipe[1])
	for range maxBlocked + more {
		drivers.Go(func() {
			fds := []unix.PollFd{{Fd: int32(pipe[0]), Events: unix.POLLIN}}
			for fds[0].Revents == 0 {
				poll(fds, time.Hour, true)
			}
		})
	}
	stalltest.Await(t, "the last drivers park", func() bool { return countParked(t) >= more })
}
