package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"wirepaxos/internal/wait"
)

// etcdWire carries messages between the nodes, which the library leaves to its user. A connection
// goes one way. The loop itself writes, all messages of a round to a node at once, since a
// goroutine in between would cost a wake-up. Readers never wait for the loop, so that two loops
// that write to each other cannot block.
type etcdWire struct {
	to      []etcdLine    // by id-1; our own is unused
	arrived chan struct{} // holds a token when there are messages to take
	up      atomic.Int32

	mu    sync.Mutex
	inbox []*pb.Message
}

// etcdLine is the connection to one node.
type etcdLine struct {
	conn   net.Conn // owned by the loop; nil until connected
	opened chan net.Conn
	buffer []byte // length, message, length, message
	due    bool   // the buffer has more than commit index updates
}

const (
	lengthBytes   = 4
	largestFrame  = 64 << 20
	dialPause     = 5 * time.Millisecond
	readerBuffer  = 256 << 10
	messagesAhead = 64 // of a reader's largest burst
)

func openEtcdWire(cfg nodeConfig) (*etcdWire, error) {
	listener, err := cfg.TLS.listen(cfg.address())
	if err != nil {
		return nil, err
	}
	w := &etcdWire{to: make([]etcdLine, len(cfg.Addresses)),
		arrived: make(chan struct{}, 1)}
	for i, address := range cfg.Addresses {
		if i+1 == cfg.ID {
			continue
		}
		w.to[i].opened = make(chan net.Conn, 1)
		go w.dial(&w.to[i], address, cfg.TLS)
	}
	go w.accept(listener)
	return w, nil
}

// dial tries until it has a connection.
func (w *etcdWire) dial(line *etcdLine, address string, tls credentials) {
	for {
		conn, err := tls.dial(address)
		if err == nil {
			line.opened <- conn
			w.up.Add(1)
			wait.Wake(w.arrived)
			return
		}
		time.Sleep(dialPause)
	}
}

func (w *etcdWire) accept(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		w.up.Add(1)
		wait.Wake(w.arrived)
		go w.read(conn)
	}
}

// connected reports whether there is a connection to and from every other node.
func (w *etcdWire) connected() bool { return int(w.up.Load()) == 2*(len(w.to)-1) }

// read forwards the messages of a connection to the loop, in bursts.
func (w *etcdWire) read(conn net.Conn) {
	in := bufio.NewReaderSize(conn, readerBuffer)
	var burst []*pb.Message
	var frame []byte
	for {
		var length [lengthBytes]byte
		if _, err := io.ReadFull(in, length[:]); err != nil {
			return // the other node has ended
		}
		n := binary.LittleEndian.Uint32(length[:])
		if n > largestFrame {
			return
		}
		if uint32(cap(frame)) < n {
			frame = make([]byte, n)
		}
		frame = frame[:n]
		if _, err := io.ReadFull(in, frame); err != nil {
			return
		}
		m := &pb.Message{}
		if proto.Unmarshal(frame, m) != nil {
			return
		}
		burst = append(burst, m)
		if in.Buffered() < lengthBytes || len(burst) == messagesAhead {
			w.hand(burst)
			burst = burst[:0]
		}
	}
}

func (w *etcdWire) hand(burst []*pb.Message) {
	w.mu.Lock()
	w.inbox = append(w.inbox, burst...)
	w.mu.Unlock()
	wait.Wake(w.arrived)
}

// take appends the received messages to messages.
func (w *etcdWire) take(messages []*pb.Message) []*pb.Message {
	w.mu.Lock()
	defer w.mu.Unlock()
	messages = append(messages, w.inbox...)
	clear(w.inbox)
	w.inbox = w.inbox[:0]
	return messages
}

// send adds a message to the buffer of its node, or drops it if there is no connection yet: the
// protocol retransmits it.
func (w *etcdWire) send(m *pb.Message) {
	line := &w.to[m.GetTo()-1]
	if line.conn == nil {
		select {
		case line.conn = <-line.opened:
		default:
			return
		}
	}
	line.due = line.due || m.GetType() != pb.MsgApp || len(m.GetEntries()) > 0
	at := len(line.buffer)
	line.buffer = append(line.buffer, make([]byte, lengthBytes)...)
	var err error
	line.buffer, err = (proto.MarshalOptions{}).MarshalAppend(line.buffer, m)
	if err != nil {
		panic(fmt.Sprintf("peers: a message of etcd/raft cannot be encoded: %v", err))
	}
	binary.LittleEndian.PutUint32(line.buffer[at:], uint32(len(line.buffer)-at-lengthBytes))
}

// flush writes the buffers, one write a node. A commit index update waits for the next append or
// heartbeat, since no client waits for it.
func (w *etcdWire) flush() error {
	for i := range w.to {
		line := &w.to[i]
		if !line.due {
			continue
		}
		_, err := line.conn.Write(line.buffer)
		line.buffer, line.due = line.buffer[:0], false
		if err != nil {
			return fmt.Errorf("node %d cannot be reached any more: %w", i+1, err)
		}
	}
	return nil
}
