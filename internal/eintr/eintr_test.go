package eintr_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/mem"
	"wirepaxos/internal/eintr"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/wal"
)

// trap makes a system call of this thread wait for an answer on the returned descriptor
// (seccomp_unotify(2)).
func trap(call uint32) (int, error) {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(fd), nil
}

// answer fails a trapped call with EINTR or lets it run. It reports whether one was waiting.
func answer(listener int, interrupt bool) bool {
	fds := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
	if _, err := unix.Poll(fds, 1); err != nil || fds[0].Revents&unix.POLLIN == 0 {
		return false
	}
	var request [10]uint64 // struct seccomp_notif, which begins with its id
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV,
		uintptr(unsafe.Pointer(&request)))
	if errno != 0 {
		return false
	}
	response := struct {
		id, value uint64
		errno     int32
		flags     uint32
	}{id: request[0], flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	if interrupt {
		response.errno, response.flags = -int32(unix.EINTR), 0
	}
	_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND,
		uintptr(unsafe.Pointer(&response)))
	return errno == 0
}

// interrupted runs work on a thread of its own, on which every other use of a system call fails
// with EINTR.
func interrupted(t *testing.T, call uint32, work func() error) {
	var listener int
	trapped, done := make(chan error), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine, and the filter with it
		var err error
		listener, err = trap(call)
		trapped <- err
		if err == nil {
			done <- work()
		}
	}()
	if err := <-trapped; err != nil {
		t.Skipf("needs seccomp with a listener: %v", err)
	}
	defer unix.Close(listener)
	calls := 0
	for len(done) == 0 {
		if answer(listener, calls%2 == 0) {
			calls++
		}
	}
	if err := <-done; err != nil || calls < 2 {
		t.Errorf("after %d calls: %v", calls, err)
	}
}

// Whatever makes a file does so also if signals interrupt it.
func TestInterruptedCalls(t *testing.T) {
	for name, create := range map[string]func(dir string) error{
		"log": func(dir string) error {
			files, err := wal.OpenDir(dir, "test", 1<<16)
			if err != nil {
				return err
			}
			defer files.Close()
			return files.Create(1)
		},
		"ring": func(dir string) error {
			port, err := mem.OpenShared(mem.Config{Name: "test", Dir: dir})
			if err != nil {
				return err
			}
			return port.Close()
		},
		"delivery": func(dir string) error {
			f := cluster.New()
			f.Nodes = []cluster.Node{cluster.NewNode(1, cluster.Replica)}
			w, err := delivery.Publish(delivery.Config{Name: "test", Dir: dir},
				&node.Spec{File: f, Nodes: []uint16{1}})
			if err != nil {
				return err
			}
			return w.Close()
		},
	} {
		for _, call := range []uint32{unix.SYS_FALLOCATE, unix.SYS_OPENAT} {
			t.Run(fmt.Sprint(name, "/", call), func(t *testing.T) {
				dir := t.TempDir()
				interrupted(t, call, func() error { return create(dir) })
			})
		}
	}
}

func TestInterruptedWait(t *testing.T) {
	for count := range uint(2) {
		fd, err := unix.Eventfd(count, unix.EFD_CLOEXEC)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(fd)
		interrupted(t, unix.SYS_PPOLL, func() error {
			readable, err := eintr.WaitReadable(fd, time.Millisecond)
			if readable != (count > 0) {
				t.Errorf("an eventfd at %d is readable: %v", count, readable)
			}
			return err
		})
	}
}
