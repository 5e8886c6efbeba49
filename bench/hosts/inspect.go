package hosts

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/doctor"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/netlist"
	"wirepaxos/internal/topology"
	"wirepaxos/internal/uplink"
)

// need is what the measurement asks of a host.
type need struct {
	Interface string
	Force     bool     // the interface may carry the default route or the connection
	AFXDP     bool     // any set-up uses it
	Frames    nic.Rule // matches the frames of AF_XDP, until a tuning names others
	Core      *int     // nil: any
	LogDir    string   // "": nothing is written to a disk
}

// facts describe a host. With Faults, the other fields may be empty.
type facts struct {
	Faults []string // each keeps the measurement from starting

	Boot     string // hosts with the same share a kernel, and so their cores
	Cores    []int  // the best for a loop first
	MAC      net.HardwareAddr
	IP       netip.Addr // zero: the interface has no IPv4 address
	Queues   int
	Hardware bench.Host // without what the measurement chooses
}

func (f *facts) fault(format string, args ...any) {
	f.Faults = append(f.Faults, fmt.Sprintf(format, args...))
}

// inspect reads the facts of this host. It changes nothing.
func (a *agent) inspect() *facts {
	f, name := &facts{}, a.need.Interface
	f.Boot, _ = netdev.ReadText("/proc/sys/kernel/random/boot_id") // unknown hosts count as one
	all, err := nic.List(nic.DefaultDirs())
	if err != nil {
		f.fault("%v", err)
		return f
	}
	at := slices.IndexFunc(all, func(i nic.Interface) bool { return i.Name == name })
	if at < 0 {
		f.fault("there is no interface %s: name one of %s with --interface", name, namesOf(all))
		return f
	}
	i := &all[at]
	f.Hardware = readHardware(i)
	f.Queues = i.Queues.Usable()
	f.MAC, _ = net.ParseMAC(i.MAC) // checkInterface reports a missing one
	f.IP = addressOf(i.Index)
	f.Cores = topology.Choose(topology.Usable(dataplane.Cores()), i.NUMANode)
	a.checkInterface(i, f)
	if core := a.need.Core; core != nil && *core >= 0 && !slices.Contains(f.Cores, *core) {
		f.fault("--core %d: its cores are %s", *core,
			dataplane.FormatCores(slices.Sorted(slices.Values(f.Cores))))
	}
	if dir := a.need.LogDir; dir != "" && !isWritableDir(dir) {
		f.fault("--state-dir %s: want a directory that exists and can be written", dir)
	}
	untuned := &tuning{Core: dataplane.NoCore, Frames: a.need.Frames}
	for _, l := range a.examine(doctor.Red, untuned) {
		f.Faults = append(f.Faults, findingOf(l))
	}
	return f
}

func isWritableDir(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir() && unix.Access(dir, unix.W_OK) == nil
}

func namesOf(all []nic.Interface) string {
	var names []string
	for i := range all {
		names = append(names, all[i].Name)
	}
	return strings.Join(names, ", ")
}

// addressOf returns the first IPv4 address of an interface.
func addressOf(index int) netip.Addr {
	link := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}
	all, _ := netlist.Addrs(link, netlink.FAMILY_V4) // without one, UDP is left out
	if len(all) == 0 {
		return netip.Addr{}
	}
	ip, _ := netip.AddrFromSlice(all[0].IP.To4())
	return ip
}

// checkInterface finds the reasons not to touch an interface, and claims it.
func (a *agent) checkInterface(i *nic.Interface, f *facts) {
	const risk = "and tuning it may cut the host off: take another interface, or add --force"
	switch {
	case a.need.Force:
	case uplink.OfSession(a.session)[i.Index]:
		f.fault("%s carries this ssh connection, %s", i.Name, risk)
	case i.DefaultRoute:
		f.fault("%s carries the default route, %s", i.Name, risk)
	}
	if len(f.MAC) != 6 {
		f.fault("%s is no Ethernet interface: take another", i.Name)
	}
	if !a.need.AFXDP && !i.Running { // else the doctor says so
		f.fault("%s has no link: set it up, and plug the cable in", i.Name)
	}
	// An abstract socket has no file, belongs to the network namespace, and ends with its process.
	claim, err := net.ListenPacket("unixgram", fmt.Sprint("@", dirPrefix, i.Index))
	if err != nil {
		f.fault("another `wirepaxos bench hosts` uses %s, or the list names this host twice",
			i.Name)
		return
	}
	a.claim = claim
	if len(i.Holders) > 0 {
		f.fault("%s has an AF_XDP socket on queue %d: end %s", i.Name, i.Holders[0].Queue,
			cmp.Or(i.Holders[0].Who(), "its process"))
	}
}
