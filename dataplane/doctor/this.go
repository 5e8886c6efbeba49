//go:build linux

package doctor

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/internal/rtlink"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/netlist"
)

// ThisMachine reads the facts of this machine, in the network namespace of the calling thread.
func ThisMachine() *Source {
	s := &Source{Root: "/", Settings: readSettings, Try: tryAFXDP, Open: openDevice,
		CopiesOnWrite: dataplane.CopiesOnWrite,
		Program:       "wirepaxos", User: "NAME", QueuePatience: 500 * time.Millisecond}
	s.Interfaces = func(names ...string) ([]nic.Interface, error) {
		return nic.List(nic.DefaultDirs(), names...)
	}
	if cores, err := dataplane.Cores(); err == nil {
		s.Cores = cores.Allowed
		s.Isolated = cores.Isolated
	}
	s.Pinnable = dataplane.PinnableCores()
	s.LacksLong = afxdp.LacksLong()
	s.LacksBusyPoll = afxdp.LacksBusyPoll()
	if u, err := user.Current(); err == nil {
		s.User = u.Username
	}
	if path, err := os.Executable(); err == nil {
		s.Program = path
	}
	return s
}

// readSettings leaves out what the driver does not have, and records what it could not read.
func readSettings(i *nic.Interface) Settings {
	s := Settings{DeferHardIRQs: -1, GroFlushNs: -1}
	s.maxMTU, s.unread.maxMTU = rtlink.Number(i.Index, unix.IFLA_MAX_MTU)
	s.napi = func(queue int, name string) (int, error) {
		return netdev.NAPISetting(i.Index, queue, name)
	}
	s.polling = func(queue int) netdev.Polling { return netdev.ReadPolling(i.Name, i.Index, queue) }
	s.readEthtool(i)
	s.link.readEthtool(i.Name)
	s.readVLANs(i)
	files, err := netdev.OpenSysfs(i.Name, i.Index)
	if err != nil {
		s.unread.sysfs = err
		return s
	}
	defer files.Close()
	s.link.pcie = files.PCIe()
	s.RxStep = files.RxStep(i.XDP.ZeroCopy)
	if n, err := files.Number("napi_defer_hard_irqs"); err == nil {
		s.DeferHardIRQs = n
	}
	if n, err := files.Number("gro_flush_timeout"); err == nil {
		s.GroFlushNs = n
	}
	return s
}

func (s *Settings) readEthtool(i *nic.Interface) {
	unread := func(what string, err error) error {
		if err == nil || errors.Is(err, unix.EOPNOTSUPP) {
			return nil
		}
		return fmt.Errorf("read the %s: %w", what, err)
	}
	table, err := nic.Indirection(i.Name)
	s.Indirection, s.unread.table = table, unread("RSS table", err)
	s.Offloads, s.Fixed = map[string]bool{}, map[string]bool{}
	all, err := ethtool.Features(i.Name)
	s.unread.offloads = unread("offloads", err)
	for name, f := range all {
		s.Offloads[name], s.Fixed[name] = f.Active, !f.Available || f.NeverChanged
	}
	c, err := ethtool.GetCoalesce(i.Name)
	s.Coalescing, s.unread.coalescing = netdev.CoalescingOf(i.Driver, c), unread("coalescing", err)
}

// readVLANs needs to record no error: a VLAN that it misses can only make a line red.
func (s *Settings) readVLANs(i *nic.Interface) {
	links, _ := netlist.Links()
	for _, l := range links {
		if v, ok := l.(*netlink.Vlan); ok && v.ParentIndex == i.Index {
			s.VLANs = append(s.VLANs, v.VlanId)
		}
	}
}

func openDevice(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}
