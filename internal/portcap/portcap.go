// Package portcap declares the capabilities of a port beyond those that package dataplane exports.
//
// Their users find them by type assertion, so they would silently stop calling a method that was
// renamed. Each port therefore asserts the interfaces that it implements.
//
// Package dataplane imports this one, so its types Frame and Peer are type parameters here.
package portcap

// Sized is a port with a receive ring or buffer of a known size.
type Sized interface {
	// RxCapacity returns how many frames can wait there.
	RxCapacity() int
}

// Gauged is a port that can tell how full its rings are.
type Gauged interface{ Levels() Levels }

// Levels are those of an AF_XDP socket's rings, in entries. A UDP socket has only Rx and Tx: its
// buffers, in bytes.
type Levels struct {
	Rx         Level `json:"rx"`
	Tx         Level `json:"tx"`
	Fill       Level `json:"fill,omitzero"`
	Completion Level `json:"completion,omitzero"`
}

// Level says how much of a ring or a buffer is in use.
type Level struct {
	Used int `json:"used"`
	Size int `json:"size"`
}

// Headed is a port that knows the link headers of its packets.
type Headed[Frame any] interface {
	// Headers returns the headers of a frame that the port has received, or has queued and not yet
	// flushed. They are valid until the next call.
	Headers(f *Frame, sent bool) []byte
}

// Refresher is a port that reads the driver's counters only when asked.
type Refresher interface{ RefreshDriverCounters() error }

// SlowPolled is a port that receives some frames through a second descriptor.
type SlowPolled interface {
	// SlowFD returns that descriptor, or -1.
	SlowFD() int
}

// Slow is a port that also receives the frames that arrive on queues without a socket.
type Slow interface {
	// BurstWasSlow reports whether the last burst came that way.
	BurstWasSlow() bool
}

// UDP controls segmentation offload (GSO) and IP fragmentation on a UDP socket.
type UDP[Peer any] interface {
	Segmenting() bool
	SetSegmenting(on bool)
	SetFragmenting(peer Peer, on bool)
	SetPadding(peer Peer, on bool)
	UnfragmentedMTU() int
}
