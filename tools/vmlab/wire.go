package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// wire is an Ethernet switch between NICs of the guest. A datagram on a Unix socket is a frame. The
// switch knows the MAC of each port; it sends frames for other addresses to all ports. If a guest
// does not read, its port queues wireQueue frames and then drops.
type wire struct {
	ports              []*wirePort
	receivers, senders sync.WaitGroup
}

// Limits of a port.
const (
	wireQueue = 8192
	wireFrame = 2048
)

type wirePort struct {
	mac       net.HardwareAddr
	conn      *net.UnixConn
	near, far string // the paths of our socket and of the guest's
	queue     chan []byte
	in        atomic.Uint64
	dropped   atomic.Uint64
}

// newWire returns a running switch with a port for each NIC, and its sockets in folder.
func newWire(folder string, nics []machineNIC) (*wire, error) {
	w := &wire{}
	for _, n := range nics {
		mac, err := net.ParseMAC(n.mac)
		if err != nil {
			return nil, err
		}
		p := &wirePort{mac: mac, queue: make(chan []byte, wireQueue),
			near: filepath.Join(folder, "wire-"+n.name), far: filepath.Join(folder, "nic-"+n.name)}
		p.conn, err = net.ListenUnixgram("unixgram",
			&net.UnixAddr{Name: p.near, Net: "unixgram"})
		if err != nil {
			w.close()
			return nil, fmt.Errorf("the wire's socket: %w", err)
		}
		// Best effort: a sender waits anyway when a buffer is full.
		_ = p.conn.SetReadBuffer(4 << 20)
		_ = p.conn.SetWriteBuffer(4 << 20)
		w.ports = append(w.ports, p)
	}
	for _, p := range w.ports {
		w.receivers.Go(func() { w.receive(p) })
		w.senders.Go(p.send)
	}
	return w, nil
}

// receive forwards what a NIC sends, until the socket is closed.
func (w *wire) receive(from *wirePort) {
	buffer := make([]byte, wireFrame)
	for {
		n, err := from.conn.Read(buffer)
		if err != nil {
			return
		}
		if n < 14 {
			continue // no Ethernet header
		}
		from.in.Add(1)
		frame := bytes.Clone(buffer[:n])
		if to := w.find(frame[:6]); to != nil {
			to.put(frame)
			continue
		}
		for _, to := range w.ports {
			if to != from {
				to.put(frame)
			}
		}
	}
}

func (w *wire) find(mac []byte) *wirePort {
	for _, p := range w.ports {
		if bytes.Equal(p.mac, mac) {
			return p
		}
	}
	return nil
}

func (p *wirePort) put(frame []byte) {
	select {
	case p.queue <- frame:
	default:
		p.dropped.Add(1)
	}
}

// send sends the queued frames to the NIC; a write waits while the guest does not read.
func (p *wirePort) send() {
	to := &net.UnixAddr{Name: p.far, Net: "unixgram"}
	for frame := range p.queue {
		_, _ = p.conn.WriteToUnix(frame, to) // fails before the guest runs, and after
	}
}

// close stops the switch and waits for its goroutines.
func (w *wire) close() {
	for _, p := range w.ports {
		p.conn.Close()    // ends receive, and a write that waits
		os.Remove(p.near) // for the wire of the next machine
		os.Remove(p.far)
	}
	w.receivers.Wait() // they put into all queues
	for _, p := range w.ports {
		close(p.queue)
	}
	w.senders.Wait()
}

// carried returns how many frames the switch received, and how many it dropped because a queue was
// full.
func (w *wire) carried() (in, dropped uint64) {
	for _, p := range w.ports {
		in += p.in.Load()
		dropped += p.dropped.Load()
	}
	return in, dropped
}
