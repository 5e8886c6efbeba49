package dataplane

// Gatherer is a Port with scatter-gather transmit. A frame consists of its own buffer and a tail,
// an external buffer that any number of frames may share. The port does not copy tails.
type Gatherer interface {
	// Gather enables tails. Call it once, before the first Attach.
	//
	// Tails must lie within the returned memory, which the caller owns until Close. If memory is
	// nil they may lie anywhere. Below minTail bytes, copying is cheaper than a tail. A minTail of
	// 0 means that the port does not support tails.
	//
	// The port calls done exactly once for each Attach, when nothing reads that tail any more: the
	// frame was sent, dropped or freed. Until then the tail must not change. Any port method except
	// Close may call done, which must not call back into the port.
	Gather(done func(tail []byte)) (memory []byte, minTail int)

	// Attach makes tail follow f.Data on the wire. The caller owns f, which is from Alloc and has
	// no tail yet. Neither part is empty, and together they are at most MTU bytes.
	Attach(f *Frame, tail []byte)
}
