package mem

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
	"wirepaxos/internal/sys"
)

// bell holds two doorbells: mine, on which this side sleeps, and the peer's. Within a process they
// are eventfds, between processes FIFOs beside the ring's file. An 8-byte write signals either
// kind, and no call blocks.
type bell struct {
	mine, peers int // descriptors
}

// newBells returns the bells of sides A and B of one process. Each side has descriptors of its own:
// if one side closes a number and the process reuses it, the other must not ring it.
func newBells() ([2]bell, error) {
	var fds [4]int // A's doorbell for A, for B; B's doorbell for B, for A
	for i := range fds {
		var err error
		if i%2 == 0 {
			fds[i], err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
		} else {
			fds[i], err = unix.FcntlInt(uintptr(fds[i-1]), unix.F_DUPFD_CLOEXEC, 0)
		}
		if err != nil {
			for _, fd := range fds[:i] {
				unix.Close(fd)
			}
			return [2]bell{}, err
		}
	}
	return [2]bell{{mine: fds[0], peers: fds[3]}, {mine: fds[2], peers: fds[1]}}, nil
}

// ring wakes the peer. A bell that is full (EAGAIN) wakes it too.
func (b *bell) ring() { sys.Ring(b.peers) }

// clear drains stale wake-ups.
func (b *bell) clear() { readRings(b.mine) }

// replace makes b's descriptors lead to the doorbells of next.
func (b *bell) replace(next bell) error {
	return errors.Join(unix.Dup3(next.mine, b.mine, unix.O_CLOEXEC),
		unix.Dup3(next.peers, b.peers, unix.O_CLOEXEC))
}

func (b *bell) close() error {
	err := errors.Join(unix.Close(b.mine), unix.Close(b.peers))
	b.mine, b.peers = -1, -1
	return err
}

// fifoPaths returns the doorbells of sides A and B.
func fifoPaths(ring string) []string {
	base := strings.TrimSuffix(ring, ".ring")
	return []string{base + ".a.bell", base + ".b.bell"}
}

// openFIFOs opens both doorbells of a shared ring and creates missing ones. If it fails, it removes
// what it created.
func openFIFOs(ring string, side Side) (b bell, err error) {
	var fds [2]int
	var undo []func()
	defer func() {
		if err != nil {
			for _, u := range undo {
				u()
			}
		}
	}()
	for i, path := range fifoPaths(ring) {
		switch err := unix.Mkfifo(path, 0o600); {
		case err == nil:
			undo = append(undo, func() { _ = unix.Unlink(path) })
		case !errors.Is(err, unix.EEXIST):
			return bell{}, fmt.Errorf("mem: doorbell %s: make a FIFO: %w: "+
				"choose a directory on tmpfs or a local disk", path, err)
		}
		fds[i], err = openFIFO(path)
		if err != nil {
			return bell{}, err
		}
		undo = append(undo, func() { unix.Close(fds[i]) })
	}
	return bell{mine: fds[side], peers: fds[1-side]}, nil
}

// openFIFO opens a FIFO for reading and writing: then it neither waits for another process nor
// breaks when that one ends (fifo(7)).
func openFIFO(path string) (int, error) {
	fd, err := eintr.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("mem: doorbell %s: open: %w: "+
			"remove it if nobody needs it, or choose another name", path, err)
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFIFO ||
		int(st.Uid) != os.Geteuid() {
		unix.Close(fd)
		return -1, fmt.Errorf("mem: doorbell %s: not a FIFO of this user: "+
			"remove it if nobody needs it, or choose another name", path)
	}
	return fd, nil
}
