package netlab

import (
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/features"
	"github.com/vishvananda/netlink"
)

// ability is a set of optional kernel features. Forwarding and dropping always work.
type ability uint64

const (
	canDelay    ability = 1 << iota // copy frames to the ring of delayed frames
	canClassify                     // duplicate frames, steer them to queues, cut paths
)

// abilities probes this kernel's features. The thread must be in the switch's namespace. It is a
// variable so that tests can replace it.
var abilities = func() (can ability) {
	if !errors.Is(features.HaveProgramHelper(ebpf.XDP, asm.FnXdpLoadBytes), ebpf.ErrNotSupported) {
		can |= canDelay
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

// forHosts returns an error if a host has several queues and this kernel cannot steer.
func (can ability) forHosts(hosts []HostSpec) error {
	for _, h := range hosts {
		if h.Queues > 1 {
			return can.classify(fmt.Sprintf("steer frames to the %d queues of host %s",
				h.Queues, h.Name))
		}
	}
	return nil
}

// forMTU returns an error if this kernel cannot copy multicast frames of that length.
func (can ability) forMTU(mtu int) error {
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
