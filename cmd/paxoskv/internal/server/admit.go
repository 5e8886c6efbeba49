package server

import (
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/internal/sys"
)

// door admits connections. It keeps them within maxclients and within their share of the limit on
// open files, and logs when it begins and ceases to refuse them.
type door struct {
	handshakes atomic.Int64 // refused TLS clients that have not got their error yet

	mu      sync.Mutex // also guards endpoint.admitted
	sockets int        // admitted on all ports, including the peers' heartbeats
	full    *endpoint  // the last to refuse a client; nil once the end is logged
	why     string     // it did
	since   time.Time  // of the first refusal
	last    time.Time  // of the latest refusal
	refused int        // since the first
}

// maxClients returns the limit in force for an endpoint.
func (s *Server) maxClients(at *endpoint) int { return s.maxClientsWith(at, s.readFiles()) }

func (s *Server) maxClientsWith(at *endpoint, files sys.Files) int {
	share := min(files.Clients, s.maxConnections())
	if at == &s.sentinelPort { // its clients need no password, so they must not take all
		share /= 2
	}
	return min(int(s.limits.Load().clients), share)
}

// maxConnections returns how many connections the memory allows on all ports.
func (s *Server) maxConnections() int {
	if s.limits.Load().hasClients {
		return math.MaxInt
	}
	return s.buffers.maxConnections()
}

func (s *Server) accept(l net.Listener, to *endpoint) {
	for {
		c, err := l.Accept()
		switch {
		case s.ended.Err() != nil:
			if err == nil {
				c.Close()
			}
			return
		case err != nil: // most likely, no file descriptor is left
			s.noteRefusal(to, 0, err.Error())
			s.sleep(100 * time.Millisecond)
			continue
		}
		files := s.readFiles()
		if why := s.admit(to, files); why != "" {
			to.stats.refused.Add(1)
			s.noteRefusal(to, 1, why)
			s.refuse(c, files)
			continue
		}
		s.running.Go(func() { s.serve(c, to) })
	}
}

// admit counts a new connection, or returns why there is no room for it.
func (s *Server) admit(to *endpoint, files sys.Files) (why string) {
	s.door.mu.Lock()
	defer s.door.mu.Unlock()
	why = s.whyFull(to, files)
	if why == "" {
		s.door.sockets++
		to.admitted++
		s.buffers.connections.Add(1)
	}
	return why
}

// whyFull returns "" if an endpoint has room for a client. The caller holds door.mu.
func (s *Server) whyFull(at *endpoint, files sys.Files) string {
	isShort := s.door.sockets >= min(files.Clients, s.maxConnections()) ||
		at.admitted >= s.maxClientsWith(at, files)
	switch limit := s.limits.Load().clients; {
	case int64(at.admitted) >= limit:
		return fmt.Sprintf("%d are connected, and --maxclients is %d. Look for leaked connections "+
			"with CLIENT LIST, close idle ones with --idle-timeout, or raise the limit",
			at.admitted, limit)
	case s.maxConnections() < files.Clients && isShort:
		return fmt.Sprintf("%d are connected, and %s of memory allow no more. Look for leaked "+
			"connections with CLIENT LIST, close idle ones with --idle-timeout, add memory, or set "+
			"--maxclients",
			s.door.sockets, human(int(s.buffers.processMemory.Load())))
	case isShort:
		return fmt.Sprintf("%d are connected, and the limit of %d open files allows no more. Look "+
			"for leaked connections with CLIENT LIST, close idle ones with --idle-timeout, or "+
			"raise the limit (ulimit -n, LimitNOFILE)", s.door.sockets, files.Limit)
	}
	return ""
}

// unlist stops counting a connection as a client. It may be called again.
func (c *conn) unlist() {
	if c.clients.remove(c) {
		c.releaseInput()
		c.server.door.mu.Lock()
		defer c.server.door.mu.Unlock()
		c.admitted--
		c.server.buffers.connections.Add(-1)
	}
}

// leave gives up the place of a closed connection.
func (c *conn) leave() {
	c.unlist()
	c.server.door.mu.Lock()
	defer c.server.door.mu.Unlock()
	c.server.door.sockets--
}

// refuse sends Redis's error and closes the connection. With TLS that takes a handshake, which
// holds a descriptor of the reserve. If too many are in progress, the client gets no error.
func (s *Server) refuse(c net.Conn, files sys.Files) {
	tell := func() {
		_ = c.SetDeadline(time.Now().Add(time.Second))
		_, _ = io.WriteString(c, "-ERR max number of clients reached\r\n")
		c.Close()
	}
	switch {
	case !s.TLS:
		tell() // a new socket has room for it
	case s.door.handshakes.Load() >= 2*int64(files.Operators):
		c.Close()
	default:
		s.door.handshakes.Add(1)
		s.running.Go(func() {
			defer s.door.handshakes.Add(-1)
			tell()
		})
	}
}

// noteRefusal counts refused clients, and logs the first refusal of a series.
func (s *Server) noteRefusal(at *endpoint, clients int, why string) {
	d := &s.door
	d.mu.Lock()
	first := d.full == nil
	d.full, d.why, d.last = at, refusing+why, time.Now()
	if first {
		d.since, d.refused = d.last, 0
	}
	d.refused += clients
	line := d.why
	d.mu.Unlock()
	if first {
		s.Warn("%s", line)
	}
}

const refusing = "new clients are refused: "

// whyRefusing returns the warning for the status during a series of refusals, or if the next client
// would begin one. Otherwise it returns "".
func (s *Server) whyRefusing() string {
	d, files := &s.door, s.readFiles()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full != nil {
		return d.why
	}
	if why := s.whyFull(&s.endpoint, files); why != "" {
		return refusing + why
	}
	return ""
}

// refusalGap is the time without a refusal that ends a series. A replica that hovers at its limit
// thus logs no line for each client.
const refusalGap = 3 * time.Second

// noteRoom logs the end of a series of refusals.
func (s *Server) noteRoom(now time.Time) {
	d, line := &s.door, ""
	d.mu.Lock()
	if d.full != nil && now.Sub(d.last) >= refusalGap && s.whyFull(d.full, s.readFiles()) == "" {
		line = fmt.Sprintf("new clients are accepted again after %v; %d were refused",
			now.Sub(d.since).Round(time.Second), d.refused)
		d.full = nil
	}
	d.mu.Unlock()
	if line != "" && s.info != nil {
		s.info(line)
	}
}
