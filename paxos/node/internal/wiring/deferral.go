package wiring

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
)

// DeferralWarning returns a warning if the interrupt deferral of a port's NIC does not suit the
// port, or "". It asks the kernel, since an operator can change the deferral at any time.
func DeferralWarning(i dataplane.Info) string {
	place, queue := i.Interface, netdev.AnyQueue
	switch {
	case i.Transport == "afxdp":
		place, queue = fmt.Sprintf("%s queue %d", i.Interface, i.Queue), i.Queue
	case i.Transport != "udp" || i.Interface == "lo":
		return ""
	}
	delay := netdev.ReadDeferral(i.Interface, queue)
	warning := netdev.DeferralWarning(i.Interface, queue, delay, i.BusyPoll == "prefer")
	if warning == "" {
		return ""
	}
	return place + ": " + warning
}
