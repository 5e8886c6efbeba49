package wire

// The entries of the lists that messages carry in Data. WIRE.md, "Lists and batches".

// AcceptedRange is an entry of an Accepted: instances [First, First+Count).
type AcceptedRange struct {
	First Instance
	Count uint32
}

func PutAcceptedRange(b []byte, r AcceptedRange) {
	le.PutUint64(b, uint64(r.First))
	PutPair(b[8:], r.Count, 0)
}

func AcceptedRangeAt(b []byte) (r AcceptedRange, ok bool) {
	r = AcceptedRange{First: Instance(le.Uint64(b)), Count: le.Uint32(b[8:])}
	return r, r.First <= MaxInstance
}

// CountAccepted returns how many instances a valid Accepted names in its Data.
func CountAccepted(list []byte) (n int) {
	for ; len(list) >= AcceptedEntrySize; list = list[AcceptedEntrySize:] {
		n += int(le.Uint32(list[8:]))
	}
	return n
}

// PromiseEntry is an entry of a Promise: what the acceptor accepted last in an instance. "Paxos
// Made Simple", section 2.2: "the highest-numbered proposal less than n that it has accepted".
type PromiseEntry struct {
	Instance Instance
	Ballot   Ballot
	Digest   uint64
	Length   uint32
}

func PutPromiseEntry(b []byte, p PromiseEntry) {
	Put3(b, uint64(p.Instance), uint64(p.Ballot), p.Digest)
	PutPair(b[24:], p.Length, 0)
}

func PromiseEntryAt(b []byte) PromiseEntry {
	return PromiseEntry{
		Instance: Instance(le.Uint64(b)), Ballot: Ballot(le.Uint64(b[8:])),
		Digest: le.Uint64(b[16:]), Length: le.Uint32(b[24:]),
	}
}

// ReplyRange is an entry of a Reply: the outcome of sequences [First, First+Count) that a client
// sent in one generation of its session.
type ReplyRange struct {
	Client     ClientID
	First      uint64
	Count      uint16
	Status     Status
	Generation uint32
}

func PutReplyRange(b []byte, r ReplyRange) {
	Put2(b, uint64(r.Client), r.First)
	PutPair(b[16:], uint32(r.Count)|uint32(r.Status)<<16, r.Generation)
}

// NextReplyRange reads the first entry of a Reply's Data and returns the rest. ok is false at the
// end and at a malformed entry.
func NextReplyRange(data []byte) (r ReplyRange, rest []byte, ok bool) {
	if len(data) < ReplyEntrySize {
		return r, nil, false
	}
	r = ReplyRange{
		Client:     ClientID(le.Uint64(data)),
		First:      le.Uint64(data[8:]),
		Count:      le.Uint16(data[16:]),
		Status:     Status(le.Uint16(data[18:])),
		Generation: le.Uint32(data[20:]),
	}
	if r.Count > SessionSpan || r.First > MaxSequence || r.Status >= NumStatuses {
		return r, nil, false
	}
	return r, data[ReplyEntrySize:], true
}

// PromisePages is the maximum number of pages that an acceptor sends for one Prepare.
const PromisePages = 8
