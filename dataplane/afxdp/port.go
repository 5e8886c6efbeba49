package afxdp

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/internal/peertable"
	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/portcap"
)

// Offsets in a cell (UMEM chunk).
const (
	rxHeadroom = unix.XDP_PACKET_HEADROOM // of a received packet
	payloadAt  = 320                      // of a TX payload: cache-aligned, after the headers
)

// Room returns the payload capacity of a cell of that size. Headers and the interface's MTU may
// allow less.
func Room(cellSize int) int { return cellSize - payloadAt }

// Port is one queue of one interface. It implements dataplane.Port.
type Port struct {
	// Used by every burst.
	socket
	cells     cells
	link      header.Link
	peers     peertable.Table
	templates []header.Template // by peer
	headerLen int
	mtu       int
	txPending bool // packets are in the TX ring, published or not
	busyPoll  bool // an empty RxBurst polls the driver
	lastKick  unix.Errno
	backoff   kickBackoff
	stall     stall
	counters  dataplane.Counters
	gathered  gathered
	tails     tails
	slow      slowPath

	kicksByPoll   bool // see kickReceive
	missesPackets bool // quirk.MissesPackets

	credit     credit
	maxBacklog int // cells that may wait in the RX ring

	neighbours neighbours

	steering    *steering
	listener    int // socket that keeps the NIC's multicast addresses, or -1
	info        dataplane.Info
	polling     polling
	lastUnknown uint64 // key of the last unknown sender, or 0

	addrs          []dataplane.Addr // by peer; the last is for answers to unknown addresses
	acceptsUnknown bool
	base           driverCounters
	closed         bool
	keepsProgram   bool // set by CloseKeepingProgram

	handover handover // from the watcher
	watch    *watch
	nic      nic // when the port was opened
}

// driverCounters are kernel counts already included in the port's counters: the RX drops of earlier
// sockets and of countDrops, and the invalid TX descriptors of the current socket.
type driverCounters struct{ invalidTx, rxDropped uint64 }

var (
	_ dataplane.Port                  = (*Port)(nil)
	_ portcap.Sized                   = (*Port)(nil)
	_ portcap.Headed[dataplane.Frame] = (*Port)(nil)
	_ portcap.Refresher               = (*Port)(nil)
	_ portcap.SlowPolled              = (*Port)(nil)
	_ portcap.Slow                    = (*Port)(nil)
)

// Open opens a queue of an interface in the network namespace of the calling thread. If it fails it
// returns an *Error and leaves nothing behind.
func Open(config Config) (*Port, error) {
	p, err := open(config)
	if err == nil {
		config.CellSize = p.info.Cell // open may have taken larger ones
		config.Cells = len(p.cells.state)
		config.FillRing, config.RxRing = int(p.fill.mask)+1, max(p.maxBacklog, minRing)
		config.long = p.cells.long != nil
		config.TailBytes = len(p.umem) - p.cells.bytes()
		p.openSlowPath()
		err = p.attend(config)
	}
	if err != nil {
		err.Interface, err.Queue = cmp.Or(config.Interface, "(no interface)"), config.Queue
		return nil, err
	}
	return p, nil
}

func open(config Config) (*Port, *Error) {
	c, wrong := config.withDefaults()
	if wrong != nil {
		return nil, fault(ErrConfig, wrong, "")
	}
	n, err := lookNIC(c.Interface, c.Queue)
	if err != nil {
		return nil, err
	}
	c.offsets, err = probeAFXDP()
	if err != nil {
		return nil, err
	}
	n.readDriver()
	n.pins = PinFolder(cmp.Or(c.Pins, PinDir), n.index)
	n.beforeAttach = c.BeforeAttach
	p := &Port{listener: -1, nic: *n}
	refused := ""
	if c.memory == nil { // a reused UMEM keeps its cell size
		refused = c.fitMTU(n.mtu)
		c.CellSize = c.cellOn(n)
	}
	n.long = c.long
	if err := p.address(n, &c); err != nil {
		return nil, err
	}
	p.steering, err = openSteering(n)
	if err != nil {
		return nil, err
	}
	flags, note, err := bindFlags(&c, p.steering, n)
	if err != nil {
		p.steering.closeDescriptors()
		return nil, err
	}
	flags = c.layOut(n, flags)
	defaultSizes := config.Cells == 0 && config.FillRing == 0 && config.RxRing == 0
	s, tooSmall, err := openSized(n, &c, defaultSizes, flags)
	if err != nil {
		p.steering.closeDescriptors()
		return nil, err
	}
	if flags == 0 && !s.zeroCopy {
		note = n.whyCopy(c.CellSize)
	}
	p.socket = *s
	if c.memory == nil {
		p.cells = c.newCells()
		p.cells.reclaim(p.prefill)
	}
	if err := p.start(n, &c, joinNotes(refused, note, tooSmall)); err != nil {
		_ = p.Close() // keep the original error
		return nil, err
	}
	return p, nil
}

// address sets the port's own address, the header templates and the table of peers.
func (p *Port) address(n *nic, c *Config) *Error {
	p.link = header.Link{EtherType: c.EtherType, VLAN: c.VLAN, IP: c.LocalIP, Port: c.UDPPort}
	local := c.LocalMAC
	if local == nil {
		local = n.mac
	}
	var wrong error
	p.link.MAC, wrong = header.ParseMAC(local)
	if wrong != nil {
		return fault(ErrConfig, wrong, "AF_XDP needs an Ethernet interface")
	}
	if c.Link == LinkUDP4 {
		p.link.Kind = header.UDP4
		if p.link.IP == (netip.Addr{}) {
			ip, err := n.firstIPv4()
			if err != nil {
				return err
			}
			p.link.IP = ip
		}
	}
	if wrong := p.link.Check(); wrong != nil {
		return fault(ErrConfig, wrong, "")
	}
	p.headerLen = p.link.Len()
	ipHeaders := p.headerLen - p.link.LinkLen() // the interface's MTU includes them
	p.mtu = min(n.mtu-ipHeaders, c.CellSize-rxHeadroom-p.headerLen, Room(c.CellSize))
	if c.long {
		p.mtu = min(n.mtu-ipHeaders, LongRoom())
	}
	if p.mtu <= 0 {
		return fault(ErrConfig, fmt.Errorf("the interface's MTU is %d", n.mtu),
			"run `ip link set dev %s mtu 1500`", n.name)
	}
	p.peers = peertable.New(len(c.Peers))
	p.templates = make([]header.Template, len(c.Peers)+1)
	p.addrs = make([]dataplane.Addr, len(c.Peers)+1)
	p.neighbours.wanted = make([]atomic.Uint32, len(c.Peers))
	p.neighbours.static = map[netip.AddrPort]header.MAC{}
	for i := range c.Peers {
		wrong := p.addPeer(i, &c.Peers[i])
		if wrong != nil {
			return fault(ErrConfig, fmt.Errorf("peer %d: %w", i, wrong),
				"give its MAC, and on a udp4 link its IPv4 address")
		}
	}
	return p.checkRoutes(n.name)
}

func (p *Port) addPeer(peer int, a *PeerAddr) (err error) {
	if a.MAC == nil && !a.IP.IsValid() {
		return nil // until SetPeerAddr
	}
	addr := header.Addr{IP: a.IP, Port: cmp.Or(a.UDPPort, p.link.Port)}
	if a.MAC != nil || p.link.Kind != header.UDP4 || !a.IP.Is4() {
		addr.MAC, err = header.ParseMAC(a.MAC)
		if err == nil {
			p.templates[peer], err = p.link.Template(addr)
		}
		if err != nil {
			return err
		}
	}
	p.peers.Add(p.link.Key(addr), dataplane.Peer(peer))
	p.addrs[peer].MAC = addr.MAC
	if p.link.Kind == header.UDP4 {
		p.addrs[peer].IP = netip.AddrPortFrom(addr.IP, addr.Port)
		p.neighbours.static[p.addrs[peer].IP] = addr.MAC
		p.neighbours.want(peer, addr)
	}
	return nil
}

// start enables redirection to the socket and sets Info. note, if not empty, explains the mode.
func (p *Port) start(n *nic, c *Config, note string) *Error {
	var refused *Error
	p.listener, refused = listen(n, c.Listen)
	if refused != nil {
		return refused
	}
	p.polling = p.startPolling(n, c)
	notes := []string{note}
	p.watchStalls(c)
	p.missesPackets = quirk.MissesPackets(n.driver)
	refused = p.startCredit(n, c)
	if refused != nil {
		return refused
	}
	if err := p.steering.enter(c.Queue, p.fd, &p.link); err != nil {
		return fault(ErrProgram, err, "")
	}
	// Another process may have replaced the program since we opened it.
	_, native, err := n.attachedProgram()
	if err != nil {
		return fault(ErrProgram, err, "")
	}
	mode, refused := modeOf(c.Mode, native, p.zeroCopy)
	if refused != nil {
		return refused
	}
	if !native {
		notes = append(notes, p.steering.whyGeneric)
	} else if why := quirk.WhyGeneric(n.driver, n.features); why != "" {
		// An older build has attached it.
		notes = append(notes, fmt.Sprintf("the program was attached in the driver, but %s: end all "+
			"roles on %s, then run `wirepaxos nic detach %[2]s`", why, n.name))
	}
	p.info = dataplane.Info{
		Transport: "afxdp", Mode: mode, Link: p.link.Kind.String(), Interface: n.name,
		Queue: c.Queue, Cell: c.CellSize, Pages: "ordinary", Node: nodeText(p.node),
	}
	if p.huge {
		p.info.Pages = "huge"
	}
	if p.wantedNode != anyNode && p.node != p.wantedNode {
		notes = append(notes, fmt.Sprintf(
			"the UMEM is not all on NUMA node %d: memory is short there", p.wantedNode))
	}
	p.info.Note = joinNotes(notes...)
	return nil
}

// joinNotes joins the non-empty notes.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(n string) bool { return n == "" }), "; ")
}

// MTU returns the largest payload, in bytes. It is limited by the interface's MTU and by the cells.
func (p *Port) MTU() int { return p.mtu }

// RxCapacity returns how many frames of full length can wait for RxBurst before packets are lost.
func (p *Port) RxCapacity() int { return p.maxBacklog / p.cells.parts }

// Headers returns the link headers of a frame that was received, or queued and not yet flushed.
func (p *Port) Headers(f *dataplane.Frame, _ bool) []byte {
	at, n := offsetIn(p.umem, f.Data), uint64(p.headerLen)
	if at < n || at >= uint64(len(p.umem)) {
		return nil // TxBurst has dropped it
	}
	return p.umem[at-n : at]
}

// Info describes the port. Mode is "zerocopy" only if the kernel reports it for the socket and the
// program runs in the driver.
func (p *Port) Info() dataplane.Info {
	info := p.info
	info.BusyPoll = p.polling.state
	info.Note = joinNotes(info.Note, p.polling.why, p.slow.missing)
	if p.watch != nil {
		info.Note = joinNotes(info.Note, p.watch.coalescingNote(), p.watch.deferralWarning())
	}
	if p.counters.RxSlow > 0 {
		info.Steer = p.watch.slowPathCure()
		info.ReceivedBy = p.watch.config.ReceivedBy
		info.CannotSteer = p.watch.isVeth && !p.watch.stripped.Load()
	}
	if p.stall.stuck.Load() {
		info.Note = joinNotes(info.Note, stuckText)
	}
	if p.lastUnknown != 0 {
		info.Stranger = p.link.Sender(p.lastUnknown)
	}
	return info
}

// Counters returns the port's counters. RefreshDriverCounters updates RxDropped and Unsteered.
func (p *Port) Counters() *dataplane.Counters { return &p.counters }

// FD returns the descriptor of the AF_XDP socket. See also SlowFD.
func (p *Port) FD() int { return p.fd }

// RefreshDriverCounters reads the kernel's counters into the port's: RxDropped, and invalid
// descriptors, which it adds to TxErrors. Unsteered becomes what CheckProgram counted last. It also
// checks whether sending has stalled. Only the owning loop may call it. It makes system calls,
// unless CheckProgram has just made them for it: once a second is enough.
func (p *Port) RefreshDriverCounters() error {
	if p.steering == nil {
		return nil // the interface is gone; its last counts stay
	}
	s := p.watch.reading.Swap(nil)
	if s == nil || s.of != p.steering || dataplane.Now()-s.at > maxReadingAgeNs {
		s = new(p.readKernel(p.steering))
	}
	if s.err != nil {
		return fmt.Errorf("afxdp: %s queue %d: read XDP_STATISTICS: %w", p.info.Interface,
			p.info.Queue, s.err)
	}
	if p.outstanding() > 0 {
		p.stall.waits++ // nothing else counts waits if the driver needs no kicks
		p.checkStall()
	}
	p.grantCredit()
	p.countDrops(p.watch.slowDrops.Swap(0))
	// Two readings may overtake each other, and no counter may fall.
	p.counters.RxDropped = max(p.counters.RxDropped, p.base.rxDropped+s.Rx_dropped+s.Rx_ring_full)
	invalid := max(s.Tx_invalid_descs, p.base.invalidTx)
	p.counters.TxErrors += invalid - p.base.invalidTx
	p.base.invalidTx = invalid
	p.counters.Unsteered = p.watch.unsteered.Load()
	return nil
}

// kernelReading is the statistics of a socket at one time.
type kernelReading struct {
	unix.XDPStatistics
	err error
	of  *steering // each socket of the port has its own
	at  int64
}

const maxReadingAgeNs = 100_000_000

// readKernel makes the system calls for RefreshDriverCounters. Any goroutine may call it.
func (p *Port) readKernel(of *steering) kernelReading {
	p.watch.slowDrops.Add(p.slow.takeDrops())
	s, err := getOption[unix.XDPStatistics](p.fd, unix.SOL_XDP, unix.XDP_STATISTICS)
	return kernelReading{s, err, of, dataplane.Now()}
}

// countDrops counts lost packets that the socket's statistics do not include.
func (p *Port) countDrops(n uint64) {
	p.counters.RxDropped += n
	p.base.rxDropped += n
}

// CloseKeepingProgram is Close for a process that is about to open the interface again. The XDP
// program stays attached for that Open, at most for a minute: many drivers reset their link
// whenever a program is attached or detached.
func (p *Port) CloseKeepingProgram() error {
	p.keepsProgram = true
	return p.Close()
}

// Close frees the queue and the memory and drops the port's reference to the XDP program.
func (p *Port) Close() error {
	if p.closed {
		return nil
	}
	p.closed = true
	if p.watch != nil {
		p.watch.end()
	}
	p.slow.close()
	p.credit = credit{}
	err := p.socket.close()
	if p.steering != nil && p.keepsProgram {
		p.steering.keep(p.nic.pins)
	} else if p.steering != nil {
		p.steering.closeDescriptors()
	}
	if p.listener >= 0 {
		err = errors.Join(err, unix.Close(p.listener))
	}
	if err != nil {
		return fmt.Errorf("afxdp: %s queue %d: close: %w", p.info.Interface, p.info.Queue, err)
	}
	return nil
}
