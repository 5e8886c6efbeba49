// Package wiring opens the ports of a process, and resolves the host names of its peers.
//
// Open reads the cluster file, and opens a NIC queue or a UDP socket for other hosts, and a ring in
// shared memory for each other process of this host. The caller hands the ports and the ways to a
// transport, and closes the ports after its last cycle. Nothing here runs on the loop: all of it
// may block.
package wiring

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/node/internal/transport"
)

// Config describes the ports of one process.
type Config struct {
	File  *cluster.File
	Local cluster.Endpoint
	// Links are rings to endpoints that run in this program too, by Endpoint.Key.
	Links map[string]dataplane.Port
	Cores []int // to which the loop will be pinned; nil: none
	// Sleeps says that the loop will sleep when it is idle.
	Sleeps bool
	// Brief says that the port is open only until the process's own is. It does not busy-poll, and
	// leaves the NIC's tuning alone.
	Brief bool
	// Hints says that the addresses of the file are only hints, as those of a roster are. One that
	// cannot be used is then a silent peer, and no error.
	Hints bool
	// Cancel ends the wait for a queue that is taken. It may be nil.
	Cancel <-chan struct{}
	Warn   func(format string, args ...any)
}

// Wiring holds the open ports of a process, and its ways to other endpoints. The fields are as in
// transport.Config.
type Wiring struct {
	Ports     []dataplane.Port // the first is the NIC, if there is one
	Ways      map[string]transport.Way
	Multicast map[int]dataplane.Peer
	MTU       int
	Names     *Resolver // nil: the ports have no host names

	config Config
}

// Open opens the ports that reach all other endpoints. On an error it leaves nothing open.
func Open(c Config) (*Wiring, error) {
	var far, near []cluster.Endpoint
	for _, e := range c.File.Endpoints() {
		switch {
		case e.Key == c.Local.Key:
		case c.Links[e.Key] != nil, c.File.Transport != cluster.TransportUDP &&
			cluster.SameHost(c.Local, e):
			near = append(near, e)
		default:
			far = append(far, e)
		}
	}
	w, err := OpenNIC(c, append(far, spareEndpoints(c.File)...))
	if err != nil {
		return nil, err
	}
	if err := w.addRings(near); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// spareEndpoints returns an endpoint without an address for each replica that a roster may add.
func spareEndpoints(f *cluster.File) (list []cluster.Endpoint) {
	for i := len(f.Acceptors()); f.Charter != nil && i < paxos.MaxAcceptors; i++ {
		list = append(list, cluster.Endpoint{Key: fmt.Sprint("spare ", i)})
	}
	return list
}

// addRings adds a port for each endpoint of this host, and checks the resulting MTU.
func (w *Wiring) addRings(near []cluster.Endpoint) (err error) {
	for _, e := range near {
		port := w.config.Links[e.Key]
		if port == nil {
			port, err = w.openRing(e)
		}
		if err != nil {
			return err
		}
		w.MTU = min(w.MTU, port.MTU())
		w.Ways[e.Key] = transport.Way{Port: len(w.Ports), Forward: shareMAC(w.config.Local, e),
			Ring: true}
		w.Ports = append(w.Ports, port)
	}
	return w.config.File.CheckMTU(w.MTU)
}

// OpenNIC opens only the port to other hosts, with a peer for each endpoint of far. Over AF_XDP it
// does so even if there are none, to count frames from unknown peers. With the transport "mem" it
// opens no port. On an error it leaves nothing open.
func OpenNIC(c Config, far []cluster.Endpoint) (*Wiring, error) {
	f := c.File
	w := &Wiring{Ways: map[string]transport.Way{}, Multicast: map[int]dataplane.Peer{},
		MTU: config.MTU(f), config: c}
	open := w.openAFXDP
	switch f.Transport {
	case cluster.TransportMem:
		if len(far) > 0 {
			return nil, fmt.Errorf("%s: there is no path from %s to %s: transport \"mem\" joins "+
				"nodes of one host only", f.Name, c.Local.Key, far[0].Key)
		}
		return w, nil
	case cluster.TransportUDP:
		open = w.openUDP
	}
	port, err := open(far)
	if err != nil {
		return nil, err
	}
	w.Ports = append(w.Ports, port)
	switch {
	case f.MTU == 0:
		w.MTU = min(port.MTU(), paxos.MaxMTU)
	case port.MTU() < min(f.MTU, link.BaseMTU):
		defer w.Close()
		return nil, fmt.Errorf("%s: mtu is %d, but %s takes frames of at most %d bytes: lower it, "+
			"or raise the interface's", f.Name, f.MTU, c.Local.Key, port.MTU())
	case port.MTU() < f.MTU:
		c.Warn("%s: mtu is %d, but %s takes frames of at most %d bytes: longer messages are cut "+
			"to fit, which is slower", f.Name, f.MTU, c.Local.Key, port.MTU())
	}
	return w, nil
}

// Close closes the ports.
func (w *Wiring) Close() {
	for _, p := range w.Ports {
		p.Close()
	}
}
