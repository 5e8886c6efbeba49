package storage

import (
	"math/bits"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/ring"
)

// Held queues the messages of a durable acceptor until their group commit is on disk. It copies
// their Data, because the acceptor's memory changes in its next step. When it is full it drops and
// counts messages, as the network might.
type Held struct {
	messages []paxos.Message
	waits    []wait // of each message
	first    int    // index of the oldest waiting message
	data     ring.Ring
	Lost     uint64 // messages dropped because the queue was full
}

// wait says when a message may leave, and which bytes it frees.
type wait struct {
	position uint64 // WAL position
	end      uint64 // of its record in Held.data
}

// NewHeld allocates a queue for a number of messages, with at least size bytes for their Data.
func NewHeld(messages, size int) *Held {
	return &Held{messages: make([]paxos.Message, 0, messages), waits: make([]wait, 0, messages),
		data: ring.New(1 << bits.Len(uint(max(size, 64)-1)))}
}

// Len returns the number of messages that wait.
func (h *Held) Len() int { return len(h.messages) - h.first }

// Position returns the WAL position that the oldest message waits for. The queue must not be empty.
func (h *Held) Position() uint64 { return h.waits[h.first].position }

// Hold keeps copies of messages until the log is on disk up to a position, which never decreases.
func (h *Held) Hold(list []paxos.Message, position uint64) {
	if len(h.messages)+len(list) > cap(h.messages) {
		n := copy(h.messages, h.messages[h.first:])
		copy(h.waits, h.waits[h.first:])
		h.messages = h.messages[:n]
		h.waits = h.waits[:n]
		h.first = 0
	}
	var original, kept []byte // Data of the previous message, and its copy
	for i := range list {
		m := &list[i]
		if !sameMemory(m.Data, original) {
			if !h.data.Fits(len(m.Data)) {
				h.Lost++
				continue
			}
			original = m.Data
			kept = h.data.Get(h.data.Put(0, m.Data), uint32(len(m.Data)))
		}
		k := len(h.messages)
		if k == cap(h.messages) {
			h.Lost += uint64(len(list) - i)
			return
		}
		h.messages = h.messages[:k+1]
		h.messages[k] = *m
		h.messages[k].Data = kept
		h.waits = append(h.waits, wait{position, h.data.End()})
	}
}

func sameMemory(a, b []byte) bool {
	return len(a) == len(b) && len(a) > 0 && &a[0] == &b[0]
}

// Take removes and returns the messages that waited for at most this WAL position. They are valid
// until the next Hold, and their Data until the next Take.
func (h *Held) Take(written uint64) []paxos.Message {
	h.data.Release()
	from := h.first
	for h.first < len(h.messages) && h.waits[h.first].position <= written {
		h.data.FreeTo(h.waits[h.first].end)
		h.first++
	}
	return h.messages[from:h.first]
}
