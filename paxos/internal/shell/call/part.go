package call

// The first bytes of the records that this package defines, besides the 0 of a fetch.
const (
	recordUploaded = 6 + iota // stands for a query whose parts the replica has
	recordGet                 // asks for a part of a result
	recordPut                 // has a part of a query
	recordRelease             // frees a call's items
)

const (
	partHeader = 12
	getSize    = 5 // recordGet and an index
	putHeader  = getSize + partHeader

	// maxParts bounds the parts that a replica sends for one frame, or unasked for one result.
	maxParts = 64
)

// part is a piece of a long result or query. All parts but the last have the same size.
type part struct {
	length, size int    // of the whole, and of a part
	unasked      int    // so many parts from the first on are sent without a request
	run          uint32 // item.run
	data         []byte // none: it only announces a result
}

func partsOf(length, size int) int { return (length + size - 1) / size }

func partAt(whole []byte, index, size int) []byte {
	return whole[index*size : min((index+1)*size, len(whole))]
}

func (p *part) append(b []byte) []byte {
	b = le.AppendUint16(le.AppendUint32(b, uint32(p.length)), uint16(p.size))
	return append(le.AppendUint32(le.AppendUint16(b, uint16(p.unasked)), p.run), p.data...)
}

// parsePart takes any bytes, and reports whether they are the part with an index.
func parsePart(b []byte, index, maxLength int) (p part, ok bool) {
	if len(b) < partHeader {
		return p, false
	}
	p = part{int(le.Uint32(b)), int(le.Uint16(b[4:])), int(le.Uint16(b[6:])), le.Uint32(b[8:]),
		b[partHeader:]}
	if p.size == 0 || p.length > maxLength {
		return p, false
	}
	n := partsOf(p.length, p.size)
	return p, index < n && p.unasked <= n && n <= 1+MaxQuery &&
		(len(p.data) == 0 || len(p.data) == min(p.size, p.length-index*p.size))
}
