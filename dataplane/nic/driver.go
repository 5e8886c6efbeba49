//go:build linux

package nic

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/uplink"
)

// driver reads and changes one interface. Tests have a fake.
type driver interface {
	name() string // of the interface

	// Functions of package ethtool.
	DriverName(name string) (string, error)
	GetChannels(name string) (ethtool.Channels, error)
	SetChannels(name string, c ethtool.Channels) (ethtool.Channels, error)
	GetRing(name string) (ethtool.Ring, error)
	SetRing(name string, r ethtool.Ring) (ethtool.Ring, error)
	GetCoalesce(name string) (ethtool.Coalesce, error)
	SetCoalesce(name string, c ethtool.Coalesce) (ethtool.Coalesce, error)
	FeaturesWithState(name string) (map[string]ethtool.FeatureState, error)
	Change(name string, features map[string]bool) error

	request(b []byte) error // SIOCETHTOOL, for what that package lacks (rxnfc.go); answers in b

	read(file string) (string, error) // of the interface in sysfs
	write(file, text string) error

	napiSetting(queue int, file string) (int, error) // netdev.NAPISetting
	setNAPISetting(queue int, file string, value int) error

	polling(queue int) netdev.Polling // for a socket in mode "auto"
	holders() ([]Holder, error)
	hasOtherSockets() bool
	hasProgram() bool // any XDP program
	below() []string  // the interfaces below this one

	interrupts() []int // of the interface's device
	affinity(irq int) (cores string, err error)
	setAffinity(irq int, cores string) error
	numaNode() int // -1: none
	root() fs.FS   // for the host's /proc and /sys
}

// kernel is the driver of a real interface, in the network namespace of the calling thread.
type kernel struct {
	link  *netlink.LinkAttrs
	sysfs *netdev.Sysfs
}

func openKernel(a *netlink.LinkAttrs) (*kernel, error) {
	s, err := netdev.OpenSysfs(a.Name, a.Index)
	if err != nil {
		return nil, err
	}
	return &kernel{link: a, sysfs: s}, nil
}

// openDriver is openKernel, unless a test has replaced it.
var openDriver = func(a *netlink.LinkAttrs) (d driver, done func(), err error) {
	k, err := openKernel(a)
	return k, k.close, err
}

func (k *kernel) close() { k.sysfs.Close() }

func (*kernel) DriverName(name string) (string, error) { return ethtool.DriverName(name) }

func (*kernel) GetChannels(name string) (ethtool.Channels, error) {
	return ethtool.GetChannels(name)
}

func (*kernel) SetChannels(name string, c ethtool.Channels) (ethtool.Channels, error) {
	return ethtool.SetChannels(name, c)
}

func (*kernel) GetRing(name string) (ethtool.Ring, error) { return ethtool.GetRing(name) }

func (*kernel) SetRing(name string, r ethtool.Ring) (ethtool.Ring, error) {
	return ethtool.SetRing(name, r)
}

func (*kernel) GetCoalesce(name string) (ethtool.Coalesce, error) {
	return ethtool.GetCoalesce(name)
}

func (*kernel) SetCoalesce(name string, c ethtool.Coalesce) (ethtool.Coalesce, error) {
	return ethtool.SetCoalesce(name, c)
}

func (*kernel) FeaturesWithState(name string) (map[string]ethtool.FeatureState, error) {
	return ethtool.Features(name)
}

func (*kernel) Change(name string, features map[string]bool) error {
	return ethtool.SetFeatures(name, features)
}

func (k *kernel) name() string                     { return k.link.Name }
func (k *kernel) request(b []byte) error           { return ethtool.Request(k.link.Name, b) }
func (k *kernel) read(file string) (string, error) { return k.sysfs.Read(file) }
func (k *kernel) write(file, text string) error    { return k.sysfs.Write(file, text) }

func (k *kernel) napiSetting(queue int, file string) (int, error) {
	return netdev.NAPISetting(k.link.Index, queue, file)
}

func (k *kernel) setNAPISetting(queue int, file string, value int) error {
	return netdev.SetNAPISetting(k.link.Index, queue, file, value)
}

func (k *kernel) polling(queue int) netdev.Polling {
	p := netdev.ReadPolling(k.link.Name, k.link.Index, queue)
	x, _ := readXDP(k.link.Index) // x.Known is false after an error
	x.Bug = quirk.ZeroCopyBug(p.Driver)
	p.ZeroCopy = x.AllowsZeroCopy(afxdp.ModeAuto) && len(k.sysfs.VirtioLacks()) == 0
	return p
}

func (k *kernel) holders() ([]Holder, error) { return Holders(k.link.Index, k.link.NumRxQueues) }

func (*kernel) hasOtherSockets() bool { return hasOtherSockets() }

func (k *kernel) hasProgram() bool {
	link, err := netlink.LinkByIndex(k.link.Index)
	return err == nil && link.Attrs().Xdp != nil && link.Attrs().Xdp.Attached
}

func (k *kernel) below() []string { return uplink.Below(k.link.Index) }

func (k *kernel) interrupts() []int {
	if all := k.sysfs.Interrupts(); len(all) > 0 {
		return all
	}
	return netdev.Interrupts(k.link.Index, k.link.NumRxQueues)
}

func (k *kernel) numaNode() int { return k.sysfs.NUMANode() }
func (k *kernel) root() fs.FS   { return os.DirFS("/") }

func affinityFile(irq int) string { return fmt.Sprintf("/proc/irq/%d/smp_affinity_list", irq) }

func (k *kernel) affinity(irq int) (string, error) { return netdev.ReadText(affinityFile(irq)) }

func (k *kernel) setAffinity(irq int, cores string) error {
	return netdev.WriteText(affinityFile(irq), cores)
}

// ioctlOnly returns a driver that supports only the methods that use SIOCETHTOOL.
func ioctlOnly(name string) driver { return &kernel{link: &netlink.LinkAttrs{Name: name}} }
