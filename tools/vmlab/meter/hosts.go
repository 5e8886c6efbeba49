package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"wirepaxos/internal/ethtool"
)

// replicas is the number of hosts with a replica. The one after them has the client.
const replicas = 3

// host is a network namespace with one NIC, and the process that runs there.
type host struct {
	nic     string // also the name of the namespace
	ip      net.IP
	ns      netns.NsHandle
	links   *netlink.Handle
	mac     net.HardwareAddr
	process *exec.Cmd
}

type hosts []*host

// openHosts returns the hosts once their NICs have a carrier. They outlast the meter, so only the
// first point of a guest creates them.
func openHosts(coalesceUs uint32) (all hosts, err error) {
	for i := range byte(replicas + 1) {
		h := &host{nic: fmt.Sprint("igb-", i+1), ip: net.IPv4(192, 0, 2, i+1)}
		h.ns, err = netns.GetFromName(h.nic)
		if err != nil {
			err = h.create()
		}
		if err == nil {
			err = h.inside(func() error { return h.coalesce(coalesceUs) })
		}
		if err == nil {
			h.links, err = netlink.NewHandleAt(h.ns, unix.NETLINK_ROUTE)
		}
		if err != nil {
			return nil, fmt.Errorf("the host of %s: %w", h.nic, err)
		}
		all = append(all, h)
	}
	return all, all.awaitCarriers()
}

// create moves the NIC into a new namespace, and sets it up.
func (h *host) create() error {
	link, err := netlink.LinkByName(h.nic)
	if err != nil {
		return err
	}
	err = restoring(func() (err error) {
		h.ns, err = netns.NewNamed(h.nic)
		return err
	})
	if err != nil {
		return err
	}
	if err := netlink.LinkSetNsFd(link, int(h.ns)); err != nil {
		return err
	}
	return h.inside(func() error {
		link, err := netlink.LinkByName(h.nic)
		if err != nil {
			return err
		}
		address := &netlink.Addr{IPNet: &net.IPNet{IP: h.ip, Mask: net.CIDRMask(24, 32)}}
		// QEMU's igb drops the batches of UDP segmentation offload, so the kernel has to cut them.
		offload := ethtool.SetFeatures(h.nic, map[string]bool{"tx-udp-segmentation": false})
		return errors.Join(offload, netlink.AddrAdd(link, address), netlink.LinkSetUp(link))
	})
}

// coalesce sets the delay of the NIC's interrupts, in place of igb's adaptive one.
func (h *host) coalesce(us uint32) error {
	c, err := ethtool.GetCoalesce(h.nic)
	if err == nil {
		c.RxCoalesceUsecs, c.TxCoalesceUsecs = us, us // with one queue they have two interrupts
		_, err = ethtool.SetCoalesce(h.nic, c)
	}
	return err
}

// restoring runs a function that changes the namespace of its thread, and changes it back.
func restoring(run func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	if err != nil {
		return err
	}
	return errors.Join(run(), netns.Set(home), home.Close())
}

// inside runs a function in the host's namespace. Its sockets and processes stay there.
func (h *host) inside(run func() error) error {
	return restoring(func() error {
		if err := netns.Set(h.ns); err != nil {
			return err
		}
		return run()
	})
}

// command returns the host's process, which the end of ctx kills.
func (h *host) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	h.process = exec.CommandContext(ctx, program, args...)
	h.process.Stderr = os.Stderr
	return h.process
}

// wait waits for the end of all processes.
func (all hosts) wait() {
	for _, h := range all {
		if h.process != nil {
			_ = h.process.Wait() // it was killed
		}
	}
}

func (all hosts) awaitCarriers() error {
	return await(func() error {
		for _, h := range all {
			link, err := h.links.LinkByName(h.nic)
			if err != nil {
				return err
			}
			h.mac = link.Attrs().HardwareAddr
			if link.Attrs().OperState != netlink.OperUp {
				return fmt.Errorf("%s has no carrier", h.nic)
			}
		}
		return nil
	})
}

// awaitLoad waits until the host sends more packets than an idle client does. It looks often, since
// every instruction of a load that is not counted takes the host's time.
func (h *host) awaitLoad() error {
	const pause, packets = 20 * time.Millisecond, 40
	last := uint64(math.MaxInt64)
	for range startBound / pause {
		sent, err := hosts{h}.sentPackets()
		if err != nil || sent >= last+packets {
			return err
		}
		last = sent
		time.Sleep(pause)
	}
	return fmt.Errorf("the client on %s sends no values", h.nic)
}

// sentPackets returns the packets that all NICs have sent.
func (all hosts) sentPackets() (packets uint64, err error) {
	for _, h := range all {
		link, err := h.links.LinkByName(h.nic)
		if err != nil {
			return 0, err
		}
		packets += link.Attrs().Statistics.TxPackets
	}
	return packets, nil
}
