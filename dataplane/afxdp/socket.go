package afxdp

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// bound is a socket that is bound to its queue, with its UMEM. bindOrdinary (asavie.go) and
// bindMapped and bindOver (hugepages.go) make one.
type bound struct {
	fd    int
	umem  []byte
	rings ringMaps     // until setUp hands them to the socket's rings
	huge  bool         // the UMEM lies in hugepages
	free  func() error // closes the socket and releases the UMEM
}

// socket is a bound AF_XDP socket with its four rings.
type socket struct {
	bound
	fill       fillRing
	comp       completionRing
	rx         rxRing
	tx         txRing
	prefill    []uint32 // the cells that the fill ring began with
	zeroCopy   bool     // as XDP_OPTIONS reports it
	wantedNode int      // requested NUMA node of the UMEM
	node       int      // actual NUMA node
}

// probeAFXDP returns the layout of the rings, or why this process cannot have AF_XDP sockets.
func probeAFXDP() (unix.XDPMmapOffsets, *Error) {
	fd, err := unix.Socket(unix.AF_XDP, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return unix.XDPMmapOffsets{}, explainProbe(err)
	}
	defer unix.Close(fd)
	offsets, err := getOption[unix.XDPMmapOffsets](fd, unix.SOL_XDP, unix.XDP_MMAP_OFFSETS)
	if err != nil || offsets.Fr.Flags == 0 {
		return offsets, fault(ErrNoAFXDP, err,
			"the kernel's AF_XDP has no need_wakeup: boot 5.10 or later, or use another transport")
	}
	return offsets, nil
}

func explainProbe(err error) *Error {
	switch {
	case errors.Is(err, unix.EAFNOSUPPORT):
		return fault(ErrNoAFXDP, err,
			"boot 5.10 or later with CONFIG_XDP_SOCKETS, or use another transport")
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return noPrivilege(err)
	}
	return fault(ErrSocket, err, "")
}

func noPrivilege(cause error) *Error {
	return fault(ErrNoPrivilege, cause,
		"run as root, or with CAP_NET_RAW after `wirepaxos nic attach INTERFACE --user NAME`%s",
		sys.PinsAdvice())
}

// openSocket binds a socket to the queue, with a UMEM as c asks for it, and maps its rings.
func openSocket(n *nic, c *Config, flags uint16) (s *socket, refused *Error) {
	node := wantedNode("/", c.Cores, n.numaNode)
	flags |= unix.XDP_USE_NEED_WAKEUP
	if c.long {
		flags |= unix.XDP_USE_SG
	}
	if c.memory == nil {
		c.prefill = c.firstCells()
	}
	onNode(node, func() { s, refused = bindWithUMEM(n, c, flags) })
	if refused != nil && c.memory == nil && c.TailBytes > 0 && refused.Kind != ErrQueueTaken {
		c.TailBytes = 0 // retry without scatter-gather memory
		return openSocket(n, c, flags)
	}
	if refused != nil && refused.Kind == errNoUMEM {
		refused.Kind = ErrSocket
	}
	if refused == nil {
		s.wantedNode, s.node = node, nodeOfMemory(s.umem)
	}
	return s, refused
}

// bindWithUMEM uses c.memory if there is some, else hugepages if c allows them and enough are free,
// else ordinary pages.
func bindWithUMEM(n *nic, c *Config, flags uint16) (*socket, *Error) {
	if c.memory != nil {
		return bindQueue(n, c,
			func() (*bound, error) { return bindOver(n.index, c.memory, c, flags) })
	}
	ordinary := func() (*socket, *Error) {
		return bindQueue(n, c, func() (*bound, error) {
			mayZeroCopy := flags&unix.XDP_COPY == 0
			if mayZeroCopy || c.TailBytes > 0 {
				return bindOwnPages(n.index, c, flags)
			}
			return bindOrdinary(n.index, c, flags)
		})
	}
	size := c.Cells * c.CellSize
	if c.Hugepages == HugepagesOff || c.Hugepages == HugepagesAuto && size < HugepageSize {
		return ordinary()
	}
	memory, err := awaitHugepages(c, c.mapCellsInHugepages)
	if err != nil {
		if c.Hugepages == HugepagesOn {
			return nil, explainHugepages(err, c)
		}
		return ordinary()
	}
	s, refused := bindQueue(n, c,
		func() (*bound, error) { return bindMapped(n.index, memory, c, flags, true) })
	if refused == nil {
		return s, nil
	}
	_ = unix.Munmap(memory) // fails if a socket that was bound has released it
	switch {
	case refused.Kind != errNoUMEM:
		return nil, refused
	case c.Hugepages == HugepagesOn:
		return nil, explainHugepages(refused.Cause, c)
	}
	return ordinary()
}

// bindQueue binds a socket and maps its rings. It retries for c.BusyRetry if the queue is busy or
// the user's other processes have exhausted the locked-memory limit: the kernel keeps charging a
// process's memory for a while after it exits.
func bindQueue(n *nic, c *Config, bind func() (*bound, error)) (*socket, *Error) {
	told := false
	// Each try pins a whole UMEM, so the pauses grow.
	for start := time.Now(); ; time.Sleep(max(busyPause, time.Since(start)/8)) {
		b, err := bind()
		if err == nil {
			s := &socket{bound: *b}
			if err = s.setUp(c); err != nil {
				_ = s.close() // keep the original error
				return nil, fault(ErrSocket, err, "")
			}
			return s, nil
		}
		isTaken := errors.Is(err, unix.EBUSY)
		wait := isTaken || (errors.Is(err, unix.ENOBUFS) && mayLock(c))
		if !wait || !c.mayRetry(start) {
			return nil, explainBind(err, n, c)
		}
		if isTaken && !told && time.Since(start) >= busyGrace {
			told = true
			tellTaken(n, c)
		}
	}
}

// tellTaken logs who holds the queue that Open waits for. A queue without a holder is one that the
// kernel is about to free.
func tellTaken(n *nic, c *Config) {
	if c.Tell == nil || c.holder(n) == "" {
		return
	}
	c.Tell(fmt.Sprintf("%s queue %d is taken, and is tried for up to %v: %s", c.Interface, c.Queue,
		c.BusyRetry, takenAdvice(n, c)))
}

func (c *Config) holder(n *nic) string {
	if c.Holder == nil {
		return ""
	}
	return c.Holder(n.index, n.queues)
}

// takenAdvice says what to do about a queue that is taken.
func takenAdvice(n *nic, c *Config) string {
	advice := "if this node is not running already, stop the process that holds it"
	if who := c.holder(n); who != "" {
		advice += ", " + who
	}
	if n.queues == 1 {
		return fmt.Sprintf("%s; %s has no other queue", advice, n.name)
	}
	return fmt.Sprintf("%s, or use another of the queues 0 to %d", advice, n.queues-1)
}

// mayLock reports whether the UMEM alone fits the locked-memory limit, so that a retry may succeed.
// A UMEM with scatter-gather memory is never retried.
func mayLock(c *Config) bool {
	var limit unix.Rlimit
	return c.TailBytes == 0 && unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) == nil &&
		uint64(c.Cells)*uint64(c.CellSize) <= limit.Cur
}

// setUp prepares the rings and sets options that save kicks.
func (s *socket) setUp(c *Config) error {
	specs := c.ringSpecs()
	for i, r := range []*ringMemory{&s.fill.ringMemory, &s.comp.ringMemory, &s.rx.ringMemory,
		&s.tx.ringMemory} {
		*r, s.rings[i] = ringIn(s.rings[i], specs[i]), nil
	}
	s.fill.mask, s.comp.mask = uint32(c.FillRing-1), uint32(c.CompletionRing-1)
	s.prefill = c.prefill
	s.fill.next = uint32(len(c.prefill))
	s.rx.mask, s.tx.mask = uint32(c.rxRingSize()-1), uint32(c.TxRing-1)
	options, err := unix.GetsockoptInt(s.fd, unix.SOL_XDP, unix.XDP_OPTIONS)
	if err != nil {
		return fmt.Errorf("read XDP_OPTIONS: %w", err)
	}
	s.zeroCopy = options&unix.XDP_OPTIONS_ZEROCOPY != 0
	// In copy mode a kick sends at most so many packets, and stops when the send buffer is full.
	// Both may fail: Flush then kicks more often.
	_ = unix.SetsockoptInt(s.fd, unix.SOL_XDP, unix.XDP_MAX_TX_SKB_BUDGET, c.TxRing)
	_ = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, c.TxRing*2*c.CellSize)
	return nil
}

// close frees the queue, which takes the kernel a moment.
func (s *socket) close() error {
	s.fill.unmap()
	s.comp.unmap()
	s.rx.unmap()
	s.tx.unmap()
	s.umem = nil
	return s.free()
}

// explainBind turns a failed bind into an Error that says what to do.
func explainBind(err error, n *nic, c *Config) *Error {
	if errors.Is(err, errNoUMEM) {
		return fault(errNoUMEM, err, "")
	}
	var errno unix.Errno
	_ = errors.As(err, &errno) // 0 if it is not from the kernel
	switch errno {
	case unix.EBUSY:
		return fault(ErrQueueTaken, errno, "%s", takenAdvice(n, c))
	case unix.EPERM, unix.EACCES:
		return noPrivilege(errno)
	case unix.ENOBUFS:
		return fault(ErrLockedMemory, errno,
			"run `ulimit -l %d` or more first, or grant CAP_IPC_LOCK", c.Cells*c.CellSize/1024)
	case unix.ENETDOWN:
		return fault(ErrInterfaceDown, errno, "run `ip link set dev %s up`", n.name)
	case unix.ENODEV, unix.ENXIO:
		return fault(ErrNoInterface, errno, "it went away while the port opened")
	}
	if c.Mode == ModeZeroCopy && errno != 0 {
		return n.explainZeroCopy(errno, c.CellSize)
	}
	return fault(ErrSocket, err, "")
}
