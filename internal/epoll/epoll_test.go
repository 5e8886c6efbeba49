package epoll

import (
	"encoding/binary"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// watching returns a set with an eventfd, and a function that makes that ready.
func watching(t *testing.T) (s *Set, fd int32, signal func()) {
	event, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(event) })
	s, err = Open()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	if err := s.Add(int32(event)); err != nil {
		t.Fatal(err)
	}
	one := binary.NativeEndian.AppendUint64(nil, 1)
	return s, int32(event), func() { _, _ = unix.Write(event, one) }
}

func TestWaitEndsWhileADescriptorIsReady(t *testing.T) {
	s, fd, signal := watching(t)
	events := make([]unix.EpollEvent, 2)
	time.AfterFunc(10*time.Millisecond, signal)
	for range 2 { // the event comes during the first wait, and before the second
		if err := s.Wait(); err != nil {
			t.Fatal(err)
		}
		if got := s.Ready(events); len(got) != 1 || got[0].Fd != fd {
			t.Errorf("ready are %v, want descriptor %d", got, fd)
		}
	}
	if err := s.Add(fd); err != unix.EEXIST {
		t.Errorf("a second Add: %v", err)
	}
	s.Remove(fd)
	if got := s.Ready(events); len(got) != 0 {
		t.Errorf("ready are %v, although the set is empty", got)
	}
}

func TestCloseEndsWait(t *testing.T) {
	s, _, _ := watching(t)
	time.AfterFunc(10*time.Millisecond, func() { s.Close() })
	if s.Wait() == nil {
		t.Error("Wait has succeeded")
	}
}

func TestOnlyOpenAllocates(t *testing.T) {
	s, fd, signal := watching(t)
	signal()
	allocations := testing.AllocsPerRun(100, func() {
		s.Remove(fd)
		if s.Add(fd) != nil || s.Wait() != nil {
			t.Fatal("the set has failed")
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}
