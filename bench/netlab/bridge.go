package netlab

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
)

// bridgeName is the kernel's bridge in the switch's namespace.
const bridgeName = "br0"

// buildBridge joins the switch ports with a Linux bridge. The thread must be in the switch's
// namespace.
func buildBridge(hosts int) error {
	// With br_netfilter loaded, the bridge would show each IP packet to the firewall.
	err := os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-iptables", []byte("0"), 0)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("keep the bridge's frames from the firewall: %w", err)
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = bridgeName
	bridge := &netlink.Bridge{LinkAttrs: attrs, MulticastSnooping: new(false)}
	if err := netlink.LinkAdd(bridge); err != nil {
		return fmt.Errorf("make a bridge: %w: try `modprobe bridge`", err)
	}
	for slot := range hosts {
		end, err := netlink.LinkByName(endName(slot))
		if err == nil {
			err = netlink.LinkSetMaster(end, bridge)
		}
		if err != nil {
			return fmt.Errorf("switch end %s: add it to the bridge: %w", endName(slot), err)
		}
	}
	return setUp(bridgeName)
}
