package group

import (
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// Doubt is the wait of a quorum that needs an acceptor whose WAL may lack its last votes. It has no
// timeout. PROTOCOL.md, "A doubtful log".
type Doubt struct {
	Doubtful wire.NodeSet // the acceptors that have answered with FlagDoubt
	Missing  wire.NodeSet // the voters that the quorum waits for; 0: it does not wait
}

// MayHide reports whether a value that was chosen at or above an instance may have escaped the
// answers (E2). That takes a quorum of missing voters and one doubtful voter, since two disks are
// assumed not to spoil the same write. If all have answered, there is nobody to wait for.
func (s *Voters) MayHide(from wire.Instance, d Doubt) bool {
	hides := func(voters wire.NodeSet) bool {
		missing := (d.Missing & voters).Len()
		return d.Doubtful&voters != 0 && missing > 0 && missing+1 >= wire.Quorum(voters.Len())
	}
	return hides(s.NodesNow) || hides(s.Nodes(from))
}

// Warning says what a role waits for, and how an operator ends that.
func (d *Doubt) Warning() string {
	return fmt.Sprintf("waits for the acceptors %v, since the last write of the acceptors "+
		"%v is torn or damaged, and may have been answered: start the nodes %[1]v with their "+
		"disks. If those are lost for good, `wirepaxos admin trust-log` on the nodes %[2]v "+
		"accepts the loss of that write", list(d.Missing), list(d.Doubtful))
}
