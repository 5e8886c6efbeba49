package node

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
)

// OpenPort opens the network port of the Spec's nodes as Open does, but runs no role on it. It
// returns the port's peer for each endpoint of far. The caller closes the port.
func OpenPort(s Spec, far []cluster.Endpoint) (dataplane.Port, []dataplane.Peer, error) {
	local, err := s.endpoint()
	if err != nil {
		return nil, nil, err
	}
	if s.File.Transport == cluster.TransportMem {
		return nil, nil, fmt.Errorf("%s: transport mem has no network port: use afxdp or udp",
			s.File.Name)
	}
	w := &wiring{ways: map[string]Way{}, multicast: map[int]dataplane.Peer{}}
	if err := w.openNIC(&s, local, far); err != nil {
		w.close()
		return nil, nil, err
	}
	peers := make([]dataplane.Peer, len(far))
	for i, e := range far {
		peers[i] = w.ways[e.Key].Peer
	}
	return w.ports[0], peers, nil
}
