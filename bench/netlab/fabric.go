package netlab

import (
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// endName returns the name of a host's switch port: the end of its veth pair in the switch's
// namespace.
func endName(slot int) string { return fmt.Sprintf("s%d", slot) }

// buildSwitch fills the tables and attaches the programs to the switch ports, which must exist and
// be down. The thread must be in the switch's namespace. The programs outlive this process.
func buildSwitch(spec *Spec, hosts []Host) (*tables, error) {
	t, err := newTables()
	if err != nil {
		return nil, err
	}
	t.mtu = spec.MTU
	if err := t.connect(spec, hosts); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (t *tables) connect(spec *Spec, hosts []Host) error {
	cell, can := new(settings), abilities()
	if err := errors.Join(can.forFaults(spec.Faults), can.forHosts(spec.Hosts),
		can.forMTU(spec.MTU)); err != nil {
		return err
	}
	cell.setWord(settingAbilities, uint64(can))
	cell.setFaults(spec.Faults)
	indices := make([]uint32, len(hosts))
	for slot, host := range hosts {
		link, err := netlink.LinkByName(endName(slot))
		if err != nil {
			return fmt.Errorf("switch end %s: %w", endName(slot), err)
		}
		indices[slot] = uint32(link.Attrs().Index)
		cell.setEnd(slot, indices[slot])
		if err := t.ends.Put(uint32(slot), indices[slot]); err != nil {
			return fmt.Errorf("switch end %s: enter it in the table of ends: %w",
				endName(slot), err)
		}
		target := uint32(slot)
		if host.Queues > 1 || can&onlyClassify != 0 {
			target |= targetSteered
		}
		if err := t.addresses.Put(addressKey(host.MAC), target); err != nil {
			return fmt.Errorf("switch end %s: enter the address of host %s: %w", endName(slot),
				host.Name, err)
		}
	}
	cell.setClassified(hosts, spec.MTU)
	if err := t.writeSettings(cell); err != nil {
		return err
	}
	if listener := spec.listener(); listener >= 0 {
		if err := t.listen(listener, indices); err != nil {
			return err
		}
	}
	for slot := range hosts {
		if err := t.attach(slot, indices, spec.Hosts[slot], can); err != nil {
			return fmt.Errorf("switch end %s: %w", endName(slot), err)
		}
	}
	return nil
}

// setClassified sends multicast through the classifier if a path is cut, a host has several queues,
// or frames are longer than a page: the devmap's broadcast supports none of these.
func (s *settings) setClassified(hosts []Host, mtu int) {
	classified := uint64(targetSteered)
	if mtu > pageMTU || s.abilities()&onlyClassify != 0 {
		classified |= targetEveryone
	}
	for slot, host := range hosts {
		if host.Queues > 1 || s.cuts(slot) != 0 {
			classified |= targetEveryone
		}
	}
	s.setWord(settingClassified, classified)
}

// attach loads and attaches the programs of one switch port.
func (t *tables) attach(slot int, indices []uint32, host HostSpec, can ability) error {
	link, err := netlink.LinkByName(endName(slot))
	if err != nil {
		return fmt.Errorf("find it: %w", err)
	}
	forwarder := t.forwarder(slot, can)
	if link.Attrs().MTU > pageMTU {
		forwarder.Flags = unix.BPF_F_XDP_HAS_FRAGS
	}
	forward, err := ebpf.NewProgram(forwarder)
	if err != nil {
		return fmt.Errorf("load the forwarder: %w", err)
	}
	defer func() { _ = forward.Close() }() // the link holds it
	// openTables finds all maps through the XDP program, so also bind the maps it does not use.
	if err := errors.Join(forward.BindMap(t.released), forward.BindMap(t.delays)); err != nil {
		return fmt.Errorf("bind the tables of delayed frames: %w", err)
	}
	if can&canClassify != 0 {
		if err := attachClassifiers(link, t.copier(slot, indices), host); err != nil {
			return err
		}
	}
	if err := netlink.LinkSetXdpFdWithFlags(link, forward.FD(),
		unix.XDP_FLAGS_DRV_MODE); err != nil {
		return fmt.Errorf("attach the forwarder in native mode: %w", err)
	}
	return nil
}

func attachClassifiers(link netlink.Link, copier *ebpf.ProgramSpec, host HostSpec) error {
	if err := addClsact(link); err != nil {
		return err
	}
	if err := attachClassifier(link, copier, netlink.HANDLE_MIN_INGRESS); err != nil {
		return err
	}
	if host.Queues > 1 {
		return attachClassifier(link, steerer(host.Steer), netlink.HANDLE_MIN_EGRESS)
	}
	return nil
}

// addClsact lets an interface take classifiers.
func addClsact(link netlink.Link) error {
	attrs := netlink.QdiscAttrs{
		LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0),
		Parent: netlink.HANDLE_CLSACT,
	}
	if err := netlink.QdiscAdd(&netlink.GenericQdisc{QdiscAttrs: attrs,
		QdiscType: "clsact"}); err != nil {
		return fmt.Errorf("add clsact: %w", err)
	}
	return nil
}

func attachClassifier(link netlink.Link, spec *ebpf.ProgramSpec, parent uint32) error {
	prog, err := ebpf.NewProgram(spec)
	if err != nil {
		return fmt.Errorf("load classifier %s: %w", spec.Name, err)
	}
	defer func() { _ = prog.Close() }() // the link holds it
	filter := &netlink.BpfFilter{
		FilterAttrs: netlink.FilterAttrs{
			LinkIndex: link.Attrs().Index, Parent: parent, Handle: 1, Priority: 1,
			Protocol: unix.ETH_P_ALL,
		},
		Fd: prog.FD(), Name: spec.Name, DirectAction: true,
	}
	if err := netlink.FilterAdd(filter); err != nil {
		return fmt.Errorf("attach classifier %s: %w", spec.Name, err)
	}
	return nil
}

// openSwitch finds the tables of a running lab's switch through its first port.
func openSwitch(lab string) (t *tables, err error) {
	err = inNamespace(namespaceOf(lab, switchName), func() error {
		link, err := netlink.LinkByName(endName(0))
		if err != nil {
			return fmt.Errorf("switch end %s: %w", endName(0), err)
		}
		xdp := link.Attrs().Xdp
		if xdp == nil || !xdp.Attached {
			return fmt.Errorf(
				"the switch has lost its program: remove the lab with `wirepaxos lab down --name %s`", lab)
		}
		t, err = openTables(ebpf.ProgramID(xdp.ProgId))
		return err
	})
	return t, err
}
