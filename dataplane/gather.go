package dataplane

// Gatherer is a Port that can send a frame from two places: its cell, and a tail that lies
// elsewhere. The same tail may be in any number of frames, and the port copies none of them.
type Gatherer interface {
	// Gather allows tails. Call it once, before the first Attach.
	//
	// Tails must lie in memory, which is the caller's until Close; nil: they may lie anywhere. A
	// tail shorter than minTail costs more than a copy. With minTail 0 the port takes no tails.
	//
	// The port calls done exactly once for each Attach, when nothing reads that tail any more: the
	// frame was sent, dropped or freed. Until then the tail must not change. done runs within any
	// method of the port but Close, and must call none.
	Gather(done func(tail []byte)) (memory []byte, minTail int)

	// Attach makes tail follow f.Data on the wire. The caller owns f, which is from Alloc and has
	// no tail yet. Neither part is empty, and together they are at most MTU bytes.
	Attach(f *Frame, tail []byte)
}
