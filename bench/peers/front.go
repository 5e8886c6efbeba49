package main

import (
	"encoding/binary"
	"io"
	"net"
	"sync"

	"wirepaxos/dataplane"
)

const (
	nameBytes = 8         // of the request ID, which starts a value and is its reply
	slabBytes = 512 << 10 // values are read into slabs, and are not copied from there
)

// front is a node's side of the client's connection, which the libraries leave to their users. It
// proposes all values of a read together, and answers all that were applied together in one write.
type front struct {
	mu      sync.Mutex
	conn    net.Conn // nil: no client has come to this node
	answers []byte
	count   uint64 // of all answers
}

// serve accepts one client, and returns when its connection or the listener is closed.
func (f *front) serve(listener net.Listener, propose func(values [][]byte)) {
	conn, err := listener.Accept() // TCP_NODELAY is Go's default
	if err != nil {
		return
	}
	defer conn.Close()
	f.mu.Lock()
	f.conn = conn
	f.mu.Unlock()
	readValues(conn, propose)
}

// readValues calls propose after each read that completes values, until the input ends or has an
// impossible length. propose may keep the values, but not their list.
func readValues(in io.Reader, propose func(values [][]byte)) {
	var rest []byte // read and not yet proposed; after it the slab is free
	var values [][]byte
	for {
		if cap(rest) < lengthBytes+maxSize {
			rest = append(make([]byte, 0, slabBytes), rest...)
		}
		n, err := in.Read(rest[len(rest):cap(rest)])
		if err != nil {
			return
		}
		for rest, values = rest[:len(rest)+n], values[:0]; len(rest) >= lengthBytes; {
			size := binary.LittleEndian.Uint32(rest)
			if size < minSize || size > maxSize {
				return
			}
			end := lengthBytes + int(size)
			if len(rest) < end {
				break
			}
			values, rest = append(values, rest[lengthBytes:end:end]), rest[end:]
		}
		if len(values) > 0 {
			propose(values)
		}
	}
}

// applied answers n entries that this node's state machine has applied. value returns nothing for
// an entry that is not the client's.
func (f *front) applied(n int, value func(i int) []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conn == nil {
		return
	}
	f.answers = f.answers[:0]
	for i := range n {
		if v := value(i); len(v) >= nameBytes {
			f.answers = append(f.answers, v[:nameBytes]...)
		}
	}
	f.count += uint64(len(f.answers) / nameBytes)
	if len(f.answers) > 0 {
		_, _ = f.conn.Write(f.answers) // the client counts what it does not get
	}
}

// progress returns the number of answered values, and the time at which it holds.
func (f *front) progress() (answered uint64, now int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count, dataplane.Now()
}
