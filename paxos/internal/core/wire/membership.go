package wire

// Membership says which acceptors vote in which instance. PROTOCOL.md, "Membership", has the rules,
// M1 to M7, and why they are safe.
//
// A role's Membership reflects all changes that were chosen below its low or delivered watermark.
// So the role knows who votes in each instance of its window (M2).
type Membership struct {
	Epoch  Epoch    // of the last change
	Since  Instance // a low watermark; the voters with Before vote from here on
	From   Instance // the voters with Now vote from here on
	voters [maxVoters]Voter
	n      int
}

// Voter is an acceptor of a Membership.
type Voter struct {
	Node     NodeID
	Seat     Epoch       // join epoch: that of the membership which admitted it
	Identity Incarnation // it has lost no state since this incarnation; 0: a founding member
	Before   bool        // it votes below From
	Now      bool        // it votes from From on
}

// maxVoters is one more than may vote in an instance, since a change removes at most one.
const maxVoters = MaxAcceptors + 1

// Voters returns the acceptors that vote in any instance from Since on.
func (m *Membership) Voters() []Voter { return m.voters[:m.n] }

// Voter returns the voter of a node, or nil. A node that has rejoined has two; this is the one with
// Now.
func (m *Membership) Voter(id NodeID) *Voter {
	var found *Voter
	for i := range m.Voters() {
		if v := &m.voters[i]; v.Node == id && (found == nil || v.Now) {
			found = v
		}
	}
	return found
}

// Has reports whether a node votes from From on.
func (m *Membership) Has(id NodeID) bool {
	v := m.Voter(id)
	return v != nil && v.Now
}

// Size returns how many acceptors vote from From on.
func (m *Membership) Size() (n int) {
	for _, v := range m.Voters() {
		if v.Now {
			n++
		}
	}
	return n
}

func AddVoter(m *Membership, v Voter) {
	m.voters[m.n] = v
	m.n++
}

// Change is a membership change: Out leaves and In joins. Either may be 0. If both are the same
// node, it rejoins with a new join epoch.
type Change struct {
	Epoch    Epoch // of the resulting membership
	Out, In  NodeID
	Identity Incarnation // of In
}

// ChangeSize is the length of an encoded Change: epoch u32, out u16, in u16, identity u64.
const ChangeSize = 16

func EncodeChange(c *Change, b []byte) {
	PutPair(b, uint32(c.Epoch), uint32(c.Out)|uint32(c.In)<<16)
	le.PutUint64(b[8:], uint64(c.Identity))
}

func ChangeOf(b []byte) Change {
	return Change{Epoch: Epoch(le.Uint32(b)), Out: NodeID(le.Uint16(b[4:])),
		In: NodeID(le.Uint16(b[6:])), Identity: Incarnation(le.Uint64(b[8:]))}
}

// ApplyChange returns the membership that results if c is chosen in instance i. It reports false if
// the change has no effect (M1).
func ApplyChange(m *Membership, c *Change, i, distance Instance) (next Membership, ok bool) {
	removesNonMember := c.Out != 0 && !m.Has(c.Out)
	addsTwice := c.In != c.Out && m.Has(c.In)
	if c.Epoch != m.Epoch+1 || i < m.From || removesNonMember || addsTwice || c.In >= MaxNodes {
		return *m, false
	}
	next = Membership{Epoch: c.Epoch, Since: m.From, From: i + distance}
	for _, v := range m.Voters() {
		if v.Now {
			v.Before, v.Now = true, v.Node != c.Out
			AddVoter(&next, v)
		}
	}
	if c.In != 0 {
		if next.n == maxVoters {
			return *m, false
		}
		AddVoter(&next, Voter{Node: c.In, Seat: c.Epoch, Identity: c.Identity, Now: true})
	}
	if size := next.Size(); size == 0 || size > MaxAcceptors {
		return *m, false
	}
	return next, true
}

// An encoded Membership is since u64, from u64, epoch u32, 0 u32, and an entry for each voter:
// identity u64, join epoch u32, node u8, u8 with bit 0 for Before and bit 1 for Now, 0 u16.
const (
	membersFixed    = 24
	VoterEntrySize  = 16
	voterBefore     = 1
	voterNow        = 2
	MembershipBytes = membersFixed + maxVoters*VoterEntrySize // maximum encoded length
)

// Encode writes the membership to b, which has room for MembershipBytes, and returns its length.
func (m *Membership) Encode(b []byte) int {
	Put2(b, uint64(m.Since), uint64(m.From))
	PutPair(b[16:], uint32(m.Epoch), 0)
	return membersFixed + EncodeVoters(m, b[membersFixed:])
}

func EncodeVoters(m *Membership, b []byte) (n int) {
	for _, v := range m.Voters() {
		word := uint32(v.Node)
		if v.Before {
			word |= voterBefore << 8
		}
		if v.Now {
			word |= voterNow << 8
		}
		le.PutUint64(b[n:], uint64(v.Identity))
		PutPair(b[n+8:], uint32(v.Seat), word)
		n += VoterEntrySize
	}
	return n
}

// DecodeMembership reads what Encode has written; zeros may follow it.
func DecodeMembership(b []byte) (m Membership, ok bool) {
	if len(b) < membersFixed {
		return m, false
	}
	m = Membership{Since: Instance(le.Uint64(b)), From: Instance(le.Uint64(b[8:])),
		Epoch: Epoch(le.Uint32(b[16:]))}
	return m, le.Uint32(b[20:]) == 0 && m.decodeVoters(b[membersFixed:])
}

// decodeVoters reads the entries of voters up to the end of b or to an entry of zeros. It reports
// false unless they make a membership.
func (m *Membership) decodeVoters(b []byte) bool {
	now := 0
	for ; len(b) >= VoterEntrySize && le.Uint32(b[12:]) != 0; b = b[VoterEntrySize:] {
		word := le.Uint32(b[12:])
		v := Voter{Identity: Incarnation(le.Uint64(b)), Seat: Epoch(le.Uint32(b[8:])),
			Node: NodeID(word & 0xff), Before: word>>8&voterBefore != 0, Now: word>>8&voterNow != 0}
		if m.n == maxVoters || v.Node == 0 || v.Node >= MaxNodes || v.Seat == 0 ||
			v.Seat > m.Epoch || word>>8 == 0 || word>>10 != 0 {
			return false
		}
		if v.Now {
			now++
		}
		AddVoter(m, v)
	}
	return m.Epoch != 0 && m.Since <= m.From && m.From <= MaxInstance && now > 0 &&
		now <= MaxAcceptors
}

// MembershipIn returns the membership that a Members message names.
func MembershipIn(m *Message) (s Membership, ok bool) {
	s = Membership{Epoch: m.Epoch, Since: m.Low, From: m.Instance}
	return s, s.decodeVoters(m.Data)
}
