package wire

import (
	"cmp"
	"slices"
)

// Roster lists the replicas of a cluster that bootstrapped itself, with their addresses. It is part
// of the replicated state. Membership says which of them vote. PROTOCOL.md, "The roster".
//
// A Roster is immutable: its methods return a copy.
type Roster struct {
	Version  uint32    // counts the changes; 0: there is no roster yet
	Replicas []Replica // by id, at most MaxAcceptors
}

// Replica is an entry of a Roster.
type Replica struct {
	Node     NodeID
	Since    uint32 // the version that added it, which tells it from an earlier holder of its id
	Goal     Goal
	Replaces NodeID // the voter that leaves when a GoalVote is reached; 0: none
	Address  string // as in a list of peers: no blanks, at most MaxAddress bytes
}

// Goal is what the leader still has to do with a replica.
type Goal uint8

// The goals.
const (
	GoalNone  Goal = iota
	GoalVote       // make it a voter once it has caught up
	GoalLeave      // take it off the roster once no instance needs its vote
)

// MaxAddress is the maximum length of a Replica.Address.
const MaxAddress = 255

// Of returns the replica with an id, or the zero Replica.
func (r Roster) Of(id NodeID) Replica {
	return r.find(func(e Replica) bool { return e.Node == id })
}

// At returns the replica with an address, or the zero Replica.
func (r Roster) At(address string) Replica {
	return r.find(func(e Replica) bool { return e.Address == address })
}

func (r Roster) find(is func(Replica) bool) Replica {
	if i := slices.IndexFunc(r.Replicas, is); i >= 0 {
		return r.Replicas[i]
	}
	return Replica{}
}

// Has reports whether a node is on the roster.
func (r Roster) Has(id NodeID) bool { return id != 0 && r.Of(id).Node == id }

// Without returns the roster without a node.
func (r Roster) Without(id NodeID) Roster {
	r.Replicas = slices.DeleteFunc(slices.Clone(r.Replicas),
		func(e Replica) bool { return e.Node == id })
	return r
}

// With returns the roster with e in place of the replica that has its id, if any.
func (r Roster) With(e Replica) Roster {
	r = r.Without(e.Node)
	r.Replicas = append(r.Replicas, e)
	slices.SortFunc(r.Replicas, func(a, b Replica) int { return cmp.Compare(a.Node, b.Node) })
	return r
}

// Moved returns the roster with a listed node at another address. A replica that had this address
// gets the node's old one, until it reports its own: no two replicas share an address.
func (r Roster) Moved(id NodeID, address string) Roster {
	e, other := r.Of(id), r.At(address)
	if other.Node != 0 {
		other.Address = e.Address
		r = r.With(other)
	}
	e.Address = address
	return r.With(e)
}

// After returns the roster that follows from a membership change: the replica that joins has
// reached its goal, and the one that leaves is to be taken off.
func (r Roster) After(c *Change) Roster {
	if c.In == c.Out || r.Version == 0 {
		return r
	}
	if e := r.Of(c.In); e.Node != 0 {
		e.Goal, e.Replaces = GoalNone, 0
		r = r.With(e)
	}
	if e := r.Of(c.Out); e.Node != 0 {
		e.Goal = GoalLeave
		r = r.With(e)
	}
	r.Version++
	return r
}

// An encoded Roster is rosterMark u32, version u32, and an entry for each replica: node u8, goal
// u8, replaces u8, length of the address u8, since u32, the address. Zeros may follow.
const (
	rosterMark   = 0x74736f72 // "rost"
	rosterFixed  = 8
	replicaFixed = 8
)

// isRoster reports whether the data of a leader's own value claims to be a roster. A valid one is
// longer than the other kinds.
func isRoster(data []byte) bool { return len(data) > ChangeSize && le.Uint32(data) == rosterMark }

// rosterSize returns the length of an encoded roster.
func rosterSize(r Roster) int {
	n := rosterFixed
	for _, e := range r.Replicas {
		n += replicaFixed + len(e.Address)
	}
	return n
}

// EncodeRoster returns the data of a ValueRoster.
func EncodeRoster(r Roster) []byte {
	b := le.AppendUint32(le.AppendUint32(make([]byte, 0, rosterSize(r)), rosterMark), r.Version)
	for _, e := range r.Replicas {
		b = append(b, uint8(e.Node), uint8(e.Goal), uint8(e.Replaces), uint8(len(e.Address)))
		b = append(le.AppendUint32(b, e.Since), e.Address...)
	}
	return b
}

// DecodeRoster is the inverse of EncodeRoster. It takes any bytes.
func DecodeRoster(b []byte) (r Roster, ok bool) {
	if !isRoster(b) {
		return r, false
	}
	r.Version = le.Uint32(b[4:])
	for b = b[rosterFixed:]; len(b) > 0 && b[0] != 0; {
		if len(b) < replicaFixed || len(b) < replicaFixed+int(b[3]) {
			return r, false
		}
		end := replicaFixed + int(b[3])
		r.Replicas = append(r.Replicas, Replica{Node: NodeID(b[0]), Goal: Goal(b[1]),
			Replaces: NodeID(b[2]), Since: le.Uint32(b[4:]), Address: string(b[replicaFixed:end])})
		b = b[end:]
	}
	return r, r.Valid()
}

// Valid reports whether the roster is within its limits, and has each id and address once.
func (r Roster) Valid() bool {
	last := NodeID(0)
	for _, e := range r.Replicas {
		if e.Node <= last || e.Node >= MaxNodes || e.Replaces >= MaxNodes || e.Goal > GoalLeave ||
			e.Address == "" || len(e.Address) > MaxAddress || r.At(e.Address).Node != e.Node {
			return false
		}
		last = e.Node
	}
	return r.Version != 0 && last != 0 && len(r.Replicas) <= MaxAcceptors
}
