package node

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/seal"
)

// answerFounding answers a node that asks for the cluster. It runs on the loop.
func (n *Node) answerFounding(l *lane, f *dataplane.Frame) {
	h, _, drop := l.readFounding(f, n.group, n.guard)
	if drop != paxos.DropNone {
		n.drop(l, f.Peer, drop)
	} else if !h.Answer { // an answer is a late one to this node's questions
		l.replyFounding(f, h, n.charter, n.guard)
	}
}

// readFounding is found.Read. An IP address that is not listed counts only with keys: anybody on
// the Internet may have sent the frame.
func (l *lane) readFounding(f *dataplane.Frame, group paxos.Group,
	g *seal.Guard) (found.Header, []byte, paxos.Drop) {
	if g == nil && f.Peer == l.unknown && l.roamer.Source(f).IP.IsValid() {
		return found.Header{}, nil, paxos.DropSource
	}
	return found.Read(f.Data, group, g)
}

// replyFounding answers a question at the address that it came from, and remembers nothing.
func (l *lane) replyFounding(question *dataplane.Frame, h found.Header, status []byte,
	g *seal.Guard) {
	if question.Peer != l.unknown || l.roamer.SetPeerAddr(l.unknown, l.roamer.Source(question)) {
		l.sendFounding(question.Peer, h.Reply(), status, g)
	}
}

// sendFounding sends a founding frame at once. If the port has no room, the next question makes up
// for it.
func (l *lane) sendFounding(to dataplane.Peer, h found.Header, status []byte, g *seal.Guard) {
	one := l.founding[:]
	if l.port.MTU() < found.FrameSize || l.port.Alloc(one) == 0 {
		return
	}
	one[0].Peer, one[0].Data = to, found.Write(one[0].Data, h, status, g)
	if l.port.TxBurst(one) == 0 {
		l.port.Free(one)
	}
	l.port.Flush() // before the peer of unknown addresses gets another one
}
