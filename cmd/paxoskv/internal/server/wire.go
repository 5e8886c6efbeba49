package server

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// sender writes to a socket without waiting. It is not safe for concurrent use.
type sender struct {
	raw   syscall.RawConn       // nil before the first send, and after the descriptor has changed
	write func(fd uintptr) bool // made once, so that send does not allocate
	data  []byte
	sent  int
}

// send returns how many bytes the socket took. It leaves errors to the next blocking write.
func (s *sender) send(to net.Conn, b []byte) int {
	if s.raw == nil {
		socket, ok := to.(syscall.Conn)
		if !ok {
			return 0
		}
		raw, err := socket.SyscallConn()
		if err != nil {
			return 0
		}
		s.raw, s.write = raw, func(fd uintptr) bool {
			s.sent, _ = unix.Write(int(fd), s.data)
			return true
		}
	}
	s.data, s.sent = b, 0
	_ = s.raw.Write(s.write)
	s.data = nil
	return max(s.sent, 0)
}

// tlsSocket is the socket beneath TLS. TLS cannot resume a partial write, so a write that must not
// wait keeps the rest of its records here.
type tlsSocket struct {
	*net.TCPConn
	noWait atomic.Bool

	mu     sync.Mutex
	sender sender
	unsent []byte
}

// tlsListener accepts TLS connections over a tlsSocket. Listener is a TCP listener.
type tlsListener struct {
	net.Listener
	config *tls.Config
}

func (l tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tls.Server(&tlsSocket{TCPConn: c.(*net.TCPConn)}, l.config), nil
}

// Write writes b after the unsent bytes. With noWait it keeps the bytes that do not fit.
func (s *tlsSocket) Write(b []byte) (int, error) {
	if s.noWait.Load() {
		if !s.mu.TryLock() {
			return 0, net.ErrClosed // only conn.Close meets another writer
		}
		defer s.mu.Unlock()
		sent := 0
		if len(s.unsent) == 0 {
			sent = s.sender.send(s.TCPConn, b)
		}
		s.unsent = append(s.unsent, b[sent:]...)
		return len(b), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unsent) > 0 {
		if _, err := s.TCPConn.Write(s.unsent); err != nil {
			return 0, err
		}
		s.unsent = nil
	}
	if len(b) == 0 {
		return 0, nil
	}
	return s.TCPConn.Write(b)
}

func (s *tlsSocket) isFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsent) > 0
}

// sendNow writes the start of b without waiting, and returns its length. Unless done is true, the
// caller must continue with sendAll, even if no byte of b is left.
func (c *conn) sendNow(b []byte) (n int, done bool) {
	socket := c.socket()
	secure, ok := socket.(*tlsSocket)
	if !ok {
		n = c.sender.send(socket, b)
		return n, n == len(b)
	}
	secure.noWait.Store(true)
	defer secure.noWait.Store(false)
	for n < len(b) {
		more, err := c.Conn.Write(b[n:min(len(b), n+maxBurst)])
		n += more
		if err != nil || secure.isFull() {
			return n, false
		}
	}
	return n, true
}

// sendAll writes b, and waits for the client if necessary.
func (c *conn) sendAll(b []byte) (err error) {
	if len(b) == 0 {
		_, err = c.socket().Write(nil) // flushes a tlsSocket
	} else {
		_, err = c.Conn.Write(b)
	}
	return err
}

// Close closes the connection. It never waits for the client to take the final alert of TLS.
func (c *conn) Close() error {
	if secure, ok := c.socket().(*tlsSocket); ok {
		secure.noWait.Store(true)
	}
	return c.Conn.Close()
}

// socket returns the connection without its TLS and read-only wrappers.
func (c *conn) socket() net.Conn {
	n := c.Conn
	if readOnly, ok := n.(readOnlyConn); ok {
		n = readOnly.Conn
	}
	if secure, ok := n.(*tls.Conn); ok {
		n = secure.NetConn()
	}
	return n
}
