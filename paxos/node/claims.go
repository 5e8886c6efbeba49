package node

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/found"
)

// A member that has lost its disk and hears nobody founds a second cluster. When the first one
// reaches it, it stops serving until an operator has decided between the two. PROTOCOL.md, F8.

// claimEnding is the extension of the file that keeps the answer by which a node was claimed.
const claimEnding = "claimed"

// mayBeClaimed reports whether a node has founded its cluster, which may have been a mistake.
func mayBeClaimed(s found.Status, f *cluster.File) bool {
	return f.First == 0 && s.ID != 0 && s.Node(s.ID).Identity == s.Identity
}

// claimedBy returns a copy of the view in which another cluster has claimed the node.
func (v *view) claimedBy(answer []byte, state *cluster.State) *view {
	id, other := found.Peek(answer)
	next, path := *v, filepath.Join(state.Dir(), state.Base()+"."+claimEnding)
	next.claim = answer
	next.exclusion = fmt.Errorf("node %d serves nothing: it has founded cluster 0x%016x, but is a "+
		"member of cluster 0x%016x, as node %d of that one says. Stop it, move its state "+
		"directory aside, and start it with --no-found: it then rejoins. Only if that cluster is "+
		"over for good, stop its nodes, delete %s and restart this node", v.status.ID,
		v.status.Cluster, uint64(other), id, path)
	return &next
}

// withKeptClaim returns the view of a starting node, claimed if it was in an earlier run.
func (v *view) withKeptClaim(state *cluster.State) (*view, error) {
	file, err := state.Open(claimEnding)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	answer, err := io.ReadAll(io.LimitReader(file, found.MaxStatus))
	return v.claimedBy(answer, state), err
}

func keepClaim(state *cluster.State, answer []byte) error {
	return state.Replace(claimEnding, func(w io.Writer) error {
		_, err := w.Write(answer)
		return err
	})
}
