package afxdp

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/wait"
)

// Modes that Config may ask for. Port.Info says which one the port got.
const (
	ModeAuto     = "auto"     // zero-copy if the driver has it without a known bug, else copy
	ModeZeroCopy = "zerocopy" // zero-copy with a native program, or an error
	ModeCopy     = "copy"     // the kernel copies each packet
)

// Link layers.
const (
	LinkEthernet = "ethernet"
	LinkUDP4     = "udp4"
)

// Defaults for zero fields of Config. 4,096 small cells are 8 MiB, the usual limit on locked
// memory. For a NIC with large rings, Open increases Cells, FillRing and RxRing, if all three are
// zero. It always makes CompletionRing as large as the TX ring of a NIC that may have zero-copy.
const (
	DefaultCells          = 4096
	DefaultFillRing       = 2048
	defaultCompletionRing = 1024
	defaultRxRing         = 2048
	defaultTxRing         = 1024

	// SmallCell and LargeCell are the possible sizes of a cell (UMEM chunk), in bytes. A small one
	// is enough for an MTU of 1,500.
	SmallCell = 2048
	LargeCell = 4096

	// maxRing is the largest ring, in descriptors, and maxCells the largest UMEM, in cells.
	maxRing  = 1 << 15
	maxCells = 1 << 18

	minRing  = 32 // what the kernel may send at one kick (TX_BATCH_SIZE)
	minCells = 64

	maxTailBytes = 1 << 30
)

// These compile only if the constants are powers of two: then each array has length 0.
var (
	_ = [0]struct{}([DefaultCells & (DefaultCells - 1)]struct{}{})
	_ = [0]struct{}([DefaultFillRing & (DefaultFillRing - 1)]struct{}{})
	_ = [0]struct{}([defaultCompletionRing & (defaultCompletionRing - 1)]struct{}{})
	_ = [0]struct{}([defaultRxRing & (defaultRxRing - 1)]struct{}{})
	_ = [0]struct{}([defaultTxRing & (defaultTxRing - 1)]struct{}{})
)

// defaultBusyRetry is how long Open retries to bind a busy queue. The kernel frees a queue some
// 20 ms after its last socket was closed, and after seconds on a machine under load.
const defaultBusyRetry = 10 * time.Second

const (
	busyPause = 5 * time.Millisecond   // between two tries
	busyGrace = 500 * time.Millisecond // a shorter wait for a queue is not logged
)

// defaultLinkWait is how long Open waits for a link that the driver resets while the port opens.
// Drivers of 10 Gbit/s and more need one to four seconds.
const defaultLinkWait = 10 * time.Second

// PeerAddr is the address of a peer. Its index in Config.Peers is its dataplane.Peer.
//
// On an ethernet link MAC is required and identifies the sender of a received frame. If two peers
// share a MAC, the first one counts as the sender. On a udp4 link IP is required, and IP and
// UDPPort identify the sender; with a nil MAC the kernel resolves the next hop, and the port
// follows its changes. Until the first answer, frames to that peer count as TxErrors.
type PeerAddr struct {
	MAC     net.HardwareAddr
	IP      netip.Addr
	UDPPort uint16 // 0: the port's own
}

// BusyPoll makes the kernel run the driver's receive side inside our system calls
// (Documentation/networking/napi.rst, "IRQ mitigation"). An RxBurst that finds nothing then makes a
// system call. It needs napi_defer_hard_irqs and gro_flush_timeout on the queue, which
// `wirepaxos nic tune --busy-poll` sets. If Prefer can have no effect, the port works without it,
// and Info says why. The zero value is off.
type BusyPoll struct {
	Prefer bool // SO_PREFER_BUSY_POLL
	Micros int  // SO_BUSY_POLL, microseconds; 0 with Prefer: 20
	Budget int  // SO_BUSY_POLL_BUDGET, packets a poll; 0 with Prefer: 64
}

// Config says what to open.
type Config struct {
	Interface string
	Queue     int
	Mode      string // ModeAuto if empty
	Link      string // LinkEthernet if empty

	EtherType uint16           // ethernet: header.TypeOwn if 0
	VLAN      uint16           // 802.1Q tag on every packet, 1 to 4094; 0: none
	UDPPort   uint16           // udp4: our port
	LocalMAC  net.HardwareAddr // the interface's if nil
	LocalIP   netip.Addr       // udp4: the interface's first IPv4 address if zero

	Peers []PeerAddr

	// Cores are the cores that the port's loop is pinned to. The UMEM is allocated on the first
	// core's NUMA node, or on the NIC's node if Cores is empty.
	Cores []int

	// Listen are multicast addresses that the NIC shall receive besides its own. A peer with such
	// an address can only be sent to.
	Listen []net.HardwareAddr

	// Pins is the bpffs mount that holds the pinned XDP program; PinDir if empty. If Pin has pinned
	// it for this process's user, Open needs only CAP_NET_RAW.
	Pins string

	// Tell is an optional log callback. It is called when the interface goes down, disappears or
	// comes back, when its MTU becomes too small, when busy polling fails, when a next hop does not
	// answer, and when Open waits for a queue that is taken. It is not called on the loop's
	// goroutine, may be called concurrently, and may block.
	Tell func(line string) `json:"-"`

	// Retune is an optional callback that adapts the NIC to whether the port busy-polls, as
	// nic.Retune does. It is called once the queue is bound, and after each change of the link or
	// of the polling. It runs in the interface's network namespace, not on the loop, and may block.
	// name is the interface's primary name.
	Retune func(name string, polls bool) `json:"-"`

	// BeforeAttach is an optional callback that turns LRO and hardware GRO off, as nic.PrepareXDP
	// does. It is called before the port attaches an XDP program for which they must be off.
	// Without it, the kernel may turn them off for good. name is the interface's primary name.
	BeforeAttach func(name string) `json:"-"`

	// Holder is an optional callback that names the process with a socket on the port's queue, as
	// nic.Holder.Who does, or returns "". index is that of the interface, which has so many queues.
	Holder func(index, queues int) string `json:"-"`

	// Steer is the command that the log and Info advise against the slow path. If it is empty, they
	// advise to steer all packets of the port's link to its queue. ReceivedBy names the process on
	// another queue that receives them instead, and forwards them.
	Steer, ReceivedBy string

	// Sleeps says that the port's loop sleeps when it is idle. Such a port does not busy-poll.
	Sleeps bool

	// MTU is the largest payload that the port must carry. If that does not fit CellSize, Open uses
	// large cells or, if the kernel supports them, multi-buffer packets.
	MTU int

	// TailBytes is the size of the scatter-gather memory that Gather returns, at most 1 GiB. It
	// extends the UMEM but uses no reserved hugepages. Scatter-gather requires multi-buffer packets
	// (see MTU), unlimited locked memory and, in zero-copy mode, a driver that accepts five buffers
	// per packet. Otherwise TailBytes is ignored.
	TailBytes int

	memory  []byte   // an existing UMEM; nil: Open makes one
	prefill []uint32 // cells for the fill ring of a new socket (prefill.go)
	long    bool     // multi-buffer packets are enabled

	unstableNAPI bool // the port has replaced its socket maxRebinds times in a row

	offsets unix.XDPMmapOffsets // this kernel's layout of the rings

	Cells          int    // number of UMEM cells; power of two
	CellSize       int    // SmallCell (if 0; some NICs get large ones: CellFor) or LargeCell
	Hugepages      string // HugepagesAuto if empty
	FillRing       int    // ring sizes in descriptors; powers of two
	CompletionRing int
	RxRing         int // limit on its backlog; at most half of FillRing and a quarter of Cells
	TxRing         int

	BusyPoll  BusyPoll
	BusyRetry time.Duration // 10 s if 0; negative: try once
	LinkWait  time.Duration // 10 s if 0; negative: do not wait

	// Cancel ends the retries and waits of Open once it is closed. It may be nil.
	Cancel <-chan struct{} `json:"-"`
}

// mayRetry reports whether a resource that has been busy since start is tried once more.
func (c *Config) mayRetry(start time.Time) bool {
	return time.Since(start)+busyPause <= c.BusyRetry && !wait.Poll(c.Cancel)
}

// withDefaults fills in defaults for zero fields and runs the checks that do not depend on the
// machine.
func (c Config) withDefaults() (Config, error) {
	set := func(field *int, value int) {
		if *field == 0 {
			*field = value
		}
	}
	set(&c.Cells, DefaultCells)
	set(&c.CellSize, SmallCell)
	set(&c.FillRing, DefaultFillRing)
	set(&c.CompletionRing, defaultCompletionRing)
	set(&c.RxRing, defaultRxRing)
	set(&c.TxRing, defaultTxRing)
	if c.BusyPoll.Prefer {
		set(&c.BusyPoll.Micros, 20)
		set(&c.BusyPoll.Budget, 64)
	}
	c.Mode = cmp.Or(c.Mode, ModeAuto)
	c.Hugepages = cmp.Or(c.Hugepages, HugepagesAuto)
	c.Link = cmp.Or(c.Link, LinkEthernet)
	c.EtherType = cmp.Or(c.EtherType, header.TypeOwn)
	c.BusyRetry = cmp.Or(c.BusyRetry, defaultBusyRetry)
	c.LinkWait = cmp.Or(c.LinkWait, defaultLinkWait)
	return c, c.check()
}

func (c *Config) check() error {
	oneOf := func(value string, choices ...string) bool { return slices.Contains(choices, value) }
	switch {
	case c.Interface == "":
		return errors.New("no interface is named")
	case c.Queue < 0:
		return fmt.Errorf("queue %d is negative", c.Queue)
	case !oneOf(c.Mode, ModeAuto, ModeZeroCopy, ModeCopy):
		return fmt.Errorf("mode %q: want %s, %s or %s", c.Mode, ModeAuto, ModeZeroCopy, ModeCopy)
	case !oneOf(c.Link, LinkEthernet, LinkUDP4):
		return fmt.Errorf("link %q: want %s or %s", c.Link, LinkEthernet, LinkUDP4)
	case !oneOf(c.Hugepages, HugepagesAuto, HugepagesOn, HugepagesOff):
		return fmt.Errorf("hugepages %q: want %s, %s or %s", c.Hugepages, HugepagesAuto,
			HugepagesOn, HugepagesOff)
	case c.CellSize != SmallCell && c.CellSize != LargeCell:
		return fmt.Errorf("cells of %d bytes: want %d or %d", c.CellSize, SmallCell, LargeCell)
	case c.TailBytes < 0 || c.TailBytes > maxTailBytes:
		return fmt.Errorf("%d bytes for tails: want 0 to %d", c.TailBytes, maxTailBytes)
	case len(c.Peers) > int(dataplane.NoPeer):
		return fmt.Errorf("%d peers: at most %d", len(c.Peers), dataplane.NoPeer)
	case c.BusyPoll.Micros < 0 || c.BusyPoll.Budget < 0 || c.BusyPoll.Budget > 0xFFFF:
		return fmt.Errorf("busy-poll of %d µs, budget %d: want 0 or more, and a budget of at most %d",
			c.BusyPoll.Micros, c.BusyPoll.Budget, 0xFFFF)
	}
	for _, s := range []struct {
		name             string
		value, low, high int
	}{
		{"cells", c.Cells, minCells, maxCells},
		{"fill ring", c.FillRing, minRing, maxRing},
		{"completion ring", c.CompletionRing, minRing, maxRing},
		{"RX ring", c.RxRing, minRing, maxRing},
		{"TX ring", c.TxRing, minRing, maxRing},
	} {
		if s.value < s.low || s.value > s.high || s.value&(s.value-1) != 0 {
			return fmt.Errorf("%s of %d: want a power of two from %d to %d", s.name, s.value,
				s.low, s.high)
		}
	}
	return nil
}
