package afxdp

import (
	"fmt"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/ethtool"
)

// Tests replace these to simulate another machine.
var (
	offloadsOf   = ethtool.Features
	panicsOnWarn = func() bool {
		text, err := netdev.ReadText("/proc/sys/kernel/panic_on_warn")
		return err == nil && text != "0"
	}
)

// prepare calls Config.BeforeAttach, if there is one.
func (n *nic) prepare() {
	if n.beforeAttach != nil {
		n.beforeAttach(n.name)
	}
}

// checkFixedOffloads looks for LRO or hardware GRO that cannot be turned off. The kernel tries that
// for each generic program, and warns if it fails (generic_xdp_install in net/core/dev.c). It
// returns a note about the warning, or an error if the warning would end the machine.
func (n *nic) checkFixedOffloads() (note string, refused *Error) {
	all, _ := offloadsOf(n.name) // none if the driver does not say
	for _, name := range []string{ethtool.LRO, ethtool.HardwareGRO} {
		if f := all[name]; !f.Active || f.Available {
			continue
		}
		if panicsOnWarn() {
			return "", fault(ErrProgram, nil, "%s is fixed on, so a generic program would make the "+
				"kernel warn, and kernel.panic_on_warn is set: use the transport udp", name)
		}
		return fmt.Sprintf("%s is fixed on, so the kernel has logged a warning and is tainted; no "+
			"action is needed", name), nil
	}
	return "", nil
}
