package node

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/wiring"
)

// RemoveRings removes the rings that killed processes of a cluster left in shared memory. Call it
// when no process of the cluster runs.
func RemoveRings(cluster uint64) error {
	paths, err := filepath.Glob(filepath.Join(mem.DefaultDir, wiring.RingPrefix(cluster)+"*"))
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// joinFrames is how many frames a ring of Join holds.
const joinFrames = 2048

// Join connects each pair of endpoints by a memory ring, for processes that run in one program. It
// returns the Spec.Links of each endpoint. On an error it leaves nothing open.
func Join(f *cluster.File, keys []string) ([]map[string]dataplane.Port, error) {
	links := make([]map[string]dataplane.Port, len(keys))
	for i := range keys {
		links[i] = map[string]dataplane.Port{}
		for k := range i {
			name := strings.ReplaceAll(keys[k]+"-"+keys[i], ":", "_") // a key may have a port
			a, b, err := mem.NewPair(mem.Config{Name: name, MTU: MTU(f), Frames: joinFrames})
			if err != nil {
				for _, ports := range links {
					for _, port := range ports {
						port.Close()
					}
				}
				return nil, err
			}
			links[k][keys[i]], links[i][keys[k]] = a, b
		}
	}
	return links, nil
}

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
	w, err := wiring.OpenNIC(s.wiring(local, false), far)
	if err != nil {
		return nil, nil, err
	}
	peers := make([]dataplane.Peer, len(far))
	for i, e := range far {
		peers[i] = w.Ways[e.Key].Peer
	}
	return w.Ports[0], peers, nil
}

// wiring returns the configuration of the Spec's ports.
func (s *Spec) wiring(local cluster.Endpoint, hints bool) wiring.Config {
	return wiring.Config{File: s.File, Local: local, Links: s.Links, Cores: coresOf(s, local),
		Sleeps: idleOf(s, local).Sleeps(), Hints: hints, Cancel: s.Cancel, Warn: s.warn}
}

// idleOf returns the idle strategy of the loop.
func idleOf(s *Spec, local cluster.Endpoint) cluster.Idle {
	return cmp.Or(s.Idle, local.Idle).Resolve(coresOf(s, local) != nil)
}

// coresOf returns the core that the loop will be pinned to, if any.
func coresOf(s *Spec, local cluster.Endpoint) []int {
	core := s.Core
	if core == CoreOfFile {
		core = local.Core
	}
	if core == dataplane.NoCore {
		return nil
	}
	return []int{core}
}
