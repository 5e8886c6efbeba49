package netlab

import (
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/features"
	"github.com/vishvananda/netlink"

	"wirepaxos/internal/sys"
)

// ability is a set of optional kernel features. Forwarding and dropping always work.
type ability uint64

const (
	canDelay    ability = 1 << iota // copy frames to the ring of delayed frames
	canClassify                     // duplicate frames, steer them to queues, cut paths

	// onlyClassify sends all frames through the classifier. XDP's redirect reaches a veth without a
	// program only from Linux 5.13 on, and has BPF_F_BROADCAST from 5.14 on.
	onlyClassify
)

// abilities probes this kernel's features. The thread must be in the switch's namespace. It is a
// variable so that tests can replace it.
var abilities = func() (can ability) {
	if !errors.Is(features.HaveProgramHelper(ebpf.XDP, asm.FnXdpLoadBytes), ebpf.ErrNotSupported) {
		can |= canDelay
	}
	if sys.OlderThan(sys.KernelRelease(), "5.14") {
		can |= onlyClassify
	}
	lo, err := netlink.LinkByName("lo") // no frame comes there
	if err == nil && attachClassifiers(lo, steerer(nil), HostSpec{}) == nil {
		can |= canClassify
	}
	return can
}

// forFaults returns an error that names the first fault this kernel cannot do.
func (can ability) forFaults(f Faults) error {
	if f.DelayPPM > 0 && can&canDelay == 0 {
		return errors.New(
			"this kernel cannot delay frames: that needs bpf_xdp_load_bytes, of Linux 5.18")
	}
	if f.DuplicatePPM > 0 {
		return can.classify("duplicate frames")
	}
	return nil
}

// forHosts returns an error if this kernel cannot forward, steer or mirror frames for the hosts.
func (can ability) forHosts(hosts []HostSpec) error {
	for _, h := range hosts {
		if h.Hears && can&onlyClassify != 0 {
			return fmt.Errorf("this kernel cannot mirror frames to host %s: that needs "+
				"BPF_F_BROADCAST, of Linux 5.14", h.Name)
		}
		if h.Queues > 1 && can&canClassify == 0 {
			return can.classify(fmt.Sprintf("steer frames to the %d queues of host %s",
				h.Queues, h.Name))
		}
	}
	if can&onlyClassify != 0 {
		return can.classify("forward frames")
	}
	return nil
}

// forMTU returns an error if this kernel cannot forward or copy frames of that length.
func (can ability) forMTU(mtu int) error {
	if mtu > pageMTU && can&canDelay == 0 { // both came with multi-buffer XDP
		return fmt.Errorf("this kernel cannot forward frames of %d bytes: that needs "+
			"multi-buffer XDP, of Linux 5.18", mtu)
	}
	if mtu > pageMTU {
		return can.classify(fmt.Sprintf("copy multicast frames of %d bytes", mtu))
	}
	return nil
}

// classify returns an error if this kernel has no classifier for the task.
func (can ability) classify(task string) error {
	if can&canClassify != 0 {
		return nil
	}
	return fmt.Errorf(
		"this kernel cannot %s: that needs CONFIG_NET_SCH_INGRESS and CONFIG_NET_CLS_BPF", task)
}
