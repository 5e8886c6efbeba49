package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"
)

// Each replica keeps a connection to the others, at the addresses where clients reach them, and
// gets a line a second there: "+NODE HEALTH". So it sees what a client would, and an idle cluster
// writes nothing to its log. Heartbeats are only hints: the log decides who is the primary.
const (
	heartbeatPause   = time.Second
	heartbeatTimeout = 2 * time.Second
)

// health is what a replica can do for clients. It is empty until the first heartbeat.
type health string

const (
	down      health = "down" // it has no quorum, is stopping, or does not answer
	up        health = "up"
	isPrimary health = "primary" // it is up, and the primary
)

func (s *Server) health() health {
	switch agreed, _ := s.primary.get(); {
	case s.quorum.lost() != nil || s.stopping.Load():
		return down
	case agreed.Epoch != 0 && agreed.Node == s.Node:
		return isPrimary
	}
	return up
}

// sendHeartbeats turns the connection into one for heartbeats.
func sendHeartbeats(c *conn, _ [][]byte) error {
	c.closing = true
	// Replicas are not listed as clients. Whoever comes beyond their number still counts as one.
	defer c.heartbeats.Add(-1)
	if c.heartbeats.Add(1) <= mostPeers {
		c.clients.remove(c)
	}
	for ; c.ended.Err() == nil; c.sleep(heartbeatPause) {
		_ = c.SetDeadline(time.Now().Add(heartbeatTimeout))
		if _, err := fmt.Fprintf(c.Conn, "+%d %s\r\n", c.Node, c.health()); err != nil {
			break
		}
	}
	return nil
}

// watchPeer notes the health of another replica until the server ends.
func (s *Server) watchPeer(node uint16) {
	for ; s.ended.Err() == nil; s.sleep(heartbeatPause) {
		s.setHealth(node, s.readHeartbeats(node))
	}
}

// readHeartbeats notes the heartbeats of one connection. It returns the peer's health after that.
func (s *Server) readHeartbeats(node uint16) health {
	c, err := s.dialPeer(s.peers.get(node).address)
	if err != nil {
		return down
	}
	defer c.Close()
	defer context.AfterFunc(s.ended, func() { c.Close() })()
	in := bufio.NewReaderSize(c, 512)
	next := func() string {
		_ = c.SetDeadline(time.Now().Add(heartbeatTimeout))
		line, _ := in.ReadSlice('\n')
		return strings.TrimSpace(string(line))
	}
	fmt.Fprint(c, "SENTINEL HEARTBEAT\r\n")
	for prefix := fmt.Sprintf("+%d ", node); ; {
		line := next()
		if said, ok := strings.CutPrefix(line, prefix); ok {
			s.setHealth(node, health(said))
			continue
		}
		if strings.HasPrefix(line, "-") { // an older replica has no heartbeats
			fmt.Fprintf(c, "SENTINEL CKQUORUM %s\r\n", s.Primary)
			if strings.HasPrefix(next(), "+OK") {
				return up
			}
		}
		return down
	}
}

func (s *Server) dialPeer(address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ended, s.quorum.atLeast(heartbeatTimeout))
	defer cancel()
	if s.TLS {
		// It learns nothing secret, and says nothing that is.
		d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
		return d.DialContext(ctx, "tcp", address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (s *Server) setHealth(node uint16, h health) {
	s.peers.mu.Lock()
	p := s.peers.all[node]
	changed := p.health != h
	p.health = h
	s.peers.mu.Unlock()
	if changed {
		s.choosePrimary()
	}
}
