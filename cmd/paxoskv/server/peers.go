package server

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

// peers knows where clients reach the other replicas. Each of them tells so through the log, as a
// message on a channel that no client hears.
type peers struct {
	mu    sync.Mutex
	all   map[uint16]*peer
	asked chan struct{} // a replica that starts wants to know this one
}

// peer is a replica as this one knows it.
type peer struct {
	node               uint16
	runID              string
	address            string // for clients
	sentinel, readOnly string // its other addresses; "": it has none
	health             health
}

const helloChannel = "__paxoskv__:hello"

// introducePause is how often a replica tells its address, in case that somebody missed it.
const introducePause = time.Minute

// self returns this replica as its peers know it.
func (s *Server) self() peer {
	return peer{s.Node, s.runID(), s.Address, s.SentinelAddress, s.ReadOnlyAddress, s.health()}
}

// hasHost reports whether this replica knows an address that it can tell the others.
func (s *Server) hasHost() bool {
	host, _, _ := net.SplitHostPort(s.Address)
	return host != ""
}

// introduce tells the others this replica's addresses. The first time it asks for theirs.
func (s *Server) introduce() {
	if !s.hasHost() {
		return
	}
	publish := func(format string, args ...any) [][]byte {
		return [][]byte{[]byte("publish"), []byte(helloChannel), fmt.Appendf(nil, format, args...)}
	}
	question := "?"
	for s.ended.Err() == nil {
		// Older replicas ignore a message that does not begin with a number.
		_, err := s.run(&store.Request{Protocol: 2, Commands: [][][]byte{
			publish("%d %s %s", s.Node, s.Address, question),
			publish("ports %d %s %q %q", s.Node, s.runID(), s.SentinelAddress, s.ReadOnlyAddress),
		}}, writes)
		if err != nil {
			s.awaitQuorum()
			continue
		}
		question = ""
		select {
		case <-s.peers.asked:
		case <-time.After(introducePause):
		case <-s.ended.Done():
		}
	}
}

// What is beyond these is ignored.
const (
	longestHello = 1024
	mostPeers    = 256
)

// hear takes what another replica says. It runs between two requests.
func (s *Server) hear(hello string) {
	if len(hello) > longestHello {
		return
	}
	s.peers.mu.Lock()
	defer s.peers.mu.Unlock()
	var said peer
	if strings.HasPrefix(hello, "ports ") {
		_, err := fmt.Sscanf(hello, "ports %d %s %q %q", &said.node, &said.runID, &said.sentinel,
			&said.readOnly)
		if p := s.peers.all[said.node]; p != nil && err == nil {
			p.runID, p.sentinel, p.readOnly = said.runID, said.sentinel, said.readOnly
		}
		return
	}
	var question string
	n, _ := fmt.Sscan(hello, &said.node, &said.address, &question)
	p := s.peers.all[said.node]
	if n < 2 || said.node == s.Node || p == nil && len(s.peers.all) >= mostPeers {
		return
	}
	if p == nil {
		p = &said
		s.peers.all[p.node] = p
		wake(s.primary.changed)
	}
	p.address = said.address
	if question != "" {
		wake(s.peers.asked)
	}
}

// wake signals on a channel with room for one, unless a signal waits there.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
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

// list returns the addresses of the other replicas.
func (p *peers) list() (addresses []string) {
	for _, other := range p.known() {
		addresses = append(addresses, other.address)
	}
	return addresses
}
