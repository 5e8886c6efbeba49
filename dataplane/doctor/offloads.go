package doctor

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/internal/ethtool"
)

const fixedOffloadAdvice = "let the guest control its offloads (ctrl_guest_offloads=on in QEMU); " +
	`or transport = "udp" in the cluster file`

// joining returns the offloads that join packets in the NIC and are on.
func (i *seen) joining() []string {
	return slices.DeleteFunc([]string{ethtool.LRO, ethtool.HardwareGRO},
		func(name string) bool { return !i.Offloads[name] })
}

// fixedOffload returns one of those that cannot be turned off, or "". virtio_net has one if its
// host keeps the offloads to itself. It then reports native XDP, and refuses it (virtnet_xdp_set).
func (i *seen) fixedOffload() string {
	if i.Program != nil && i.Program.Native { // this driver does not mind
		return ""
	}
	for _, name := range i.joining() {
		if i.Fixed[name] {
			return name
		}
	}
	return ""
}

// offloads checks the offloads that change or drop packets before the XDP program sees them.
func (e *exam) offloads(n *NIC, i *seen) {
	what := n.Interface + " offloads"
	e.doubtIf(i.unread.offloads, ethtoolAdvice("-k", n.Interface))
	loses := n.VLAN != 0 && e.losesTags(what, n, i)
	warns := i.fixedOffload() + " is fixed on, so a generic XDP program makes the kernel warn"
	joins := "the NIC joins packets (" + strings.Join(i.joining(), ", ") + ")"
	panics, _ := e.number("/proc/sys/kernel/panic_on_warn")
	switch {
	case i.fixedOffload() != "" && panics != 0:
		e.red(what, warns+", and kernel.panic_on_warn is set", fixedOffloadAdvice)
	case i.fixedOffload() != "":
		e.yellow(what, warns+", which taints it until the next boot", fixedOffloadAdvice)
	case loses:
	case len(i.joining()) > 0 && e.from.User == "root":
		e.green(what, joins+", which a node turns off for its XDP program")
	case len(i.joining()) > 0:
		e.yellow(what, joins+", which only root can turn off for an XDP program",
			e.attachFor(n.Interface))
	default:
		e.green(what, "none that changes packets before the program sees them")
	}
}

// losesTags adds a finding and returns true if the NIC strips VLAN tags or filters out our VLAN.
func (e *exam) losesTags(what string, n *NIC, i *seen) bool {
	tagged := fmt.Sprintf(", and frames of %s are tagged %d", n.Name, n.VLAN)
	fix := "wirepaxos nic tune " + n.Interface + " --keep-vlan-tags"
	stripped := i.Offloads["rx-vlan-hw-parse"]
	if stripped {
		e.red(what, "the NIC removes VLAN tags"+tagged, fix)
	}
	if !i.Offloads["rx-vlan-filter"] || slices.Contains(i.VLANs, n.VLAN) {
		return stripped
	}
	if i.Fixed["rx-vlan-filter"] {
		fix = fmt.Sprintf("ip link add link %s name %[1]s.%[2]d type vlan id %[2]d", n.Interface,
			n.VLAN)
	}
	e.red(what, "the NIC drops VLAN tags that are not registered"+tagged, fix)
	return true
}
