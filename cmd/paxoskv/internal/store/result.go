package store

import "encoding/binary"

// Result is a decoded result of Apply or Read on an Indexed store. In the encoding, the replies are
// followed by their sizes, the byte length of the sizes and the feature level, as little-endian
// uint32.
type Result struct {
	Database   int // selected after the request
	Unfinished bool
	Level      uint32 // feature level at which the request ran
	Replies    []byte

	sizes []byte
	whole []byte
}

// ResultOf returns the parts of a result, without a copy.
func ResultOf(b []byte) Result {
	end := len(b) - 8
	start := end - int(binary.LittleEndian.Uint32(b[end:]))
	return Result{int(b[0] &^ Unfinished), b[0]&Unfinished != 0,
		binary.LittleEndian.Uint32(b[end+4:]), b[1:start:start], b[start:end:end], b}
}

// Recycle lets later replies use the memory of a large result. Nothing may read its replies again.
func (r *Result) Recycle() {
	if n := cap(r.whole); n > minRecycled && n <= maxRecycled {
		recycled.Put(new(r.whole))
	}
	r.whole = nil
}

// Len returns the number of replies, counting a transaction's array header as one. It is 0 if a
// single reply covers the whole request, as for an aborted transaction.
func (r *Result) Len() int { return len(r.sizes) / 4 }

// Take removes the first n replies and returns them.
func (r *Result) Take(n int) (replies []byte) {
	size := 0
	for i := range n {
		size += int(binary.LittleEndian.Uint32(r.sizes[4*i:]))
	}
	replies, r.Replies, r.sizes = r.Replies[:size:size], r.Replies[size:], r.sizes[4*n:]
	return replies
}

// Add appends a reply.
func (r *Result) Add(reply []byte) {
	r.Replies = append(r.Replies, reply...)
	r.sizes = binary.LittleEndian.AppendUint32(r.sizes, uint32(len(reply)))
}

// index records the size of the last reply, which began at start.
func (c *call) index(start int) {
	c.sizes = binary.LittleEndian.AppendUint32(c.sizes, uint32(len(c.out.Buffer)-start))
}

// appendIndex completes a result.
func (s *dataset) appendIndex(b []byte) []byte {
	if !s.Indexed {
		return b
	}
	b = binary.LittleEndian.AppendUint32(append(b, s.sizes...), uint32(len(s.sizes)))
	return binary.LittleEndian.AppendUint32(b, s.level)
}
