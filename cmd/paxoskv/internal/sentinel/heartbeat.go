package sentinel

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/resp"
)

// Each replica keeps a connection to the others, at the addresses where clients reach them, and
// gets a line a second there: "+NODE HEALTH". So it sees what a client would, and an idle cluster
// writes nothing to its log. Heartbeats are only hints: the log decides who is the primary.
const (
	heartbeatInterval = time.Second
	heartbeatTimeout  = 2 * time.Second
)

// health is what a replica can do for clients. It is empty until the first heartbeat.
type health string

const (
	down      health = "down" // it has no quorum, is stopping, or does not answer
	up        health = "up"
	isPrimary health = "primary" // it is up, and the primary
)

func (s *Sentinel) health(agreed store.Primary) health {
	switch {
	case s.Lost() != nil || s.Stopping.Load():
		return down
	case agreed.Epoch != 0 && agreed.Node == s.Node:
		return isPrimary
	}
	return up
}

// SendHeartbeats answers SENTINEL HEARTBEAT, until the connection or the server ends.
func (s *Sentinel) SendHeartbeats(c net.Conn) {
	for ; s.ended.Err() == nil; s.sleep(heartbeatInterval) {
		_ = c.SetDeadline(time.Now().Add(heartbeatTimeout))
		if _, err := fmt.Fprintf(c, "+%d %s\r\n", s.Node, s.self().health); err != nil {
			return
		}
	}
}

// watchPeer tracks a peer's health until the server stops.
func (s *Sentinel) watchPeer(node uint16) {
	for ; s.ended.Err() == nil; s.sleep(heartbeatInterval) {
		s.setHealth(node, s.readHeartbeats(node))
	}
}

// readHeartbeats records heartbeats until the connection ends, and returns the peer's health then.
func (s *Sentinel) readHeartbeats(node uint16) health {
	address, prefix := s.peers.get(node).address, fmt.Sprintf("+%d ", node)
	last := s.ask(address, "HEARTBEAT", func(line string) bool {
		said, ok := strings.CutPrefix(line, prefix)
		if ok {
			s.setHealth(node, health(said))
		}
		return ok
	})
	if strings.HasPrefix(last, "-ERR max number of clients") { // it runs, and serves those it has
		return up
	}
	return down
}

// FullDisk returns a peer whose disk is full, or 0. It asks over TCP, since the log is blocked.
func (s *Sentinel) FullDisk() (node uint16) {
	for _, p := range s.peers.known() {
		if s.ask(p.address, "DISK", nil) == ":1" {
			return p.node
		}
	}
	return 0
}

// ask sends a SENTINEL subcommand to a peer, and passes each reply line to take. It returns the
// first line that take rejects, the first line if take is nil, or "" after an error.
func (s *Sentinel) ask(address, subcommand string, take func(line string) bool) string {
	c, err := s.dialPeer(address)
	if err != nil {
		return ""
	}
	defer c.Close()
	defer context.AfterFunc(s.ended, func() { c.Close() })()
	fmt.Fprintf(c, "SENTINEL %s\r\n", subcommand)
	for in := (resp.Reader{Reader: bufio.NewReaderSize(c, 512)}); ; {
		_ = c.SetDeadline(time.Now().Add(heartbeatTimeout))
		line, err := in.Line()
		if err != nil || take == nil || !take(line) {
			return line
		}
	}
}

func (s *Sentinel) dialPeer(address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ended, s.Timeout(heartbeatTimeout))
	defer cancel()
	if s.TLS {
		// No secrets are exchanged, so the certificate is not verified.
		d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
		return d.DialContext(ctx, "tcp", address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (s *Sentinel) setHealth(node uint16, h health) {
	s.peers.mu.Lock()
	p := s.peers.all[node]
	changed := p.health != h
	p.health = h
	s.peers.mu.Unlock()
	if changed {
		s.ChoosePrimary()
	}
}
