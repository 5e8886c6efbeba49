//go:build linux

package nic

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/netlist"
	"wirepaxos/internal/uplink"
)

// Interface describes a network interface. Scripts read its JSON: names and meanings of fields do
// not change, every field is always there, and a list is never null.
type Interface struct {
	Name         string         `json:"name"`
	Index        int            `json:"index"`
	Kind         string         `json:"kind"`   // as in `ip -d link`; "device" for hardware
	Driver       string         `json:"driver"` // "" if there is none
	Bus          string         `json:"bus"`    // "0000:3b:00.0"; "" if unknown
	MAC          string         `json:"mac"`
	MTU          int            `json:"mtu"`
	Up           bool           `json:"up"`         // administratively
	Running      bool           `json:"running"`    // up, and has a link
	SpeedMbps    int            `json:"speed_mbps"` // 0: unknown
	NUMANode     int            `json:"numa_node"`  // -1: none, or unknown
	Queues       Queues         `json:"queues"`
	XDP          XDP            `json:"xdp"`
	Program      *afxdp.Program `json:"program"` // nil: none is attached
	Pinned       bool           `json:"pinned"`  // by Attach
	Holders      []Holder       `json:"holders"` // of AF_XDP sockets
	Rules        []PlacedRule   `json:"rules"`
	DefaultRoute bool           `json:"default_route"`
	Changed      int            `json:"changed"` // settings that Restore would put back
	Notes        []string       `json:"notes"`   // what could not be read, and why

	// HoldersUnknown says that Holders may be incomplete. Notes has the reason.
	HoldersUnknown bool `json:"holders_unknown"`

	Unread Unread `json:"unread"`
}

// Unread says why parts of an Interface could not be read. Each is "" or one of its Notes.
type Unread struct {
	Driver  string `json:"driver"`
	Queues  string `json:"queues"`
	Program string `json:"program"`
	Rules   string `json:"rules"`
}

// Queues are the counts of `ethtool -l`. If the driver does not report them they are what the
// kernel allocated.
type Queues struct {
	Combined    int  `json:"combined"`
	Rx          int  `json:"rx"` // receive only
	Tx          int  `json:"tx"` // send only
	MaxCombined int  `json:"max_combined"`
	MaxRx       int  `json:"max_rx"`
	MaxTx       int  `json:"max_tx"`
	FromDriver  bool `json:"from_driver"`
}

// Usable returns the number of queues that both receive and send. A port can bind those from 0 on.
func (q *Queues) Usable() int { return q.Combined + min(q.Rx, q.Tx) }

// All returns how many queues Usable can become, or 0 if the driver does not say.
func (q *Queues) All() int {
	if !q.FromDriver {
		return 0
	}
	return q.MaxCombined + min(q.MaxRx, q.MaxTx)
}

// XDP is what the driver claims to support. It may still refuse because of MTU, queues or settings.
type XDP struct {
	Known       bool     `json:"known"` // netdev.XDP knows it
	Native      bool     `json:"native"`
	ZeroCopy    bool     `json:"zero_copy"`
	Lacks       []string `json:"lacks"` // missing virtio options for zero-copy
	Features    []string `json:"features"`
	MaxSegments int      `json:"zero_copy_max_segments"`
	Bug         string   `json:"zero_copy_bug"` // quirk.ZeroCopyBug
}

// AllowsZeroCopy reports whether a port in that mode may get zero-copy. It may if the driver's
// features are unknown. The mode "" is afxdp.ModeAuto.
func (x *XDP) AllowsZeroCopy(mode string) bool {
	avoidsBug := x.Bug != "" && mode != afxdp.ModeZeroCopy
	if mode == afxdp.ModeCopy || avoidsBug {
		return false
	}
	return x.ZeroCopy || !x.Known
}

// readXDP returns what the kernel reports of an interface, and why it is unknown.
func readXDP(index int) (XDP, error) {
	features, segments, err := netdev.XDP(index)
	return XDP{Known: err == nil, Native: features.Native(), ZeroCopy: features.ZeroCopy(),
		Features: features.Names(), Lacks: []string{}, MaxSegments: segments}, err
}

// List describes the named interfaces of the calling thread's network namespace, or all of them but
// the loopback.
func List(d Dirs, names ...string) ([]Interface, error) {
	var links []netlink.Link
	if len(names) == 0 {
		all, err := netlist.Links()
		if err != nil {
			return nil, fmt.Errorf("list interfaces: %w", err)
		}
		for _, l := range all {
			if l.Attrs().Flags&net.FlagLoopback == 0 {
				links = append(links, l)
			}
		}
	}
	for _, name := range names {
		l, err := find(name)
		if err != nil {
			return nil, err
		}
		links = append(links, l)
	}
	carriers, _, err := uplink.Defaults()
	if err != nil {
		return nil, err
	}
	all := []Interface{}
	for _, l := range links {
		i := describe(l, d)
		i.DefaultRoute = carriers[i.Index]
		all = append(all, i)
	}
	return all, nil
}

// describe reads everything about one interface. What it cannot read becomes a note.
func describe(l netlink.Link, d Dirs) Interface {
	a := l.Attrs()
	i := Interface{
		Name: a.Name, Index: a.Index, Kind: l.Type(), MAC: a.HardwareAddr.String(), MTU: a.MTU,
		Up: a.Flags&net.FlagUp != 0, Running: a.RawFlags&unix.IFF_RUNNING != 0, NUMANode: -1,
		Holders: []Holder{}, Rules: []PlacedRule{}, Notes: []string{},
	}
	note := func(err error) string {
		if err == nil {
			return ""
		}
		i.Notes = append(i.Notes, err.Error())
		return err.Error()
	}
	var err error
	i.XDP, err = readXDP(a.Index)
	note(err)
	i.readDriver(a, note)
	i.XDP.Bug = quirk.ZeroCopyBug(i.Driver)
	i.Program, err = afxdp.ProgramOn(a.Index, d.pins(a.Index))
	i.Unread.Program = note(err)
	holders, err := Holders(a.Index, a.NumRxQueues)
	note(err)
	i.Holders, i.HoldersUnknown = append(i.Holders, holders...), err != nil
	rules, err := Rules(a.Name)
	i.Unread.Rules = note(err)
	i.Rules = append(i.Rules, rules...)
	if i.Program != nil && i.Program.ByPins {
		i.Pinned = true
	} else if i.Program != nil && i.Program.Ours {
		note(d.inHostMounts(func() error {
			i.Pinned = len(afxdp.PinFolders(d.Pins, i.Program.ID)) > 0
			return nil
		}))
	}
	log, err := d.findUndoLog(l)
	note(err)
	if log != nil {
		i.Changed = len(log.Old)
	}
	return i
}

// unlessUnsupported wraps an error, or returns nil if it only says that the driver lacks something.
func unlessUnsupported(doing string, err error) error {
	if err == nil || unsupported(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// readDriver reads driver, queues, NUMA node and speed.
func (i *Interface) readDriver(a *netlink.LinkAttrs, note func(error) string) {
	allocated := min(a.NumRxQueues, a.NumTxQueues)
	i.Queues = Queues{Combined: allocated, MaxCombined: allocated}
	var err error
	i.Driver, i.Bus, err = ethtool.Driver(a.Name)
	i.Unread.Driver = note(unlessUnsupported("read the driver's name", err))
	c, err := ethtool.GetChannels(a.Name)
	i.Unread.Queues = note(unlessUnsupported("read the number of queues", err))
	if err == nil {
		i.Queues = Queues{FromDriver: true,
			Combined: int(c.CombinedCount), Rx: int(c.RxCount), Tx: int(c.TxCount),
			MaxCombined: int(c.MaxCombined), MaxRx: int(c.MaxRx), MaxTx: int(c.MaxTx)}
	}
	s, err := netdev.OpenSysfs(a.Name, a.Index)
	if err != nil {
		note(err)
		return
	}
	defer s.Close()
	i.NUMANode = s.NUMANode()
	// An interface that is down answers EINVAL.
	if n, err := s.Number("speed"); err == nil && n > 0 {
		i.SpeedMbps = n
	}
	if i.Driver == "" {
		i.Driver = s.Driver()
	}
	if missing := s.VirtioLacks(); i.XDP.ZeroCopy && len(missing) > 0 {
		i.XDP.ZeroCopy, i.XDP.Lacks = false, missing
	}
}
