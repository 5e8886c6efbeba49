package session

import (
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Replies collects the statuses of values for each client node, and sends them once a burst.
type Replies struct {
	to       [wire.MaxNodes]replyList
	nodes    wire.NodeSet // with something to send
	maxBytes int          // bytes of Data in one Reply
	leader   wire.NodeID  // that each Reply names
}

type replyList struct {
	data []byte
	last wire.ReplyRange
}

func NewReplies(mtu int) Replies { return Replies{maxBytes: wire.Capacity(wire.KindReply, mtu)} }

// SetLeader sets the leader that replies name.
func (r *Replies) SetLeader(id wire.NodeID) { r.leader = id }

// Add records the status of one value. The list is allocated from the outbox's arena.
func (r *Replies) Add(v *wire.Value, status wire.Status, out *outbox.Outbox) {
	node := v.Node
	t := &r.to[node]
	last := &t.last
	if last.Count > 0 && last.Client == v.Client && last.Status == status &&
		last.First+uint64(last.Count) == v.Sequence &&
		last.Generation == v.Generation && last.Count < wire.SessionSpan {
		last.Count++
		return
	}
	if last.Count > 0 {
		r.close(t)
		if len(t.data) == r.maxBytes {
			r.send(node, 0, out)
		}
	}
	if t.data == nil {
		t.data = out.Bytes(r.maxBytes)
		if t.data == nil {
			return // the client sends the value again
		}
		t.data = t.data[:0]
		r.nodes |= wire.SetOf(node)
	}
	*last = wire.ReplyRange{Client: v.Client, First: v.Sequence, Count: 1, Status: status,
		Generation: v.Generation}
}

func (r *Replies) close(t *replyList) {
	n := len(t.data)
	t.data = t.data[:n+wire.ReplyEntrySize]
	wire.PutReplyRange(t.data[n:], t.last)
	t.last.Count = 0
}

func (r *Replies) send(node wire.NodeID, watermark wire.Instance, out *outbox.Outbox) {
	m := out.Send(wire.KindReply, node)
	m.Instance = watermark
	m.Leader = r.leader
	m.Data = r.to[node].data
	r.to[node].data = nil
}

// Flush sends everything that was added.
func (r *Replies) Flush(watermark wire.Instance, out *outbox.Outbox) {
	for ; r.nodes != 0; r.nodes &= r.nodes - 1 {
		node := r.nodes.Least()
		t := &r.to[node]
		if t.last.Count > 0 {
			r.close(t)
		}
		if len(t.data) > 0 {
			r.send(node, watermark, out)
		}
		t.data = nil
	}
}
