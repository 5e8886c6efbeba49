package cluster

import (
	"cmp"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Settings returns a digest of the settings that must be the same on all nodes. Otherwise learners
// could deliver different values, or two quorums might not intersect. Every frame carries the
// digest, and nodes ignore frames with another one. WIRE.md, "Settings", has its bytes.
func (f *File) Settings() uint32 {
	b := binary.LittleEndian.AppendUint64(nil, uint64(f.Window))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.Sessions))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.SessionIdle))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.MaxValue))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.First))
	b = f.appendAcceptors(b)
	if f.Storage == StorageWAL {
		b = binary.LittleEndian.AppendUint64(b, 1)
	}
	return uint32(xxhash.Sum64(b))
}

// appendAcceptors appends the first membership, and when changes of it take effect. Spares do not
// count: a file may get new ones while the cluster runs.
func (f *File) appendAcceptors(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(f.distance()))
	for _, n := range f.FirstAcceptors() {
		b = binary.LittleEndian.AppendUint64(b, uint64(n.ID))
		b = binary.LittleEndian.AppendUint64(b, n.Identity)
	}
	return b
}

// distance returns the number of instances between a membership change and its taking effect.
func (f *File) distance() int64 { return cmp.Or(f.Distance, f.Window) }

// AcceptorsDigest returns a hash of the file's initial membership. It is never 0.
func (f *File) AcceptorsDigest() uint64 { return xxhash.Sum64(f.appendAcceptors(nil)) | 1 }
