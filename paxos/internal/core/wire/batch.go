package wire

// A batch is the content of an instance and of a Submit: values back to back, each after a header.
// A value that follows one of the same client has a short header, of the first four bytes. An empty
// batch is a no-op. WIRE.md, "Lists and batches".
const (
	offValueLength     = 0  // u24
	OffValueNode       = 3  // u8: the client's node, which gets the reply; upper two bits: the kind
	offValueGeneration = 4  // u32: of the client's session
	offValueClient     = 8  // u64
	offValueSequence   = 16 // u48
	offValueBehind     = 22 // u16: sequence minus the client's oldest unanswered one

	ValueHeaderSize = 24
	ShortHeaderSize = 4
	TimeSize        = ShortHeaderSize + 16 // of a ValueTime
	maxValueLength  = 1<<24 - 1
)

// ValueOverhead is the maximum size of a value's header in a batch.
const ValueOverhead = ValueHeaderSize

// MaxValue returns the size of the largest value that fits a frame of mtu bytes with a timestamp.
func MaxValue(mtu int) int { return min(mtu, MaxMTU) - AcceptOverhead - ValueOverhead - TimeSize }

// ValueKind says whether a value is for the application or changes the client's session. All kinds
// are chosen like any value.
type ValueKind uint8

// The kinds of values.
const (
	ValueData ValueKind = iota // for the application
	// ValueOpen opens, resumes or renews a session. Its data is a token, its generation the one
	// that the client expects the session to have, 0 for none.
	ValueOpen
	ValueClose // ends the session
	NumValueKinds

	ValueNext = NumValueKinds // marks a short header: ValueData of the same client

	// ValueChange is a change of the membership, by a leader. It is alone in its batch, and on the
	// wire it is a ValueData without a client's node.
	ValueChange = NumValueKinds + 1

	// ValueTime is a leader's timestamp for the values that follow: see package logclock. On the
	// wire it has a short header with node 1.
	ValueTime = NumValueKinds + 2

	// ValueLevel raises the feature level. On the wire it is like a ValueChange, but shorter.
	ValueLevel = NumValueKinds + 3

	// ValueRoster is the next Roster. On the wire it is like a ValueChange, but longer.
	ValueRoster = NumValueKinds + 4
)

// TokenSize is the length of a ValueOpen's data: 64 random bits that name the attempt.
const TokenSize = 8

// Value is one value of a batch.
type Value struct {
	Client     ClientID
	Sequence   uint64 // from 1; 0 unless ValueData
	Oldest     uint64 // the client's oldest unanswered sequence when it sent this; 0 likewise
	Generation uint32 // of the client's session, from 1
	Kind       ValueKind
	Node       NodeID // of the client
	Data       []byte // aliases the batch
}

// PutValue writes v after the first n bytes of b and returns the new length. It panics if b has no
// room: v takes len(v.Data)+ValueOverhead bytes. v.Data is shorter than 16 MiB, and
// v.Sequence-v.Oldest less than SessionSpan.
func PutValue(b []byte, n int, v *Value) int {
	e := b[n : n+ValueHeaderSize+len(v.Data)]
	le.PutUint64(e[offValueClient:], uint64(v.Client))
	le.PutUint64(e[offValueSequence:], v.Sequence|(v.Sequence-v.Oldest)<<48)
	le.PutUint32(e[offValueGeneration:], v.Generation)
	le.PutUint32(e[offValueLength:], uint32(len(v.Data))|uint32(v.Node)<<24|uint32(v.Kind)<<30)
	copy(e[ValueHeaderSize:], v.Data)
	return n + len(e)
}

// PutNext is PutValue with a short header, for a value that Follows the one before it.
func PutNext(b []byte, n int, data []byte) int {
	e := b[n : n+ShortHeaderSize+len(data)]
	le.PutUint32(e, uint32(len(data))|uint32(ValueNext)<<30)
	copy(e[ShortHeaderSize:], data)
	return n + len(e)
}

// Follows reports whether PutNext may write v after last. The reader then takes last.Oldest for
// v.Oldest, which is safe: it is at most as high.
func (v *Value) Follows(last *Value) bool {
	return v.Sequence == last.Sequence+1 && v.Client == last.Client &&
		v.Generation == last.Generation && v.Kind == ValueData &&
		last.Kind == ValueData && v.Sequence-last.Oldest < SessionSpan
}

// HasShortHeader reports whether a valid batch begins with a short header.
func HasShortHeader(batch []byte) bool { return batch[OffValueNode]>>6 == uint8(ValueNext) }

// ValueSize is the length of the first value of a valid batch, header included.
func ValueSize(batch []byte) int {
	n := int(le.Uint32(batch[offValueLength:]) & maxValueLength)
	if HasShortHeader(batch) {
		return ShortHeaderSize + n
	}
	return ValueHeaderSize + n
}

// ExpandHeader turns the short header that ends at b[ValueOverhead] into a full one at b[0]. full
// is the last full header, n values earlier; it may overlap b.
func ExpandHeader(b, full []byte, n int) {
	b, full = b[:ValueHeaderSize], full[:ValueHeaderSize]
	client, generation := le.Uint64(full[offValueClient:]), le.Uint32(full[offValueGeneration:])
	sequence, node := le.Uint64(full[offValueSequence:]), full[OffValueNode]
	length := le.Uint32(b[ValueHeaderSize-ShortHeaderSize:]) & maxValueLength
	le.PutUint32(b[offValueLength:], length|uint32(node)<<24)
	le.PutUint32(b[offValueGeneration:], generation)
	le.PutUint64(b[offValueClient:], client)
	// The sequence and its distance to the oldest one grow alike.
	le.PutUint64(b[offValueSequence:], sequence+uint64(n)*(1+1<<48))
}

// NextValue reads the first value of a batch into v and returns the rest of the batch. v must still
// hold the value before it, if there was one: short headers build on that. ok is false at a
// malformed value; the rest of the batch is then unreadable.
func NextValue(batch []byte, v *Value) (rest []byte, ok bool) {
	if len(batch) >= ShortHeaderSize && HasShortHeader(batch) {
		return nextValue(batch, v)
	}
	if len(batch) < ValueHeaderSize {
		return nil, false
	}
	size := ValueSize(batch)
	if size > len(batch) {
		return nil, false
	}
	word, place := le.Uint64(batch[offValueSequence:]), batch[OffValueNode]
	behind := word >> 48
	v.Client = ClientID(le.Uint64(batch[offValueClient:]))
	v.Sequence = word & MaxSequence
	v.Oldest = v.Sequence - behind
	v.Generation = le.Uint32(batch[offValueGeneration:])
	v.Kind, v.Node = ValueKind(place>>6), NodeID(place&(MaxNodes-1))
	v.Data = batch[ValueHeaderSize:size:size]
	if v.Kind != ValueData {
		return batch[size:], word == 0 && v.validSessionChange()
	}
	if v.Node == 0 && v.Client == 0 && v.Generation == 0 && word == 0 {
		switch len(v.Data) {
		case ChangeSize:
			v.Kind = ValueChange
		case levelSize:
			v.Kind = ValueLevel
		default:
			if !isRoster(v.Data) {
				return nil, false
			}
			v.Kind = ValueRoster
		}
		return batch[size:], true
	}
	if behind >= SessionSpan || behind >= v.Sequence || v.Generation == 0 || v.Node == 0 {
		return nil, false
	}
	return batch[size:], true
}

// nextValue is NextValue for a short header.
func nextValue(batch []byte, v *Value) (rest []byte, ok bool) {
	size := ValueSize(batch)
	if batch[OffValueNode]&(MaxNodes-1) != 0 {
		return timeValue(batch, v)
	}
	v.Sequence++
	if size > len(batch) || v.Node == 0 ||
		v.Kind != ValueData || v.Sequence > MaxSequence ||
		v.Sequence-v.Oldest >= SessionSpan {
		return nil, false
	}
	v.Data = batch[ShortHeaderSize:size:size]
	return batch[size:], true
}

// timeValue is NextValue for a ValueTime.
func timeValue(batch []byte, v *Value) (rest []byte, ok bool) {
	if !HasTime(batch) {
		return nil, false
	}
	*v = Value{Kind: ValueTime, Data: batch[ShortHeaderSize:TimeSize:TimeSize]}
	return batch[TimeSize:], le.Uint64(v.Data) <= MaxTicks
}

// timeHeader is the short header of a ValueTime: its length, node 1, and the kind.
const timeHeader = (TimeSize - ShortHeaderSize) | 1<<24 | uint32(ValueNext)<<30

// HasTime reports whether a batch begins with a ValueTime.
func HasTime(batch []byte) bool { return len(batch) >= TimeSize && le.Uint32(batch) == timeHeader }

// PutTime writes a ValueTime to b, which has TimeSize bytes: the log clock and its leader's ballot.
func PutTime(b []byte, ticks uint64, of Ballot) {
	le.PutUint32(b, timeHeader)
	Put2(b[ShortHeaderSize:], ticks, uint64(of))
}

// validSessionChange reports whether v is a well-formed ValueOpen or ValueClose.
func (v *Value) validSessionChange() bool {
	if v.Kind == ValueOpen {
		return v.Node != 0 && v.Client != 0 && len(v.Data) == TokenSize
	}
	return v.Node != 0 && len(v.Data) == 0 && v.Generation != 0
}
