// Package netdev reads properties of a network interface that rtnetlink and ethtool do not have.
// All functions refer to the network namespace of the calling thread.
//
//   - XDP, HeldQueues and Interrupts ask the generic netlink family netdev
//     (Documentation/netlink/specs/netdev.yaml) for the driver's XDP features, for queues with an
//     AF_XDP socket and for queues' interrupts. The family exists since kernel 6.3, reports queues
//     and interrupts since 6.8, and AF_XDP sockets since 6.15.
//   - OpenSysfs gives access to the interface's files in sysfs.
//
// A driver may still refuse a feature that it reports, because of its MTU, queues or settings.
package netdev

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	_ "wirepaxos/internal/linuxonly"
	"wirepaxos/internal/sys"
)

// Numbers from include/uapi/linux/netdev.h.
const (
	familyName = "netdev"

	devGet   = 1
	queueGet = 10
	napiGet  = 11

	devIfindex     = 1
	devXDPFeatures = 3
	devZCMaxSegs   = 4

	queueID      = 1
	queueIfindex = 2
	queueType    = 3
	queueNAPI    = 4
	queueXSK     = 7

	napiID  = 2
	napiIRQ = 3

	queueTypeRx = 0
)

// ErrNone is returned by a kernel without the family.
var ErrNone = errors.New("the kernel has no netdev netlink family (6.3 has)")

// Features are the XDP features of a driver (NETDEV_A_DEV_XDP_FEATURES).
type Features uint64

// The features that matter to a port.
const (
	Basic       Features = 1 << 0
	Redirect    Features = 1 << 1
	XSKZeroCopy Features = 1 << 3
	RxSG        Features = 1 << 5 // multi-buffer packets
)

// featureNames are the names in the specification, by bit.
var featureNames = []string{"basic", "redirect", "ndo-xmit", "xsk-zerocopy", "hw-offload", "rx-sg",
	"ndo-xmit-sg"}

// Native reports whether the XDP program of a port can run in the driver.
func (f Features) Native() bool { return f&(Basic|Redirect) == Basic|Redirect }

// ZeroCopy reports whether the driver can do zero-copy.
func (f Features) ZeroCopy() bool { return f.Native() && f&XSKZeroCopy != 0 }

// Names returns the names of the features in the specification.
func (f Features) Names() []string {
	names := []string{}
	for bit, name := range featureNames {
		if f&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// XDP returns the XDP features of an interface's driver, and how many buffers a zero-copy packet
// may have.
func XDP(index int) (f Features, segments int, err error) {
	a, err := ask(devGet, attribute{devIfindex, index})
	return Features(number(a[devXDPFeatures])), int(number(a[devZCMaxSegs])), err
}

// HeldQueues returns the RX queues in [0, queues) that have an AF_XDP socket of any process. It
// returns none if the interface is down, or if the kernel does not report them (TellsHeld).
func HeldQueues(index, queues int) (held []int, err error) {
	for q := range queues {
		a, err := askQueue(index, q)
		if errors.Is(err, ErrNone) {
			return nil, err
		}
		if _, ok := a[queueXSK]; ok { // a is empty if there is no such queue
			held = append(held, q)
		}
	}
	return held, nil
}

// TellsHeld reports whether this kernel reports AF_XDP sockets to HeldQueues: 6.15 and later ones
// do.
func TellsHeld() bool { return dataplane.OlderThan("6.14", sys.KernelRelease()) }

// Interrupts returns the interrupts of the first queues of an interface, in ascending order, as far
// as the driver reports them.
func Interrupts(index, queues int) (numbers []int) {
	for q := range queues {
		a, err := askQueue(index, q)
		if err != nil {
			break
		}
		napi, ok := a[queueNAPI]
		if !ok {
			continue
		}
		n, err := ask(napiGet, attribute{napiID, int(number(napi))})
		if irq, ok := n[napiIRQ]; ok && err == nil {
			numbers = append(numbers, int(number(irq)))
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// attribute is a number in a request.
type attribute struct {
	kind  uint16
	value int
}

func askQueue(index, queue int) (map[uint16][]byte, error) {
	return ask(queueGet, attribute{queueIfindex, index}, attribute{queueType, queueTypeRx},
		attribute{queueID, queue})
}

// genericHeader is struct genlmsghdr: command, version, and two reserved bytes that must be 0. The
// library's own type leaves those undefined.
type genericHeader [nl.SizeofGenlmsg]byte

func (genericHeader) Len() int            { return nl.SizeofGenlmsg }
func (h genericHeader) Serialize() []byte { return h[:] }

// ask sends one request to the family and returns the attributes of the answer, by kind. It does
// not use dumps: this family does not mark their messages with NLM_F_MULTI, so the library would
// stop reading after the first.
func ask(command uint8, about ...attribute) (map[uint16][]byte, error) {
	family, err := netlink.GenlFamilyGet(familyName)
	if err != nil {
		return nil, ErrNone
	}
	r := nl.NewNetlinkRequest(int(family.ID), 0)
	r.AddData(genericHeader{command, 1})
	for _, a := range about {
		r.AddData(nl.NewRtAttr(int(a.kind), nl.Uint32Attr(uint32(a.value))))
	}
	answers, err := r.Execute(unix.NETLINK_GENERIC, 0)
	if err != nil {
		return nil, fmt.Errorf("netdev netlink, command %d: %w", command, err)
	}
	one := map[uint16][]byte{}
	if len(answers) == 0 || len(answers[0]) < nl.SizeofGenlmsg {
		return one, nil
	}
	attributes, err := nl.ParseRouteAttr(answers[0][nl.SizeofGenlmsg:])
	if err != nil {
		return nil, fmt.Errorf("netdev netlink, command %d: %w", command, err)
	}
	for _, x := range attributes {
		one[x.Attr.Type&nl.NLA_TYPE_MASK] = x.Value
	}
	return one, nil
}

// number decodes an attribute of 4 or 8 bytes, in the machine's byte order.
func number(b []byte) uint64 {
	switch len(b) {
	case 4:
		return uint64(binary.NativeEndian.Uint32(b))
	case 8:
		return binary.NativeEndian.Uint64(b)
	}
	return 0
}
