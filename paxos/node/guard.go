package node

import (
	"errors"
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
)

// addGuard makes the guard of frames to and from other hosts. The incarnation of a node with keys
// counts its starts in the upper half, so that receivers know a later one. The count follows the
// seconds since 1970: a node that lost it with its disk goes on above it. The lower half stays
// random, in case somebody starts a copy of the state directory.
func (n *Node) addGuard(c *Config, states []*cluster.State) error {
	start, err := cluster.CountStart(states, min(c.Started, latestStart))
	if err != nil {
		return err
	}
	n.incarnation = paxos.Incarnation(start<<32 | uint64(uint32(n.incarnation)))
	for _, e := range c.File.Endpoints() {
		if len(e.Nodes) == 1 && e.Nodes[0].Roles == cluster.Client {
			n.confined |= paxos.SetOf(paxos.NodeID(e.Nodes[0].ID))
		}
	}
	n.guard = seal.New(seal.Config{Cluster: n.cluster, Group: n.group, Incarnation: n.incarnation,
		Clients: n.confined, Keys: c.Keys, Encrypt: c.File.Encrypt})
	return nil
}

// latestStart bounds what a wrong clock does to the count of starts, which has 32 bits: 16 million
// starts are left.
const latestStart = 1<<32 - 1<<24

// checkSeal completes what ParseFrame returned for a frame, for a node with keys. It leaves frames
// of this host alone, and those that admit drops. If a frame is for another process it forwards it,
// and returns nil: only that process compares the seal, since this one may lack the key.
func (n *Node) checkSeal(l *lane, f *dataplane.Frame, h *paxos.FrameHeader, messages []byte,
	drop paxos.Drop) ([]byte, paxos.Drop) {
	if drop == paxos.DropFrameKind {
		*h, messages, drop = paxos.ParseSealed(f.Data, n.cluster, n.group)
	}
	if drop != paxos.DropNone || n.roles[h.Sender] == 0 || !n.comesFrom(l, f.Peer, h.Sender) ||
		n.routes[h.Sender].ring {
		return messages, drop
	}
	nodes := h.Nodes()
	if nodes&n.here == 0 && (h.Also == 0 || n.routes[h.Destination].forward) {
		n.forward(l, f, h, paxos.FrameHeaderSize+len(messages))
		return nil, drop
	}
	drop = n.guard.Open(f.Data, h)
	p := n.routes[h.Sender].link
	if drop == paxos.DropNone && p != nil {
		p.encrypted = paxos.IsEncrypted(f.Data)
	}
	return messages, drop
}

// checkResumed returns an error if a client with a key of its own is to resume a session that
// another node has opened. Proposers would refuse its values.
func (n *Node) checkResumed(id paxos.NodeID, resume []client.SessionID) error {
	for _, s := range resume {
		if owner := s.Client.Node(); owner != id && n.confined.Has(id) {
			return fmt.Errorf("session %v was opened by node %d, and with keys only that node may "+
				"resume it: do so there, or open new sessions here", s, owner)
		}
	}
	return nil
}

// SetKeys changes the keys of a node that has some. Call it between two cycles.
func (n *Node) SetKeys(keys seal.Keys) { n.guard.SetKeys(keys) }

// loadKeys reads the key file, if there is one, and refuses keys that are not for this endpoint.
func (s *Spec) loadKeys(local cluster.Endpoint) (seal.Keys, error) {
	if s.KeyFile == "" {
		return nil, nil
	}
	keys, err := seal.Load(s.KeyFile)
	if err != nil {
		return nil, err
	}
	id := uint16(keys.Client())
	for _, n := range local.Nodes {
		if id != 0 && (n.ID != id || n.Roles != cluster.Client) {
			return nil, fmt.Errorf("key file %s speaks for client %d alone, and here runs node %d "+
				"(%v): give it the cluster's key, or a client its own with `wirepaxos key client`",
				s.KeyFile, id, n.ID, n.Roles)
		}
	}
	return keys, nil
}

// ReloadKeys reads the key file again, and changes the keys between two cycles. After an error the
// old keys stay.
func (p *Process) ReloadKeys() error {
	if p.spec.KeyFile == "" {
		return errors.New("this process has no key file: start it again with --key FILE")
	}
	keys, err := p.spec.loadKeys(p.endpoint)
	if err != nil {
		return fmt.Errorf("the old keys stay: %w", err)
	}
	var s control.Status
	var encrypted bool
	p.Inspect(func() {
		encrypted = p.node.guard.Encrypts()
		p.node.SetKeys(keys)
		p.node.readPeers(&s, p.node.now)
	})
	if encrypted && !s.Encrypted {
		p.spec.warn(`frames are no longer encrypted: if they should be, give %s the lines `+
			`"send KEY" and "encrypt", and reload it`, p.spec.KeyFile)
	}
	for _, text := range s.EncryptedTooEarly() {
		p.spec.warn("%s", text)
	}
	return nil
}

// sealStatus lists the nodes of other hosts, of all endpoints of the cluster file. It runs on the
// loop.
func (p *Process) sealStatus(endpoints []cluster.Endpoint) (list []control.SealStatus) {
	for _, e := range endpoints {
		for _, n := range e.Nodes {
			id := paxos.NodeID(n.ID)
			if r := &p.node.routes[id]; r.lane != nil && !r.ring {
				list = append(list, control.SealStatus{Node: id, Address: e.Key,
					Heard: p.node.guard.Heard(id)})
			}
		}
	}
	return list
}
