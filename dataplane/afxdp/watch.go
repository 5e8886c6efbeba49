package afxdp

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// watch is the watcher: a goroutine that monitors an open port's interface through rtnetlink(7)
// events (RTNLGRP_LINK). It uses only the port's handover and its immutable link, nic and
// descriptors. The loop owns everything else.
type watch struct {
	port    *Port
	config  Config   // with defaults
	memory  []byte   // the UMEM
	prefill []uint32 // while parked: the cells for the next socket
	index   int      // of the interface that the socket is, or was, bound to
	needs   int      // MTU of the interface that the longest frame needs
	isVeth  bool     // the interface has neither steering rules nor an RSS table
	parked  bool     // the interface is gone, and the loop has placeholder rings
	retry   bool     // refresh again soon, even without an event

	detached  atomic.Bool   // our program was found detached: the kernel sends no event
	woken     atomic.Bool   // wake was called
	noCarrier atomic.Bool   // the state is LinkNoCarrier
	unsteered atomic.Uint64 // for Counters.Unsteered
	slowUsed  atomic.Bool   // the slow path has received a frame
	stripped  atomic.Bool   // it has, but the XDP program has recognized none: no VLAN tags

	netns   int // where the port was opened, and is opened again
	events  *os.File
	message [4096]byte // the last event, or its beginning
	stop    atomic.Bool
	done    chan struct{}

	reading   atomic.Pointer[kernelReading] // from CheckProgram, until the loop takes it
	slowDrops atomic.Uint64                 // likewise

	resolver *resolver // nil: the link is not udp4
	polling  pollingWatch

	mu       sync.Mutex
	program  *steering   // the port's program; nil while the interface is gone
	patrol   *time.Timer // runs checkAttached
	before   uint64      // Counters.Unsteered accumulated under earlier XDP programs
	health   Health
	since    int64    // when the interface last went up or ceased to be up
	obstacle struct { // why the port cannot be opened again
		text     string
		since    int64
		reported bool
	}
}

const (
	retryPause    = 200 * time.Millisecond // between two tries to open the port again
	handoverPause = 2 * time.Millisecond   // poll interval while the loop swaps rings

	patrolPause = 500 * time.Millisecond // between two checks that our program is attached

	noRetry = -1 // as Config.BusyRetry, where the watcher retries by itself

	// An interface that comes back needs a moment to get its settings: a failure to reopen is
	// reported only after this time.
	obstacleNs = 500e6
)

// attend waits for the link of a port that was just opened and starts its watcher. If it fails it
// closes the port.
func (p *Port) attend(config Config) *Error {
	cancel := config.Cancel
	config.Cancel = nil // it concerns only Open
	c, err := config.withDefaults()
	if err == nil {
		p.watch = &watch{port: p, config: c, memory: p.umem, index: p.nic.index, netns: -1,
			needs: p.mtu + p.headerLen - p.link.LinkLen(), done: make(chan struct{}),
			program: p.steering, health: Health{State: LinkUp, MTU: p.nic.mtu},
			isVeth: p.nic.driver == "veth"}
		report := func(line string) { p.watch.tell("%s", line) }
		late := p.nic.carrier && c.LinkWait >= 0 &&
			!WaitForLink(p.nic.index, c.LinkWait, cancel, report)
		p.watch.since = dataplane.Now()
		if late { // the watcher reports the link's return, even if it never sees it down
			p.watch.update(LinkNoCarrier, p.nic.mtu)
		}
		p.watch.polling.follow(p.polling)
		p.watch.retune() // Info has its warning
		err = p.watch.start()
	}
	if err == nil && c.Link == LinkUDP4 {
		err = p.watch.startResolver()
	}
	if err != nil {
		_ = p.Close() // keep the original error
		return fault(ErrSocket, err, "")
	}
	return nil
}

// subscribe returns a socket that receives the events of rtnetlink groups.
func subscribe(groups uint32) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK,
		unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups})
	if err != nil {
		_ = unix.Close(fd) // keep the original error
		return nil, fmt.Errorf("subscribe to changes of the network: %w", err)
	}
	return os.NewFile(uintptr(fd), "netlink"), nil
}

// start runs the watcher. The calling thread must be in the interface's network namespace.
func (w *watch) start() (err error) {
	w.events, err = subscribe(unix.RTMGRP_LINK)
	if err != nil {
		close(w.done)
		return err
	}
	w.netns, err = unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		close(w.done)
		return fmt.Errorf("open the network namespace: %w", err)
	}
	w.mu.Lock()
	w.patrol = time.AfterFunc(patrolPause, w.checkAttached)
	w.mu.Unlock()
	entered := make(chan error, 1)
	go w.run(entered)
	return <-entered
}

// end stops the watcher. The loop must have ended: rings that it has not taken are released here.
func (w *watch) end() {
	w.stop.Store(true)
	if w.events != nil {
		_ = w.events.Close() // ends the wait
	}
	<-w.done
	if w.resolver != nil {
		w.resolver.end()
	}
	w.setProgram(nil)
	if w.netns >= 0 {
		_ = unix.Close(w.netns)
	}
}

func (w *watch) run(entered chan<- error) {
	defer close(w.done)
	leave, err := enterNetns(w.netns)
	if err != nil {
		entered <- fmt.Errorf("enter the interface's network namespace: %w", err)
		return
	}
	defer leave()
	entered <- nil
	w.refresh() // for changes before the first event
	for w.wait() {
		w.refresh()
	}
}

// enterNetns moves the calling goroutine to a thread in the namespace until leave is called. If the
// process has only one namespace there is nothing to do.
func enterNetns(netns int) (leave func(), err error) {
	const own = "/proc/thread-self/ns/net"
	runtime.LockOSThread()
	var want, have unix.Stat_t
	if err := errors.Join(unix.Fstat(netns, &want), unix.Stat(own, &have)); err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	if want.Ino == have.Ino && want.Dev == have.Dev {
		runtime.UnlockOSThread()
		return func() {}, nil
	}
	former, err := unix.Open(own, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		if err = unix.Setns(netns, unix.CLONE_NEWNET); err != nil {
			_ = unix.Close(former) // keep the original error
		}
	}
	if err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	return func() {
		// If it fails, the thread stays locked and ends with the goroutine.
		if unix.Setns(former, unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		_ = unix.Close(former)
	}, nil
}

// wait waits for an event that may concern the port. It returns false when the port is closed. It
// does not allocate: other interfaces may come and go all the time.
func (w *watch) wait() bool {
	deadline := time.Time{} // none
	if w.retry || w.parked {
		deadline = time.Now().Add(retryPause)
	}
	_ = w.events.SetReadDeadline(deadline) // if the file is closed, Read fails too
	for {
		if w.woken.Swap(false) {
			return !w.stop.Load()
		}
		n, err := w.events.Read(w.message[:])
		switch {
		case err == nil && !w.parked && !w.concerns(w.message[:n]):
			continue
		case err == nil && isSetDown(w.message[:n]): // refresh may find it up again
			w.polling.noteLinkLoss(LinkDown)
			return !w.stop.Load()
		case err == nil, errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, unix.ENOBUFS):
			return !w.stop.Load() // ENOBUFS: events were lost
		}
		return false
	}
}

// concerns reports whether a message is about the interface that the socket is bound to. Its index
// is the second 32-bit word after the header (rtnetlink(7)).
func (w *watch) concerns(message []byte) bool {
	const at = unix.SizeofNlMsghdr + 4
	return len(message) >= at+4 && int(binary.NativeEndian.Uint32(message[at:])) == w.index
}

// isSetDown reports whether a message is about an interface that is administratively down. The
// flags follow the index.
func isSetDown(message []byte) bool {
	const at = unix.SizeofNlMsghdr + 8
	return len(message) >= at+4 && binary.NativeEndian.Uint32(message[at:])&unix.IFF_UP == 0
}

// wake makes the watcher look at the interface without an event.
func (w *watch) wake() {
	w.woken.Store(true)
	_ = w.events.SetReadDeadline(time.Now()) // ends the wait; a later one sees woken
}

// CheckProgram reads the kernel's counters for RefreshDriverCounters, and logs the first packets
// for us on queues without a socket. It also checks whether our program is still attached, and has
// it attached again if not. It is safe for concurrent use until Close, so its system calls need not
// block the loop.
func (p *Port) CheckProgram() error {
	w := p.watch
	before, slowUsed := w.unsteered.Load(), w.slowUsed.Load()
	err := w.checkProgram()
	n := w.unsteered.Load()
	if before == 0 && n > 0 {
		w.tell("%s", w.explainUnsteered(n))
	}
	stripped := w.config.VLAN != 0 && slowUsed && n == 0
	if !w.stripped.Swap(stripped) && stripped {
		w.tell("the NIC strips VLAN tags, so frames take the slow path through the kernel: to "+
			"avoid that, run `%s`", w.slowPathCure())
	}
	return err
}

func (w *watch) checkProgram() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.program == nil {
		return nil // the interface is gone; its last count stays
	}
	w.reading.Store(new(w.port.readKernel(w.program)))
	n, err := w.program.countUnsteered()
	if err != nil {
		return fmt.Errorf("afxdp: %s queue %d: %w", w.config.Interface, w.config.Queue, err)
	}
	w.unsteered.Store(w.before + n - w.program.baseline)
	w.wakeIfDetached()
	return nil
}

// checkAttached runs periodically until the port is closed, since the kernel sends no event when a
// program is detached. It does not allocate.
func (w *watch) checkAttached() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stop.Load() {
		w.wakeIfDetached()
		w.patrol.Reset(patrolPause)
	}
}

// wakeIfDetached has the watcher attach a detached program again. The caller holds the lock.
func (w *watch) wakeIfDetached() {
	if w.program != nil && w.program.isDetached() {
		w.detached.Store(true)
		w.wake()
	}
}

// setProgram sets the program that CheckProgram inspects. Set nil before closing the program.
func (w *watch) setProgram(s *steering) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.program, w.before = s, w.unsteered.Load()
	w.detached.Store(false) // that was the last program
}

// refresh reads the state of the interface and acts on it.
func (w *watch) refresh() {
	if w.parked {
		w.reopen(noRetry)
		return
	}
	detached := w.detached.Swap(false)
	if isUnbound(w.port.fd) {
		w.park(LinkGone)
		return
	}
	if detached {
		w.park(LinkNoProgram)
		return
	}
	link, err := netlink.LinkByIndex(w.index)
	w.port.slow.clearError() // the kernel has set it by the time that it answers
	w.retry = err != nil
	if w.retry {
		return // the interface is going: the kernel unbinds the socket in a moment
	}
	a := link.Attrs()
	switch {
	case a.RawFlags&unix.IFF_UP == 0:
		w.polling.noteLinkLoss(LinkDown)
		w.update(LinkDown, a.MTU)
	case !hasCarrier(link):
		w.polling.noteLinkLoss(LinkNoCarrier)
		w.update(LinkNoCarrier, a.MTU)
	case w.needsNewSocket():
		w.rebind()
		return
	default:
		w.update(LinkUp, a.MTU)
		if warning := w.retune(); warning != "" {
			w.tell("%s", warning)
		}
	}
	w.port.handover.changes.Add(1) // the loop may kick again
}

// park gives the loop placeholder rings and closes the old socket.
func (w *watch) park(state string) {
	w.update(state, 0)
	w.port.slow.clearError()
	w.setProgram(nil)
	q := parked(&w.config)
	if !w.hand(q) {
		return
	}
	w.parked = true
	w.prefill = q.prefill
	if state == linkRebinding { // detaching the program could reset the link
		q.steering.keep(PinFolder(cmp.Or(w.config.Pins, PinDir), w.index))
		q.steering = nil
	}
	q.release()
	if err := replaceByUnbound(w.port.fd); err != nil {
		w.tell("the old socket stays open: %v", err) // harmless
	}
}

// reopen opens the port again if it can, and gives the loop the new rings.
func (w *watch) reopen(busyRetry time.Duration) {
	c := w.config
	c.BusyRetry = busyRetry
	c.prefill = w.prefill
	q, err := openAgain(&c, &w.port.link, w.memory)
	if err != nil {
		w.cannotReopen(err)
		return
	}
	if err := replaceFD(q.fd, w.port.fd); err != nil {
		q.release()
		w.tell("the new socket cannot replace the old one: %v", err)
		return
	}
	w.index = q.nic.index
	if w.port.SlowFD() >= 0 {
		if err := w.port.slow.bind(w.index); err != nil {
			w.tell("frames on other queues are lost: the packet socket cannot be bound: %v", err)
		}
	}
	mode, mtu, program := q.info.Mode, q.nic.mtu, q.steering
	w.polling.follow(q.polling)
	taken := w.hand(q)
	q.release() // the placeholder rings or, if the port was closed, the new ones
	if !taken {
		return
	}
	w.parked = false
	w.setProgram(program)
	w.reopened(mode, mtu)
	w.refresh()
}

// hand passes q to the loop and waits until q has the loop's old rings. It returns false if the
// port was closed before.
func (w *watch) hand(q *Port) bool {
	h := &w.port.handover
	h.pending.Store(q)
	for now := h.changes.Add(1); h.taken.Load() != now; time.Sleep(handoverPause) {
		if w.stop.Load() {
			return !h.pending.CompareAndSwap(q, nil)
		}
	}
	return true
}
