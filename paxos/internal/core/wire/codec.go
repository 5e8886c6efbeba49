package wire

// The message header: WIRE.md, "Message".
const (
	offKind   = 0 // u8
	offFlags  = 1 // u8
	offSize   = 2 // u16, the whole message
	offLeader = 4 // u16
	offReason = 6 // u8
	offZero   = 7 // u8, 0
	offKnown  = 4 // u32, instead of these three in kinds with an epoch

	MessageHeaderSize = 8
)

// Entry sizes of the lists that messages carry in Data.
const (
	AcceptedEntrySize = 16 // first u64, count u32, 0 u32
	PromiseEntrySize  = 32 // instance u64, ballot u64, digest u64, length u32, 0 u32
	ReplyEntrySize    = 24 // client u64, first sequence u64, count u16, status u16, generation u32
)

// format says what follows the message header of a kind.
type format struct {
	fixed  int  // bytes of fixed fields
	data   bool // Data may follow
	entry  int  // size of the entries in Data; 0: it is any bytes
	ballot bool // the kind must name a ballot
	epoch  bool // the header has the epoch that the sender knows
}

var formats = [NumKinds]format{
	KindSubmit:         {fixed: 0, data: true},
	KindBusy:           {fixed: 24},
	KindPrepare:        {fixed: 16, ballot: true, epoch: true},
	KindPromise:        {fixed: 56, ballot: true, data: true, entry: PromiseEntrySize, epoch: true},
	KindPreempted:      {fixed: 24, ballot: true},
	KindAccept:         {fixed: 32, ballot: true, data: true, epoch: true},
	KindAccepted:       {fixed: 16, ballot: true, data: true, entry: AcceptedEntrySize},
	KindHeartbeat:      {fixed: 40, ballot: true, epoch: true},
	KindReply:          {fixed: 8, data: true, entry: ReplyEntrySize},
	KindHi:             {fixed: 32, epoch: true},
	KindOK:             {fixed: 24},
	KindDelete:         {fixed: 0},
	KindRepeat:         {fixed: 16},
	KindStored:         {fixed: 32, ballot: true, data: true},
	KindTrimmed:        {fixed: 8, epoch: true},
	KindRefused:        {fixed: 24},
	KindCheckpointAsk:  {data: true}, // skipped, whatever it holds
	KindCheckpointPage: {data: true},
	KindHeard:          {fixed: 32, ballot: true},
	KindProbe:          {fixed: 16, epoch: true},
	KindProbed:         {fixed: 32},
	KindHandover:       {fixed: 8, ballot: true},
	KindSubmitPart:     {fixed: 32, data: true},
	KindSession:        {fixed: 32},
	KindMembers:        {fixed: 16, data: true, entry: VoterEntrySize, epoch: true},
	KindStateAsk:       {fixed: 32},
	KindStatePart:      {fixed: 24, data: true},
	KindRead:           {fixed: 8},
	KindReadMark:       {fixed: 16},
	KindRecall:         {fixed: 0},
	KindWord:           {fixed: 24},
	KindPath:           {fixed: 8, data: true},
	KindPiece:          {fixed: 16, data: true},
	KindHash:           {fixed: 8, data: true},
	KindDigest:         {fixed: 8, data: true},
	KindAck:            {data: true},
	KindAdmin:          {fixed: 16, data: true},
}

// AcceptOverhead is what a frame with one Accept holds besides the batch: frame header, message
// header and fixed fields.
const AcceptOverhead = FrameHeaderSize + MessageHeaderSize + 32

// EncodedSize returns the number of bytes that m takes in a frame.
func EncodedSize(m *Message) int {
	return MessageHeaderSize + formats[m.Kind].fixed + len(m.Data)
}

// Capacity returns how many bytes of Data fit into a frame with a single message of the kind.
func Capacity(kind Kind, mtu int) int {
	f := formats[kind]
	n := min(mtu, MaxMTU) - FrameHeaderSize - MessageHeaderSize - f.fixed
	if f.entry > 0 {
		n -= n % f.entry
	}
	return n
}

// StatePartSize returns how many snapshot bytes a StatePart carries in a frame of mtu bytes.
func StatePartSize(mtu int) int { return Capacity(KindStatePart, mtu) }

// Encode writes m into b, which has exactly EncodedSize(m) bytes.
func Encode(b []byte, m *Message) {
	le.PutUint64(b, messageHeader(m, len(b)))
	fixed := MessageHeaderSize + formats[m.Kind].fixed
	if m.Kind == KindAccept { // the most frequent kind needs no look-up
		encodeAccept((*[32]byte)(b[MessageHeaderSize:fixed]), m)
	} else {
		encodeFixed(b[MessageHeaderSize:fixed], m)
	}
	copy(b[fixed:], m.Data)
}

// messageHeader returns the header of m, whose encoding has size bytes.
func messageHeader(m *Message, size int) uint64 {
	return uint64(m.Kind)<<(8*offKind) | uint64(m.Flags)<<(8*offFlags) |
		uint64(uint16(size))<<(8*offSize) |
		uint64(m.Leader)<<(8*offLeader) | uint64(m.Reason)<<(8*offReason) |
		uint64(m.Epoch)<<(8*offKnown)
}

func encodeAccept(p *[32]byte, m *Message) {
	Put3(p[:24], uint64(m.Ballot), uint64(m.Instance), uint64(m.Low))
	PutPair(p[24:], m.Offset, m.Total)
}

func encodeFixed(b []byte, m *Message) {
	switch m.Kind {
	case KindAccept, KindStored:
		encodeAccept((*[32]byte)(b), m)
	case KindAccepted:
		Put2(b, uint64(m.Ballot), m.Sequence)
	case KindHandover:
		le.PutUint64(b, uint64(m.Ballot))
	case KindBusy:
		Put3(b, uint64(m.Client), m.Sequence, uint64(m.Ballot))
	case KindPrepare:
		Put2(b, uint64(m.Ballot), uint64(m.Instance))
	case KindRefused:
		Put3(b, uint64(m.Ballot), uint64(m.Instance), m.Token)
	case KindMembers:
		Put2(b, uint64(m.Low), uint64(m.Instance))
	case KindPromise:
		Put3(b, uint64(m.Ballot), uint64(m.Instance), uint64(m.Until))
		Put3(b[24:], uint64(m.Low), uint64(m.Promised), uint64(m.Age))
		le.PutUint64(b[48:], m.Sequence)
	case KindPreempted:
		Put3(b, uint64(m.Ballot), uint64(m.Promised), uint64(m.Instance))
	case KindHeartbeat:
		Put3(b, uint64(m.Ballot), uint64(m.Low), uint64(m.High))
		Put2(b[24:], uint64(m.Sent), uint64(m.Age))
	case KindReply, KindHash, KindDigest:
		le.PutUint64(b, uint64(m.Instance))
	case KindHi:
		le.PutUint64(b, uint64(m.Instance))
		PutPair(b[8:], m.Question, m.LeaseMs)
		Put2(b[16:], m.Token, m.Sequence)
	case KindOK:
		Put2(b, uint64(m.Low), uint64(m.High))
		PutPair(b[16:], m.Question, 0)
	case KindRepeat:
		Put2(b, uint64(m.Instance), uint64(m.Until))
	case KindTrimmed:
		le.PutUint64(b, uint64(m.Low))
	case KindHeard:
		Put3(b, uint64(m.Ballot), uint64(m.Sent), m.Token)
		le.PutUint64(b[24:], m.Sequence)
	case KindProbe:
		Put2(b, uint64(m.Ballot), uint64(m.Sent))
	case KindProbed:
		Put3(b, uint64(m.Ballot), uint64(m.Sent), uint64(m.Age))
		le.PutUint64(b[24:], uint64(m.Promised))
	case KindSubmitPart:
		Put2(b, uint64(m.Client), m.Sequence)
		PutPair(b[16:], m.Offset, m.Total)
		PutPair(b[24:], m.Generation, 0)
	case KindSession:
		Put3(b, uint64(m.Client), m.Sequence, m.Token)
		PutPair(b[24:], uint32(m.Status), m.Generation)
	case KindStateAsk:
		Put3(b, uint64(m.Instance), m.Token, m.Sequence)
		PutPair(b[24:], m.Total, 0)
	case KindStatePart:
		Put3(b, uint64(m.Instance), m.Token, m.Sequence)
	case KindRead, KindReadMark, KindWord, KindAdmin:
		encodeRead(b, m)
	case KindPath, KindPiece:
		encodePath(b, m)
	}
}

// Put2 writes two numbers. Converting to an array first checks the length only once.
func Put2(b []byte, x, y uint64) {
	p := (*[16]byte)(b)
	le.PutUint64(p[:8], x)
	le.PutUint64(p[8:], y)
}

func Put3(b []byte, x, y, z uint64) {
	p := (*[24]byte)(b)
	le.PutUint64(p[:8], x)
	le.PutUint64(p[8:16], y)
	le.PutUint64(p[16:], z)
}

func PutPair(b []byte, x, y uint32) {
	le.PutUint64(b, uint64(x)|uint64(y)<<32)
}

// Decode reads the first message of b into m and returns the rest. It does not change m.To and the
// From fields. b may hold any bytes; nothing can be read after a malformed message. An unknown kind
// may be from a later version, so with DropKind rest is still valid. The encoding is canonical: a
// decoded message encodes to the same bytes.
func Decode(b []byte, m *Message) (rest []byte, drop Drop) {
	if len(b) < MessageHeaderSize {
		return nil, DropMessage
	}
	head := le.Uint64(b)
	kind, size := Kind(head>>(8*offKind)), int(uint16(head>>(8*offSize)))
	if kind == 0 || kind >= NumKinds {
		if size < MessageHeaderSize || size > len(b) {
			return nil, DropKind
		}
		return b[size:], DropKind
	}
	f := &formats[kind]
	fixed := MessageHeaderSize + f.fixed
	if size < fixed || size > len(b) || !f.fits(size-fixed) {
		return nil, DropMessage
	}
	from := m.From
	to := m.To
	incarnation := m.FromIncarnation
	joinEpoch := m.FromSeat
	*m = Message{} // then field by field: a literal would be built elsewhere and copied
	m.Kind, m.Flags = kind, uint8(head>>(8*offFlags))
	m.From = from
	m.To = to
	m.FromIncarnation = incarnation
	m.FromSeat = joinEpoch
	m.Data = b[fixed:size:size]
	if f.epoch {
		m.Epoch = Epoch(head >> (8 * offKnown))
	} else if head>>(8*offZero) != 0 {
		return nil, DropMessage
	} else {
		m.Leader, m.Reason = NodeID(head>>(8*offLeader)), Reason(head>>(8*offReason))
	}
	ok := true
	if kind == KindAccept { // the most frequent kind needs no look-up
		decodeAccept((*[32]byte)(b[MessageHeaderSize:fixed]), m)
	} else {
		ok = decodeFixed(b[MessageHeaderSize:fixed], m)
	}
	if !ok || !plausible(m, f) {
		return nil, DropMessage
	}
	return b[size:], DropNone
}

// fits reports whether the kind may have n bytes of Data. Each case divides by a constant, which is
// much faster than by f.entry.
func (f *format) fits(n int) bool {
	switch f.entry {
	case 0:
		return f.data || n == 0
	case AcceptedEntrySize:
		return uint(n)%AcceptedEntrySize == 0
	case ReplyEntrySize:
		return uint(n)%ReplyEntrySize == 0
	case PromiseEntrySize:
		return uint(n)%PromiseEntrySize == 0
	}
	return uint(n)%uint(f.entry) == 0
}

func decodeAccept(p *[32]byte, m *Message) {
	m.Ballot = Ballot(le.Uint64(p[:8]))
	m.Instance = Instance(le.Uint64(p[8:16]))
	m.Low = Instance(le.Uint64(p[16:24]))
	m.Offset, m.Total = le.Uint32(p[24:28]), le.Uint32(p[28:])
}

// decodeFixed reads the fixed fields. It returns false if they are outside the bounds of the kind.
func decodeFixed(b []byte, m *Message) bool {
	switch m.Kind {
	case KindAccept, KindStored:
		decodeAccept((*[32]byte)(b), m)
	case KindAccepted:
		m.Ballot, m.Sequence = Ballot(le.Uint64(b)), le.Uint64(b[8:])
	case KindHandover:
		m.Ballot = Ballot(le.Uint64(b))
	case KindBusy:
		m.Client, m.Sequence = ClientID(le.Uint64(b)), le.Uint64(b[8:])
		m.Ballot = Ballot(le.Uint64(b[16:]))
	case KindPrepare:
		m.Ballot, m.Instance = Ballot(le.Uint64(b)), Instance(le.Uint64(b[8:]))
	case KindPromise:
		return decodePromise(b, m)
	case KindPreempted:
		m.Ballot, m.Promised = Ballot(le.Uint64(b)), Ballot(le.Uint64(b[8:]))
		m.Instance = Instance(le.Uint64(b[16:]))
		return m.Promised >= m.Ballot // equal: promised to another incarnation of the proposer
	case KindHeartbeat:
		m.Ballot, m.Low = Ballot(le.Uint64(b)), Instance(le.Uint64(b[8:]))
		m.High, m.Sent = Instance(le.Uint64(b[16:])), Time(le.Uint64(b[24:]))
		m.Age = Time(le.Uint64(b[32:]))
		return IsTime(m.Age)
	case KindMembers:
		m.Low, m.Instance = Instance(le.Uint64(b)), Instance(le.Uint64(b[8:]))
	case KindReply, KindHash, KindDigest:
		m.Instance = Instance(le.Uint64(b))
	case KindHi:
		m.Instance = Instance(le.Uint64(b))
		m.Question, m.LeaseMs = le.Uint32(b[8:]), le.Uint32(b[12:])
		m.Token, m.Sequence = le.Uint64(b[16:]), le.Uint64(b[24:])
	case KindOK:
		m.Low, m.High = Instance(le.Uint64(b)), Instance(le.Uint64(b[8:]))
		m.Question = le.Uint32(b[16:])
		return le.Uint32(b[20:]) == 0
	case KindRepeat:
		m.Instance, m.Until = Instance(le.Uint64(b)), Instance(le.Uint64(b[8:]))
		return m.Until >= m.Instance
	case KindTrimmed:
		m.Low = Instance(le.Uint64(b))
	case KindHeard, KindRefused:
		decodeWithIdentity(b, m)
	case KindProbe:
		m.Ballot, m.Sent = Ballot(le.Uint64(b)), Time(le.Uint64(b[8:]))
	case KindProbed:
		m.Ballot, m.Sent = Ballot(le.Uint64(b)), Time(le.Uint64(b[8:]))
		m.Age, m.Promised = Time(le.Uint64(b[16:])), Ballot(le.Uint64(b[24:]))
		return m.Age >= 0
	case KindSubmitPart:
		m.Client, m.Sequence = ClientID(le.Uint64(b)), le.Uint64(b[8:])
		m.Offset, m.Total = le.Uint32(b[16:]), le.Uint32(b[20:])
		m.Generation = le.Uint32(b[24:])
		return m.Sequence <= MaxSequence && le.Uint32(b[28:]) == 0
	case KindSession:
		return decodeSession(b, m)
	case KindStateAsk, KindStatePart:
		return decodeState(b, m)
	case KindRead, KindReadMark, KindWord, KindAdmin:
		return decodeRead(b, m)
	case KindPath, KindPiece:
		decodePath(b, m)
	}
	return true
}

func decodePromise(b []byte, m *Message) bool {
	m.Ballot, m.Instance = Ballot(le.Uint64(b)), Instance(le.Uint64(b[8:]))
	m.Until, m.Low = Instance(le.Uint64(b[16:])), Instance(le.Uint64(b[24:]))
	m.Promised, m.Age = Ballot(le.Uint64(b[32:])), Time(le.Uint64(b[40:]))
	m.Sequence = le.Uint64(b[48:])
	return m.Until >= m.Instance && IsTime(m.Age)
}

// decodeWithIdentity reads a Heard (heartbeat response) or a Refused.
func decodeWithIdentity(b []byte, m *Message) {
	m.Ballot, m.Token = Ballot(le.Uint64(b)), le.Uint64(b[16:])
	if m.Kind == KindHeard {
		m.Sent, m.Sequence = Time(le.Uint64(b[8:])), le.Uint64(b[24:])
	} else {
		m.Instance = Instance(le.Uint64(b[8:]))
	}
}

// IsTime reports whether t is a valid value of the log clock.
func IsTime(t Time) bool { return uint64(t) <= uint64(MaxTicks*Tick) }

func decodeSession(b []byte, m *Message) bool {
	m.Client = ClientID(le.Uint64(b))
	m.Sequence = le.Uint64(b[8:])
	m.Token = le.Uint64(b[16:])
	m.Status, m.Generation = Status(le.Uint32(b[24:])), le.Uint32(b[28:])
	return le.Uint32(b[24:]) < uint32(NumStatuses) && m.Sequence <= MaxSequence+1
}

func decodeState(b []byte, m *Message) bool {
	m.Instance = Instance(le.Uint64(b))
	m.Token = le.Uint64(b[8:])
	m.Sequence = le.Uint64(b[16:])
	zero := uint32(0)
	if m.Kind == KindStateAsk {
		m.Total, zero = le.Uint32(b[24:]), le.Uint32(b[28:])
	}
	return m.Sequence <= MaxSequence && zero == 0
}

// plausible checks what every receiver relies on: instance arithmetic cannot overflow, Reason and
// Leader are valid table indexes, and a required ballot is well-formed.
func plausible(m *Message, f *format) bool {
	// MaxInstance is one less than a power of two, so the OR exceeds it if one of them does.
	if m.Instance|m.Until|m.Low|m.High > MaxInstance || m.Reason >= numReasons ||
		m.Leader >= MaxNodes {
		return false
	}
	if !f.ballot {
		return true
	}
	return m.Ballot.Round() != 0 && m.Ballot.Proposer() != 0 && m.Ballot.Proposer() < MaxNodes
}

// AcceptHeaderSize is the minimum size of an Accept on a link, without its value.
const AcceptHeaderSize = 40

func encodeRead(b []byte, m *Message) {
	switch m.Kind {
	case KindRead:
		le.PutUint64(b, m.Token)
	case KindReadMark:
		Put2(b, m.Token, uint64(m.High))
	case KindAdmin:
		Put2(b, m.Token, m.Sequence)
	case KindWord:
		Put2(b, m.Token, m.Sequence)
		PutPair(b[16:], m.Generation, 0)
	}
}

func decodeRead(b []byte, m *Message) bool {
	m.Token = le.Uint64(b)
	switch m.Kind {
	case KindReadMark:
		m.High = Instance(le.Uint64(b[8:]))
	case KindAdmin:
		m.Sequence = le.Uint64(b[8:])
	case KindWord:
		m.Sequence, m.Generation = le.Uint64(b[8:]), le.Uint32(b[16:])
		return le.Uint32(b[20:]) == 0
	}
	return true
}

func encodePath(b []byte, m *Message) {
	le.PutUint64(b, m.Sequence)
	if m.Kind == KindPiece {
		PutPair(b[8:], m.Offset, m.Total)
	}
}

func decodePath(b []byte, m *Message) {
	m.Sequence = le.Uint64(b)
	if m.Kind == KindPiece {
		m.Offset, m.Total = le.Uint32(b[8:]), le.Uint32(b[12:])
	}
}
