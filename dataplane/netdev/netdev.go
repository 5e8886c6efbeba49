// Package netdev reads properties of a network interface that rtnetlink and ethtool do not have.
// All functions refer to the network namespace of the calling thread. The package serves only this
// module's packages and programs.
//
//   - XDP, HeldQueues and Interrupts ask the generic netlink family netdev
//     (Documentation/netlink/specs/netdev.yaml) for the driver's XDP features, for queues with an
//     AF_XDP socket and for queues' interrupts. The family exists since kernel 6.3, reports queues
//     and interrupts since 6.8, and AF_XDP sockets since 6.15.
//   - NAPISetting and SetNAPISetting read and change the interrupt deferral of one queue, through
//     the same family.
//   - Polling decides whether a loop can busy-poll a queue, and ReadDeferral says whether the
//     queue's interrupts wait for one.
//   - OpenSysfs gives access to the interface's files in sysfs.
//
// A driver may still refuse a feature that it reports, because of its MTU, queues or settings.
package netdev

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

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
	napiSet  = 14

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
	queueTypeTx = 1
)

var (
	commandNames = map[uint8]string{devGet: "dev-get", queueGet: "queue-get", napiGet: "napi-get",
		napiSet: "napi-set"}

	// napiSettings are attributes of a NAPI instance, by the interface's file in sysfs.
	napiSettings = map[string]uint16{"napi_defer_hard_irqs": 5, "gro_flush_timeout": 6}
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
// may have. If the kernel reports none, XDP still knows those of ixgbevf, of mlx4_en before Linux
// 5.16, and of Amazon's own ena.
func XDP(index int) (f Features, segments int, err error) {
	a, err := ask(devGet, attribute{devIfindex, index})
	if errors.Is(err, ErrNone) {
		driver := readDriverFacts(index)
		if assumed, ok := driver.features(); ok {
			return assumed, 1, nil
		}
	}
	return Features(number(a[devXDPFeatures])), int(number(a[devZCMaxSegs])), err
}

// HeldQueues returns the RX queues in [0, queues) that have an AF_XDP socket of any process. It
// returns none if the interface is down, or if the kernel does not report them (TellsHeld).
func HeldQueues(index, queues int) (held []int, err error) {
	for q := range queues {
		a, err := askQueue(index, queueTypeRx, q)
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
		n, _ := askNAPI(index, q) // empty after an error
		if irq, ok := n[napiIRQ]; ok {
			numbers = append(numbers, int(number(irq)))
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// NAPISetting returns "napi_defer_hard_irqs" or "gro_flush_timeout" of the NAPI instance that
// serves an RX queue. The error names the step that the kernel or the driver does not support. The
// interface's file of that name in sysfs applies then.
func NAPISetting(index, queue int, name string) (int, error) {
	n, err := askNAPI(index, queue)
	if err != nil {
		return 0, err
	}
	return settingIn(n, name)
}

// settingIn returns a setting from the answer to napi-get.
func settingIn(napi map[uint16][]byte, name string) (int, error) {
	value, ok := napi[napiSettings[name]]
	if !ok {
		return 0, fmt.Errorf("napi-get: the kernel has no %s for one queue (6.13 has)", name)
	}
	return int(number(value)), nil
}

// SetNAPISetting changes a NAPISetting. It needs CAP_NET_ADMIN. A write to the interface's file in
// sysfs overwrites the setting of every queue.
func SetNAPISetting(index, queue int, name string, value int) error {
	kind, ok := napiSettings[name]
	if !ok {
		return fmt.Errorf("napi-set: %q is not a setting of a queue", name)
	}
	id, err := napiOf(index, queue)
	if err == nil {
		_, err = ask(napiSet, attribute{napiID, id}, attribute{kind, value})
	}
	return err
}

func askNAPI(index, queue int) (map[uint16][]byte, error) {
	id, err := napiOf(index, queue)
	if err != nil {
		return nil, err
	}
	return ask(napiGet, attribute{napiID, id})
}

// napiOf returns the id of an RX queue's NAPI instance. Tests replace it: veth names none.
var napiOf = func(index, queue int) (int, error) {
	a, err := askQueue(index, queueTypeRx, queue)
	id := int(number(a[queueNAPI]))
	if err == nil && id == 0 {
		err = errors.New("this driver offers no settings for a single queue (netlink queue-get)")
	}
	return id, err
}

// attribute is a number in a request.
type attribute struct {
	kind  uint16
	value int
}

func askQueue(index, direction, queue int) (map[uint16][]byte, error) {
	return ask(queueGet, attribute{queueIfindex, index}, attribute{queueType, direction},
		attribute{queueID, queue})
}

// genericHeader is struct genlmsghdr: command, version, and two reserved bytes that must be 0. The
// library's own type lacks those, and sends the two bytes of memory that follow it.
type genericHeader [nl.SizeofGenlmsg]byte

func (genericHeader) Len() int            { return nl.SizeofGenlmsg }
func (h genericHeader) Serialize() []byte { return h[:] }

// ask sends one request to the family and returns the attributes of the answer, by kind. It does
// not use dumps: this family does not mark their messages with NLM_F_MULTI, so the library would
// stop reading after the first.
func ask(command uint8, about ...attribute) (map[uint16][]byte, error) {
	family, err := familyID()
	if err != nil {
		return nil, ErrNone
	}
	r := nl.NewNetlinkRequest(family, unix.NLM_F_ACK) // napi-set has no other answer
	r.AddData(genericHeader{command, 1})
	for _, a := range about {
		value := nl.Uint32Attr(uint32(a.value))
		if uint64(a.value) > math.MaxUint32 {
			value = nl.Uint64Attr(uint64(a.value))
		}
		r.AddData(nl.NewRtAttr(int(a.kind), value))
	}
	answer, err := execute(r)
	if err != nil {
		return nil, fmt.Errorf("netdev netlink, %s: %w", commandNames[command], err)
	}
	return answer, nil
}

// familyID returns the number of the family. It is netlink.GenlFamilyGet with a genericHeader.
func familyID() (int, error) {
	r := nl.NewNetlinkRequest(nl.GENL_ID_CTRL, 0)
	r.AddData(genericHeader{nl.GENL_CTRL_CMD_GETFAMILY, nl.GENL_CTRL_VERSION})
	r.AddData(nl.NewRtAttr(nl.GENL_CTRL_ATTR_FAMILY_NAME, nl.ZeroTerminated(familyName)))
	answer, err := execute(r)
	id := answer[nl.GENL_CTRL_ATTR_FAMILY_ID]
	if len(id) != 2 {
		return 0, cmp.Or(err, ErrNone)
	}
	return int(binary.NativeEndian.Uint16(id)), nil
}

// execute sends a request and returns the attributes of its first answer, by kind.
func execute(r *nl.NetlinkRequest) (map[uint16][]byte, error) {
	answers, err := r.Execute(unix.NETLINK_GENERIC, 0)
	if err != nil {
		return nil, err
	}
	one := map[uint16][]byte{}
	if len(answers) == 0 || len(answers[0]) < nl.SizeofGenlmsg {
		return one, nil
	}
	attributes, err := nl.ParseRouteAttr(answers[0][nl.SizeofGenlmsg:])
	if err != nil {
		return nil, err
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
