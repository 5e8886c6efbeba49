package afxdp

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/netlist"
	"wirepaxos/internal/sys"
)

// standardMTU works with native XDP on every driver. Some allow more, such as 3,506 on veth.
const standardMTU = 1500

// attachSteering creates maps and program and attaches the program.
func attachSteering(n *nic) (_ *steering, err error) {
	s, limit := &steering{}, sys.RaiseBPFLimit()
	defer func() {
		if err != nil {
			s.closeDescriptors()
		}
		if limit != "" && errors.Is(err, unix.EPERM) {
			err = fault(ErrLockedMemory, unix.EPERM, "%s", limit)
		}
	}()
	for _, spec := range mapSpecs(n.maxQueues) {
		m, err := ebpf.NewMap(spec)
		if err != nil {
			return nil, fmt.Errorf("create map %s: %w", spec.Name, err)
		}
		*s.mapNamed(spec.Name) = m
	}
	prog, err := ebpf.NewProgram(s.programSpec(n.long))
	if err != nil {
		return nil, fmt.Errorf("load XDP program: %w", err)
	}
	defer prog.Close()
	if err = s.attach(n, prog); err != nil {
		return nil, err
	}
	return s, nil
}

// attachXDP is link.AttachXDP. Tests replace it to simulate a NIC that splits headers.
var attachXDP = link.AttachXDP

// attachEither attaches the program, or else a multi-buffer program if that may help. A driver may
// need one for its MTU. With tcp-data-split the kernel refuses all others with EBUSY, also in
// generic mode (dev_xdp_install in net/core/dev.c). Either program serves all processes on the
// interface: the kernel refuses an MTU that is too large for an attached single-buffer program.
func (s *steering) attachEither(n *nic, options link.XDPOptions) (link.Link, error) {
	l, refused := attachXDP(options)
	maySplit := errors.Is(refused, unix.EBUSY)
	mayNotFit := options.Flags == link.XDPDriverMode && n.mtu > standardMTU && !isTaken(refused)
	if refused == nil || n.long || !(maySplit || mayNotFit) {
		return l, refused
	}
	prog, err := ebpf.NewProgram(s.programSpec(true))
	if err != nil {
		return nil, refused // a kernel before 5.18
	}
	defer prog.Close()
	options.Program = prog
	l, err = attachXDP(options)
	if err != nil && !maySplit {
		return nil, refused
	}
	return l, err
}

// attach attaches the program in native mode if that works with AF_XDP, else in generic mode.
func (s *steering) attach(n *nic, prog *ebpf.Program) (err error) {
	options := link.XDPOptions{Program: prog, Interface: n.index, Flags: link.XDPDriverMode}
	s.whyGeneric = quirk.WhyGeneric(n.driver, n.features)
	if s.whyGeneric == "" {
		if !quirk.PausesOffloads(n.driver) {
			n.prepare()
		}
		s.link, err = s.attachEither(n, options)
		if err == nil {
			s.native = true
			return nil
		}
		if !isTaken(err) {
			s.whyGeneric = n.whyNotNative(prog, err)
		}
	}
	if !isTaken(err) {
		warning, refused := n.checkFixedOffloads()
		if refused != nil {
			return refused
		}
		s.whyGeneric = joinNotes(s.whyGeneric, warning)
		n.prepare()
		options.Flags = link.XDPGenericMode
		s.link, err = s.attachEither(n, options)
	}
	if errors.Is(err, unix.EEXIST) {
		if upper := n.upperWithProgram(); upper != "" {
			return fault(ErrForeign, nil, "%s, which stands on %s, has one, and the kernel allows only "+
				"one of them to: use %[1]s, or end what uses it", upper, n.name)
		}
	}
	if isTaken(err) {
		return n.whyTaken(prog, options.Flags, err)
	}
	if err != nil {
		return fmt.Errorf("attach XDP program: %s; generic: %w", s.whyGeneric, err)
	}
	return nil
}

// isTaken reports whether err says that the interface has a program already.
func isTaken(err error) bool { return errors.Is(err, unix.EBUSY) || errors.Is(err, unix.EEXIST) }

// whyTaken returns errRaced, unless the interface has been busy for long and has no program. Then
// the kernel refuses every program, as while io_uring receives on a queue without a copy.
func (n *nic) whyTaken(prog *ebpf.Program, mode link.XDPAttachFlags, refused error) error {
	if !n.lastTry || !errors.Is(refused, unix.EBUSY) {
		return errRaced
	}
	if id, _, err := n.attachedProgram(); err != nil || id != 0 {
		return errRaced
	}
	return fault(ErrProgram, n.askWhy(prog, mode, unix.EBUSY), "%s has no program, and takes none: "+
		"end programs that receive on it with io_uring or devmem, and run `ethtool -G %[1]s "+
		"tcp-data-split auto`; or use another interface", n.name)
}

// upperWithProgram returns the name of an upper device, such as a VLAN or a bond, that has an XDP
// program, or "".
func (n *nic) upperWithProgram() string {
	own, err := netlink.LinkByIndex(n.index)
	if err != nil {
		return ""
	}
	links, _ := netlist.Links()
	for _, l := range links {
		a := l.Attrs()
		stands := a.Index == own.Attrs().MasterIndex ||
			a.ParentIndex == n.index && l.Type() != "veth" // a veth's parent is its peer
		if stands && a.Xdp != nil && a.Xdp.Attached {
			return a.Name
		}
	}
	return ""
}

// whyNotNative returns why the driver refused a native program with an error, and what to do.
func (n *nic) whyNotNative(prog *ebpf.Program, refused error) string {
	cause := n.askWhy(prog, link.XDPDriverMode, sys.KernelError(refused))
	why := fmt.Sprintf("the driver refuses native XDP (%v)", cause)
	if _, wordless := cause.(unix.Errno); wordless {
		why += "; `dmesg` may say more"
	}
	if short := n.channels.ForNativeXDP(n.driver, n.features.Native()); short != nil {
		why += fmt.Sprintf("; it %s: run `%s`", short.Why, short.Command(n.name))
	}
	if n.mtu > standardMTU {
		why += fmt.Sprintf("; its MTU is %d, and most drivers need packets that fit a page: "+
			"try `ip link set dev %s mtu %d`", n.mtu, n.name, standardMTU)
	}
	return why
}

// askWhy retries an attach over netlink to get the kernel's error message (extack), which bpf_link
// creation does not return.
func (n *nic) askWhy(prog *ebpf.Program, mode link.XDPAttachFlags, refused error) error {
	err := setProgram(n.index, prog.FD(), uint32(mode)|unix.XDP_FLAGS_UPDATE_IF_NOEXIST, none)
	if err == nil { // it worked this time, so the next process may get that mode
		_ = setProgram(n.index, none, uint32(mode)|unix.XDP_FLAGS_REPLACE, prog.FD())
	}
	if !errors.Is(err, refused) {
		return refused
	}
	return err
}

const none = -1 // in place of a program's descriptor

// setProgram attaches a program to an interface by netlink, or detaches it if fd is none. With
// XDP_FLAGS_REPLACE the kernel does so only if the interface has the expected program. An error
// includes the extack message, if any.
func setProgram(index, fd int, flags uint32, expected int) error {
	socket, err := nl.Subscribe(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer socket.Close()
	if err := socket.SetExtAck(true); err != nil {
		return err
	}
	word := func(v uint32) []byte { return binary.NativeEndian.AppendUint32(nil, v) }
	request := nl.NewNetlinkRequest(unix.RTM_SETLINK, unix.NLM_F_ACK)
	request.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: {Socket: socket}}
	link := nl.NewIfInfomsg(unix.AF_UNSPEC)
	link.Index = int32(index)
	request.AddData(link)
	xdp := nl.NewRtAttr(unix.IFLA_XDP|unix.NLA_F_NESTED, nil)
	xdp.AddRtAttr(unix.IFLA_XDP_FD, word(uint32(int32(fd))))
	xdp.AddRtAttr(unix.IFLA_XDP_FLAGS, word(flags))
	xdp.AddRtAttr(unix.IFLA_XDP_EXPECTED_FD, word(uint32(int32(expected))))
	request.AddData(xdp)
	_, err = request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}
