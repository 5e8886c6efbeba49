// Package loopback lets a server on 127.0.0.1 also serve clients for which localhost is ::1.
package loopback

import (
	"errors"
	"net"
	"strconv"
	"sync"
)

// Twin listens on ::1 at the port of a listener on 127.0.0.1. It returns nil for any other
// listener, on a machine without IPv6, and if that port is taken.
func Twin(l net.Listener) net.Listener {
	at := l.Addr().(*net.TCPAddr)
	if !at.IP.Equal(net.IPv4(127, 0, 0, 1)) {
		return nil
	}
	twin, _ := net.Listen("tcp", net.JoinHostPort("::1", strconv.Itoa(at.Port)))
	return twin
}

// WithTwin returns a listener that accepts the connections of l and those of its Twin.
func WithTwin(l net.Listener) net.Listener {
	twin := Twin(l)
	if twin == nil {
		return l
	}
	p := &pair{Listener: l, twin: twin, results: make(chan result), closed: make(chan struct{})}
	go p.forward(l)
	go p.forward(twin)
	return p
}

type pair struct {
	net.Listener
	twin    net.Listener
	results chan result
	closed  chan struct{}
	once    sync.Once
}

type result struct {
	conn net.Conn
	err  error
}

func (p *pair) forward(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case p.results <- result{conn, err}:
		case <-p.closed:
			if err == nil {
				conn.Close()
			}
			return
		}
	}
}

func (p *pair) Accept() (net.Conn, error) {
	select {
	case r := <-p.results:
		return r.conn, r.err
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pair) Close() error {
	p.once.Do(func() { close(p.closed) })
	return errors.Join(p.Listener.Close(), p.twin.Close())
}
