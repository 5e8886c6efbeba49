//go:build linux

package afxdp

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/asavie/xdp"
	"golang.org/x/sys/unix"
)

// github.com/asavie/xdp creates the socket, allocates and registers a UMEM in ordinary pages, sizes
// and maps the rings, and binds. It does all that in one call, so it serves only copy mode, where
// no driver reads the fill ring (prefill.go). We use its FD, GetFrame and Close, but not its
// methods for the rings. This file works around the following:
//
//   - Its bind flags are a package variable, so openLock allows one open at a time.
//   - It creates the descriptor without close-on-exec. syscall.ForkLock keeps a child from being
//     started meanwhile, which would hold the queue.
//   - It neither exports the mappings of the four rings nor unmaps them, in Close or after a failed
//     bind. A mapping keeps the socket, and so the queue. We find them in /proc/self/maps and take
//     them over. openLock keeps other sockets from mapping their rings meanwhile.
//   - It returns the kernel's errors as text, which errnoOf reads back.

var openLock sync.Mutex

// bindOrdinary binds a socket in copy mode whose UMEM lies in ordinary pages.
func bindOrdinary(index int, c *Config, flags uint16) (*bound, error) {
	openLock.Lock()
	defer openLock.Unlock()
	before, err := socketMappings()
	if err != nil {
		return nil, err
	}
	xsk, refused := newSocket(index, c, flags)
	rings, err := newRings(before, c)
	if refused != nil || err != nil {
		rings.unmap()
		if refused == nil {
			_ = xsk.Close() // keep the original error
		}
		return nil, cmp.Or(refused, err)
	}
	rings.prefill(c)
	return &bound{fd: xsk.FD(), umem: xsk.GetFrame(xdp.Desc{Len: uint32(c.Cells * c.CellSize)}),
		rings: rings, free: xsk.Close}, nil
}

// newSocket calls xdp.NewSocket. The caller holds openLock.
func newSocket(index int, c *Config, flags uint16) (*xdp.Socket, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	xdp.DefaultSocketFlags = flags
	xsk, err := xdp.NewSocket(index, c.Queue, &xdp.SocketOptions{
		NumFrames: c.Cells, FrameSize: c.CellSize,
		FillRingNumDescs: c.FillRing, CompletionRingNumDescs: c.CompletionRing,
		RxRingNumDescs: c.rxRingSize(), TxRingNumDescs: c.TxRing,
	})
	xdp.DefaultSocketFlags = 0
	if err == nil {
		unix.CloseOnExec(xsk.FD())
	} else if errno := errnoOf(err); errno != 0 {
		err = fmt.Errorf("%s: %w", strings.TrimSuffix(err.Error(), ": "+errno.Error()), errno)
	}
	return xsk, err
}

// mapping is a line of /proc/self/maps that belongs to a socket.
type mapping struct {
	begin  uintptr
	offset uint64
	inode  uint64
}

// socketMappings returns the mappings of sockets in this process. Their lines look like this:
//
//	7f00-7f01 rw-s 180000000 00:08 12345  socket:[12345]
func socketMappings() ([]mapping, error) {
	f, err := os.Open("/proc/self/maps")
	if err != nil {
		return nil, fmt.Errorf("AF_XDP needs /proc: %w", err)
	}
	defer f.Close()
	var all []mapping
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) < 6 || !strings.HasPrefix(fields[5], "socket:[") {
			continue
		}
		begin, _, _ := strings.Cut(fields[0], "-")
		b, err1 := strconv.ParseUint(begin, 16, 64)
		o, err2 := strconv.ParseUint(fields[2], 16, 64)
		i, err3 := strconv.ParseUint(fields[4], 10, 64)
		if err := errors.Join(err1, err2, err3); err != nil {
			return nil, fmt.Errorf("read /proc/self/maps: %w", err)
		}
		all = append(all, mapping{begin: uintptr(b), offset: o, inode: i})
	}
	return all, lines.Err()
}

// newRings returns the rings of the AF_XDP socket that is not among the mappings before. With an
// error it returns those that it found. Only AF_XDP has a fill ring, which asavie/xdp maps first.
func newRings(before []mapping, c *Config) (rings ringMaps, err error) {
	all, err := socketMappings()
	if err != nil {
		return rings, err
	}
	fill := slices.IndexFunc(all, func(m mapping) bool {
		return m.offset == unix.XDP_UMEM_PGOFF_FILL_RING && !slices.Contains(before, m)
	})
	for i, r := range c.ringSpecs() {
		at := slices.IndexFunc(all, func(m mapping) bool {
			return fill >= 0 && m.inode == all[fill].inode && m.offset == uint64(r.offset)
		})
		if at < 0 {
			return rings, fmt.Errorf("/proc/self/maps does not list the %s ring", r.name)
		}
		rings[i] = mappedAt(all[at].begin, r.bytes())
	}
	return rings, nil
}

// knownErrnos are the errors of an open that we act on.
var knownErrnos = []unix.Errno{
	unix.EBUSY, unix.EOPNOTSUPP, unix.EINVAL, unix.ENOENT, unix.EPERM, unix.EACCES, unix.ENOBUFS,
	unix.ENOMEM, unix.ENETDOWN,
	unix.ENODEV, unix.ENXIO, unix.EAFNOSUPPORT, unix.EMFILE, unix.ENFILE,
}

// errnoOf returns the errno that the text of an error ends with, or 0.
func errnoOf(err error) unix.Errno {
	for _, e := range knownErrnos {
		if strings.HasSuffix(err.Error(), ": "+e.Error()) {
			return e
		}
	}
	return 0
}
