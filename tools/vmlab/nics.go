package main

import (
	"fmt"
	"os"
	"strings"
)

// What a NIC is connected to. Values above plugHubs are hubs inside QEMU.
const (
	// the switch in this process
	plugWire = iota
	// a pair of taps that the host's kernel connects, with a queue for each core of the guest
	plugTaps
	// from one NIC to the other inside QEMU, which is the fastest
	plugHubs
)

// machineNIC is a NIC of the guest.
type machineNIC struct {
	name, mac string
	plug      int
	flags     string // of the device, besides those that all have
}

// virtio_net has zero-copy only if buffers are mapped for the device (off by default) and a single
// queue can be reset (on by default).
const (
	mapped       = ",iommu_platform=on"
	resettable   = ",queue_reset=on"
	unresettable = ",queue_reset=off"
)

// lab is a kind of guest.
type lab struct {
	name    string   // of its folder in the cache
	flavour string   // of Debian's kernel
	modules []string // the guest loads them in this order
	kernel  string   // parameters
	newQEMU bool     // QEMU is of the kernel's Debian release
	counts  bool     // its clock counts instructions
	nics    []machineNIC
	suite   string // of a stock kernel; "": the newest kernel of -suite
	version string // of a stock kernel
	shape   string // a key of shapes; "": small
}

func (l *lab) isStock() bool { return l.suite != "" }

var (
	virtioLab = &lab{name: "vmlab", flavour: "-cloud-amd64", nics: nics,
		modules: []string{"net/core/failover", "drivers/net/net_failover",
			"drivers/net/virtio_net"},
		// mem and nokaslr: see the bug in virtio_net in the doc of nictest.
		kernel: fmt.Sprintf("nokaslr mem=1G isolcpus=%d nohz_full=%[1]d hugepages=64", cores-1)}
	// The name of each NIC begins with its model.
	// QEMU emulates Intel's 82576 from 8.0 on. The driver e1000e gets a new NAPI id whenever its
	// interface comes up.
	igbLab = &lab{name: "vmlab_igb", flavour: "-amd64", newQEMU: true, shape: "triple",
		modules: []string{"drivers/dca/dca", "drivers/i2c/algos/i2c-algo-bit",
			"drivers/net/ethernet/intel/igb/igb", "drivers/net/ethernet/intel/e1000e/e1000e",
			"drivers/net/vmxnet3/vmxnet3"},
		nics: []machineNIC{
			{"igb-1", "02:00:00:00:00:01", plugHubs + 1, ""},
			{"igb-2", "02:00:00:00:00:02", plugHubs + 1, ""},
			{"igb-3", "02:00:00:00:00:03", plugHubs + 1, ""},
			{"igb-4", "02:00:00:00:00:04", plugHubs + 1, ""},
			{"e1000e-1", "02:00:00:00:00:05", plugHubs + 2, ""},
			{"e1000e-2", "02:00:00:00:00:06", plugHubs + 2, ""},
		}}
	// vmxnet3Lab has VMware's NIC, the only emulated one with LRO. It shares the kit of igbLab.
	vmxnet3Lab = &lab{name: igbLab.name, flavour: igbLab.flavour, newQEMU: true,
		modules: igbLab.modules,
		nics:    []machineNIC{{"vmxnet3-1", "02:00:00:00:00:07", plugHubs + 1, ""}}}
)

// nics are the NICs of virtioLab.
var nics = []machineNIC{
	{"wire0", "02:00:00:00:00:0a", plugWire, mapped + resettable},
	{"wire1", "02:00:00:00:00:0b", plugWire, mapped + resettable},
	{"hub0", "02:00:00:00:00:1a", plugHubs + 1, mapped + resettable},
	{"hub1", "02:00:00:00:00:1b", plugHubs + 1, mapped + resettable},
	{"plain0", "02:00:00:00:00:0c", plugWire, unresettable},
	{"noreset0", "02:00:00:00:00:2a", plugHubs + 2, mapped + unresettable},
	{"unmapped0", "02:00:00:00:00:2b", plugHubs + 2, resettable},
	{"pair0", "02:00:00:00:00:3a", plugTaps, mapped + resettable},
	{"pair1", "02:00:00:00:00:3b", plugTaps, mapped + resettable},
}

// cores is the number of cores of the guest, and of queues of a NIC on taps. The last core is
// isolated.
const cores = 2

// nicArguments returns QEMU's arguments for the NICs, and the files of the taps' queues, which QEMU
// inherits.
func (l *lab) nicArguments(folder string, t *taps) (args []string, files []*os.File) {
	const firstFile = 3 // os/exec: ExtraFiles begin there
	for i, n := range l.present(t) {
		device := fmt.Sprintf("virtio-net-pci,netdev=n%d,mac=%s,romfile=,disable-legacy=on%s", i,
			n.mac, n.flags)
		if l.name == igbLab.name { // on one bus their virtual functions would collide
			args = append(args, "-device", fmt.Sprintf("pcie-root-port,id=p%d,chassis=%[1]d", i))
			model := n.name[:strings.LastIndex(n.name, "-")]
			device = fmt.Sprintf("%s,bus=p%d,netdev=n%[2]d,mac=%s,romfile=", model, i, n.mac)
		}
		netdev := fmt.Sprintf("hubport,id=n%d,hubid=%d", i, n.plug-plugHubs)
		switch n.plug {
		case plugWire:
			netdev = fmt.Sprintf(
				"dgram,id=n%d,local.type=unix,local.path=%[2]s/nic-%[3]s,remote.type=unix,remote.path=%[2]s/wire-%[3]s",
				i, folder, n.name)
		case plugTaps:
			device += fmt.Sprintf(",mq=on,vectors=%d", 2*cores+2)
			netdev = fmt.Sprintf("tap,id=n%d,vhost=off,fds=", i)
			for q, f := range t.queues[n.name] {
				if q > 0 {
					netdev += ":"
				}
				netdev += fmt.Sprint(firstFile + len(files))
				files = append(files, f)
			}
		}
		args = append(args, "-device", device, "-netdev", netdev)
	}
	return args, files
}

// present returns the NICs that the guest gets: without taps, not those on taps.
func (l *lab) present(t *taps) []machineNIC {
	var all []machineNIC
	for _, n := range l.nics {
		if n.plug != plugTaps || t != nil {
			all = append(all, n)
		}
	}
	return all
}

func plugged(plug int) []machineNIC {
	var all []machineNIC
	for _, n := range nics {
		if n.plug == plug {
			all = append(all, n)
		}
	}
	return all
}
