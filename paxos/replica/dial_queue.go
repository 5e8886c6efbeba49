package replica

import (
	"fmt"
	"sync"

	"wirepaxos/internal/netlist"
)

// clientQueues has the NIC queues that the program's clients have bound. A second one would wait in
// vain for the kernel to free its queue.
var clientQueues sync.Map

// reserveQueue notes the queue of a client over AF_XDP, until release is called.
func reserveQueue(cfg *ClientConfig) (release func(), err error) {
	if cfg.Interface == "" {
		return func() {}, nil
	}
	nic, err := netlist.ByName(cfg.Interface)
	if err != nil {
		return func() {}, nil // the port explains that
	}
	key := fmt.Sprint(nic.HardwareAddr, cfg.Queue) // a name is unique only in its namespace
	if _, isTaken := clientQueues.LoadOrStore(key, true); isTaken {
		return nil, fmt.Errorf("another Client or Stream of this program has queue %d of %s: use "+
			"that one; a Stream can query and follow too", cfg.Queue, cfg.Interface)
	}
	return func() { clientQueues.Delete(key) }, nil
}
