package udp

import "wirepaxos/dataplane"

// queue holds the frames that wait for Flush.
type queue struct {
	frames []queued // never grows beyond its initial capacity
	spare  []queued // of the same capacity, for sort
	places []int    // by Peer; 0 between two calls of sort
	turns  []dataplane.Peer
}

type queued struct {
	cell   uint32
	peer   dataplane.Peer
	length uint16 // at most maxMTU
}

func newQueue(size, peers int) queue {
	return queue{frames: make([]queued, 0, size), spare: make([]queued, 0, size),
		places: make([]int, peers), turns: make([]dataplane.Peer, 0, peers)}
}

func (q *queue) empty() bool { return len(q.frames) == 0 }

func (q *queue) hasSpace() bool { return len(q.frames) < cap(q.frames) }

func (q *queue) push(cell uint32, peer dataplane.Peer, length int) {
	q.frames = append(q.frames, queued{cell: cell, peer: peer, length: uint16(length)})
}

// sort orders the frames by peer, keeping each peer's frames in order. Peers are ordered by their
// first queued frame.
func (q *queue) sort() {
	q.turns = q.turns[:0]
	for i := range q.frames {
		peer := q.frames[i].peer
		if q.places[peer] == 0 {
			q.turns = append(q.turns, peer)
		}
		q.places[peer]++
	}
	if len(q.turns) == 1 {
		q.places[q.turns[0]] = 0
		return
	}
	next := 0
	for _, peer := range q.turns {
		q.places[peer], next = next, next+q.places[peer]
	}
	sorted := q.spare[:len(q.frames)]
	for _, f := range q.frames {
		sorted[q.places[f.peer]] = f
		q.places[f.peer]++
	}
	for _, peer := range q.turns {
		q.places[peer] = 0
	}
	q.frames, q.spare = sorted, q.frames
}

// drop removes the first n frames.
func (q *queue) drop(n int) { q.frames = q.frames[:copy(q.frames, q.frames[n:])] }
