package replica

import "wirepaxos/paxos/internal/shell/call"

// chunkBytes leaves at most a quarter of a chunk unused.
const chunkBytes = 4 * call.MaxLongValue

// chunks has the open commands of a Stream, one behind the other. The chunk that was freed last is
// used next, so the commands take no more memory and cache than their bytes.
type chunks struct {
	last *chunk // takes the next command; nil: there was none
	free *chunk // a stack
}

type chunk struct {
	data []byte
	open int    // commands
	next *chunk // in chunks.free
}

// add copies a command that fits a frame, and its tag. It returns the data of its call, and the
// chunk for release.
func (c *chunks) add(command, tag []byte) ([]byte, *chunk) {
	if c.last == nil || len(c.last.data)+kindSize+len(command)+len(tag) > chunkBytes {
		c.last = c.take()
	}
	k := c.last
	at := len(k.data)
	k.data = append(append(k.data, kindCommand), command...)
	if tag != nil {
		k.data = append(k.data, tag...)
	}
	k.open++
	return k.data[at:], k
}

func (c *chunks) take() *chunk {
	k := c.free
	if k == nil {
		return &chunk{data: make([]byte, 0, chunkBytes)}
	}
	c.free = k.next
	return k
}

// release says that a command of a chunk has ended.
func (c *chunks) release(k *chunk) {
	k.open--
	if k.open > 0 {
		return
	}
	k.data = k.data[:0]
	if k != c.last {
		k.next = c.free
		c.free = k
	}
}
