// Package app declares what a node asks of an application beyond node.Reader and node.State.
//
// The node finds these methods by type assertion, so it would silently stop calling one that was
// renamed. Package replica therefore asserts that it implements each interface, and also
// verify.Application, call.Application and storage.DiskState, which need their packages' types.
package app

import "wirepaxos/paxos"

// Member is a node.Reader whose application follows the node's health. The loop calls these
// methods, so none may block.
type Member interface {
	// Exclude gets the reason why the node serves nothing, or nil when it is a member again. The
	// application refuses its clients meanwhile.
	Exclude(why error)
	// SetCutOff says whether the node is cut off from the leader. The application can then send its
	// clients to other members.
	SetCutOff(bool)
	// Stalled reports whether the application hangs, or is far behind its learner.
	Stalled() bool
}

// Indifferent is the Member of an application that is none.
type Indifferent struct{}

func (Indifferent) Exclude(error)  {}
func (Indifferent) SetCutOff(bool) {}
func (Indifferent) Stalled() bool  { return false }

// CallServer is a node.Reader that can be told to serve remote calls. The simulator does that.
type CallServer interface {
	ServeCalls(node paxos.NodeID, largestValue int)
}

// Timed is a node.State that measures its work.
type Timed interface {
	// ApplyTime returns the time spent applying values since the start, replay included.
	ApplyTime() paxos.Time
}

// Database is a node.State that outlives the process.
type Database interface {
	// Ahead reports whether the database may have more than the learner has delivered.
	Ahead() bool
}

// Publisher is a node.State that may keep events for followers.
type Publisher interface {
	// KeepsEvents reports whether it does. A snapshot then leaves a gap in them, and the log none.
	KeepsEvents() bool
}
