package host

import (
	"context"

	"wirepaxos/paxos/node"
)

// Start takes a process from its settings to its cluster. Both programs and package replica start
// in the same steps: Reserve, Start.Find and Open.
type Start struct {
	Socket    *Socket
	Interface string // as for Locate
	IsClient  bool   // the process runs a client, which has no state directory
	NoFound   bool   // the node only joins a cluster

	// Prepare gets the node's id in the file before the node waits for others. It may change the
	// node's entry, or refuse a start that would fail later. It may be nil.
	Prepare func(id uint16) error
}

// Find returns a Spec that Open accepts. s names one node, or 0 for that of this machine. If the
// file is a list of peers, Find locates the node and waits for its cluster, as node.Found says.
func (st *Start) Find(ctx context.Context, s node.Spec) (node.Spec, error) {
	id, err := st.locate(ctx, &s)
	if err == nil && st.Prepare != nil {
		err = st.Prepare(id)
	}
	if err != nil {
		return s, err
	}
	waiting := s
	waiting.Nodes = append([]uint16{id}, s.Nodes[1:]...) // Found refuses further ones
	waiting.Waits = st.Socket.waitsAs(id)
	waiting.Permit = st.Socket.permit()
	found, err := node.Found(ctx, waiting, st.NoFound)
	if err != nil {
		return s, err
	}
	st.Socket.Reads(s.StateDir)
	s.File, s.Nodes = found.File, found.Nodes
	return s, nil
}

func (st *Start) locate(ctx context.Context, s *node.Spec) (uint16, error) {
	id := s.Nodes[0]
	if s.File.Cluster != 0 {
		return id, nil
	}
	if st.IsClient {
		return Locate(ctx, s.File, id, st.Interface)
	}
	return locateWith(ctx, s.File, id, st.Interface, s.StateDir)
}
