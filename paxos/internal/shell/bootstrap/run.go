package bootstrap

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// Pin keeps a node's status on disk. That of a client keeps nothing.
type Pin interface {
	Check() error // returns an error if the directory was changed from outside
	Save(Status) error
}

// RunConfig is what a Run needs besides its Founder.
type RunConfig struct {
	Group      paxos.Group
	Node       paxos.NodeID // in the list
	Pin        Pin
	IsEthernet bool // the frames have no IP header
}

// Run drives a Founder over a port. It opens nothing and reads no clock, so a process and the
// simulator run the same code. Unless it is Done at once, the caller passes a port to Connect, and
// calls Step until Done. It is not safe for concurrent use.
type Run struct {
	*Founder
	config RunConfig
	owner  paxos.NodeID // as in Header

	port    dataplane.Port
	roamer  dataplane.Roamer // nil: the port takes only frames of its peers
	unknown dataplane.Peer   // of frames from other addresses
	peers   []dataplane.Peer // by index in the list; NoPeer: this node
	detours []detour         // by index in the list
	guard   *seal.Guard      // nil: the node has no keys
	rx      [32]dataplane.Frame
	tx      [1]dataplane.Frame

	askedNonce uint64
	askAt      paxos.Time
	began      paxos.Time     // the first Step
	listenFor  paxos.Time     // from then on
	refused    paxos.Drop     // the first reason for which a frame was dropped
	doubted    dataplane.Addr // of the last member of a cluster that asked, and was not believed
}

// NewRun returns the run of a founder.
func NewRun(f *Founder, c RunConfig) *Run {
	r := &Run{Founder: f, config: c}
	if f.Address == "" {
		r.owner = c.Node
	}
	return r
}

func (r *Run) isClient() bool { return r.owner != 0 }

// Done reports whether the node may run its roles.
func (r *Run) Done() bool { return r.Status().Phase == Begun }

// OnlyListens reports whether the node waits for nothing but the end of its listening time.
func (r *Run) OnlyListens() bool {
	return r.Listens && r.MayFound() && len(r.List.Servers) == 1 && r.refused == paxos.DropNone
}

// HearsCluster is that of Founder, and also counts a cluster that this node cannot believe.
func (r *Run) HearsCluster() bool { return r.Founder.HearsCluster() || r.isDoubting() }

// isDoubting reports whether a cluster asks for this node, and cannot be believed.
func (r *Run) isDoubting() bool { return r.Listens && r.doubted != (dataplane.Addr{}) }

// Waits describes what the node waits for, and what may be wrong with its key.
func (r *Run) Waits() string {
	text, dropped := r.Founder.Waits(), fmt.Sprintf("frames were dropped (%v)", r.refused)
	text += r.describeDetours()
	if r.isDoubting() {
		text += fmt.Sprintf("; it bootstraps nothing while a running cluster asks for it from %v",
			r.doubted)
	}
	switch {
	case r.refused == wire.DropSource:
		text += "; " + dropped + ": without a key, list a running member in --peers"
	case r.refused != paxos.DropNone:
		text += "; " + dropped + ": give all nodes the same key and release"
	case r.guard == nil && r.Join && !r.config.IsEthernet:
		text += "; without a key members do not answer a new address, so --join has no effect: " +
			"run `wirepaxos admin members add " + r.Address + "` on a member"
	}
	return text
}
