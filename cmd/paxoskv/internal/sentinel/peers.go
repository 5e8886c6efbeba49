package sentinel

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// peers has the other replicas. Each announces its addresses through the log: see Hellos.
type peers struct {
	mu  sync.Mutex
	all map[uint16]*peer
}

// peer is a replica as this one knows it.
type peer struct {
	node               uint16
	runID              string
	address            string // for clients
	sentinel, readOnly string // its other addresses; "": it has none
	health             health
}

// id returns the run ID, or a substitute until the replica has announced one.
func (p peer) id() string { return cmp.Or(p.runID, fmt.Sprintf("%040x", p.node)) }

// self returns this replica as its peers know it.
func (s *Sentinel) self() peer {
	agreed, _ := s.primary.get()
	return s.selfUnder(agreed)
}

// selfUnder is self for a caller that holds primary.mu.
func (s *Sentinel) selfUnder(agreed store.Primary) peer {
	return peer{s.Node, s.RunID, s.Address, s.SentinelAddress, s.ReadOnlyAddress, s.health(agreed)}
}

// HasHost reports whether this replica has an address to advertise.
func (s *Sentinel) HasHost() bool {
	host, _, _ := net.SplitHostPort(s.Address)
	return host != ""
}

// Hellos returns the messages that announce this replica's addresses. Peers pass them to Hear. With
// asks, they also request the peers' addresses.
func (s *Sentinel) Hellos(asks bool) []string {
	if !s.HasHost() {
		return nil
	}
	address := fmt.Sprintf("%d %s ", s.Node, s.Address)
	if asks {
		address += "?"
	}
	// Older replicas ignore a message that does not begin with a number.
	return []string{address,
		fmt.Sprintf("ports %d %s %q %q", s.Node, s.RunID, s.SentinelAddress, s.ReadOnlyAddress)}
}

// Longer address announcements and further peers are ignored.
const (
	maxHello = 1024
	MaxPeers = 256
)

// Hear handles a peer's address announcement, and reports whether the peer asks for our addresses.
func (s *Sentinel) Hear(hello string) (asks bool) {
	if len(hello) > maxHello {
		return false
	}
	asks = s.record(hello)
	s.primary.mu.Lock()
	defer s.primary.mu.Unlock()
	s.publishChanges()
	return asks
}

func (s *Sentinel) record(hello string) (asks bool) {
	s.peers.mu.Lock()
	defer s.peers.mu.Unlock()
	var said peer
	if strings.HasPrefix(hello, "ports ") {
		_, err := fmt.Sscanf(hello, "ports %d %s %q %q", &said.node, &said.runID, &said.sentinel,
			&said.readOnly)
		if p := s.peers.all[said.node]; p != nil && err == nil {
			p.runID, p.sentinel, p.readOnly = said.runID, said.sentinel, said.readOnly
		}
		return false
	}
	var question string
	n, _ := fmt.Sscan(hello, &said.node, &said.address, &question)
	p := s.peers.all[said.node]
	if n < 2 || said.node == s.Node || p == nil && len(s.peers.all) >= MaxPeers {
		return false
	}
	if p == nil {
		p = &said
		s.peers.all[p.node] = p
		s.primary.wake()
	}
	p.address = said.address
	return question != ""
}

// known returns the other replicas, by node.
func (p *peers) known() (all []peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(p.all)) {
		all = append(all, *p.all[node])
	}
	return all
}

// get returns another replica. One that has not introduced itself is down.
func (p *peers) get(node uint16) peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *cmp.Or(p.all[node], &peer{node: node, health: down})
}

// IsUp reports whether another replica's heartbeats say that it serves.
func (s *Sentinel) IsUp(node uint16) bool {
	h := s.peers.get(node).health
	return h == up || h == isPrimary
}

// Addresses returns the addresses of the other replicas.
func (s *Sentinel) Addresses() (addresses []string) {
	for _, other := range s.peers.known() {
		addresses = append(addresses, other.address)
	}
	return addresses
}
