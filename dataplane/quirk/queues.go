package quirk

import (
	"fmt"

	"wirepaxos/dataplane/netdev"
)

// Some drivers send for XDP on TX queues of their own, which they take from the unused ones.

// Queues are the channels of a NIC, as `ethtool -l` shows them. They are zero if they are unknown.
type Queues struct {
	Used, All     int // that both receive and send
	UsedTx, AllTx int // that send
}

// Shortage says that a NIC uses too many of its queues.
type Shortage struct {
	Why    string // a sentence without its subject, the driver
	Queues int    // the most with which each queue works
}

// Command returns the command that ends the shortage on an interface.
func (s *Shortage) Command(name string) string {
	return fmt.Sprintf("wirepaxos nic tune %s --queues %d", name, s.Queues)
}

// ForNativeXDP returns the shortage for which the driver refuses a native program, or nil. native
// says whether it reports that feature. ena withdraws it while it has too few free queues
// (ena_set_channels in ena_ethtool.c), and Amazon's own needs none from 2.17 on. idpf needs one
// (idpf_xdp_setup_prog in its xdp.c).
func (q Queues) ForNativeXDP(driver string, native bool) *Shortage {
	if driver == "idpf" {
		return q.ofIDPF(0, "needs a free TX queue for native XDP")
	}
	limit := netdev.QueuesForXDP(driver, q.All)
	needsNone := driver == "ena" && native
	if needsNone || limit == 0 || q.Used <= limit {
		return nil
	}
	return &Shortage{Queues: limit, Why: fmt.Sprintf("needs as many free queues as it uses for "+
		"native XDP, and uses %d of %d", q.Used, q.All)}
}

// ForZeroCopy returns the shortage for which a zero-copy socket on a queue could not send, or nil.
// idpf binds it all the same. It gives its first free TX queue to queue 0, the second to queue 1,
// and so on (idpf_xsk_setup_txq in its xsk.c).
func (q Queues) ForZeroCopy(driver string, queue int) *Shortage {
	if driver != "idpf" {
		return nil
	}
	return q.ofIDPF(queue, fmt.Sprintf("needs %d free TX queues for zero-copy on queue %d", queue+1,
		queue))
}

// ofIDPF returns a shortage if idpf has no TX queue for XDP on a queue.
func (q Queues) ofIDPF(queue int, needs string) *Shortage {
	if q.AllTx < 2 || queue < q.AllTx-q.UsedTx {
		return nil
	}
	return &Shortage{Queues: q.AllTx / 2,
		Why: fmt.Sprintf("%s, and uses %d of %d", needs, q.UsedTx, q.AllTx)}
}
