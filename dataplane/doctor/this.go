//go:build linux

package doctor

import (
	"os"
	"os/user"
	"time"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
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
	}
	if u, err := user.Current(); err == nil {
		s.User = u.Username
	}
	if path, err := os.Executable(); err == nil {
		s.Program = path
	}
	return s
}

// readSettings leaves out what the driver does not report.
func readSettings(i *nic.Interface) Settings {
	s := Settings{DeferHardIRQs: -1, GroFlushNs: -1, maxMTU: readMaxMTU(i.Index)}
	s.napi = func(queue int, name string) (int, error) {
		return netdev.NAPISetting(i.Index, queue, name)
	}
	s.polling = func(queue int) netdev.Polling { return netdev.ReadPolling(i.Name, i.Index, queue) }
	s.Indirection, _ = nic.Indirection(i.Name)
	s.readEthtool(i)
	files, err := netdev.OpenSysfs(i.Name, i.Index)
	if err != nil {
		return s
	}
	defer files.Close()
	s.RxStep = files.RxStep(i.XDP.ZeroCopy)
	if n, err := files.Number("napi_defer_hard_irqs"); err == nil {
		s.DeferHardIRQs = n
	}
	if n, err := files.Number("gro_flush_timeout"); err == nil {
		s.GroFlushNs = n
	}
	return s
}

// readMaxMTU returns IFLA_MAX_MTU, which package netlink does not decode, or 0.
func readMaxMTU(index int) int {
	r, link := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0), nl.NewIfInfomsg(unix.AF_UNSPEC)
	link.Index = int32(index)
	r.AddData(link)
	answers, err := r.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if err != nil || len(answers) == 0 {
		return 0
	}
	attributes, _ := nl.ParseRouteAttr(answers[0][link.Len():])
	for _, a := range attributes {
		if a.Attr.Type == unix.IFLA_MAX_MTU {
			return int(nl.NativeEndian().Uint32(a.Value))
		}
	}
	return 0
}

func (s *Settings) readEthtool(i *nic.Interface) {
	s.Offloads, s.Fixed = map[string]bool{}, map[string]bool{}
	if e, err := ethtool.NewEthtool(); err == nil {
		all, _ := e.FeaturesWithState(i.Name)
		for name, f := range all {
			s.Offloads[name], s.Fixed[name] = f.Active, !f.Available || f.NeverChanged
		}
		c, _ := e.GetCoalesce(i.Name)
		s.Coalescing = netdev.CoalescingOf(i.Driver, c)
		e.Close()
	}
	links, _ := netlink.LinkList()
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
