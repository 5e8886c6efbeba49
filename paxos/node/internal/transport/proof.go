package transport

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// The data of a question for a proof, and of its answer: WIRE.md, "Descent".
const (
	offAskedSequence = 0
	offAskedEpoch    = 8
	offAskedNode     = 12
	questionSize     = 14

	offProofLast    = 0
	offProofEnd     = 8
	offProofEpoch   = 16
	offProofFound   = 20
	offProofSources = 28
	proofSize       = offProofSources + sourceSize*len(group.Sources{})

	offSourceNode = 8
	sourceSize    = 9

	flagDescent = wire.FlagGap
)

func encodeProof(b []byte, p *group.Proof) {
	le.PutUint64(b[offProofLast:], p.Last)
	le.PutUint64(b[offProofEnd:], p.End)
	le.PutUint32(b[offProofEpoch:], uint32(p.JoinEpoch))
	le.PutUint64(b[offProofFound:], p.Found)
	for i, s := range p.Sources {
		entry := b[offProofSources+i*sourceSize:]
		le.PutUint64(entry, uint64(s.Start))
		entry[offSourceNode] = uint8(s.Node)
	}
}

// decodeProof reads proofSize bytes.
func decodeProof(b []byte) (p group.Proof) {
	p.Last = le.Uint64(b[offProofLast:])
	p.End = le.Uint64(b[offProofEnd:])
	p.JoinEpoch = paxos.Epoch(le.Uint32(b[offProofEpoch:]))
	p.Found = le.Uint64(b[offProofFound:])
	for i := range p.Sources {
		entry := b[offProofSources+i*sourceSize:]
		p.Sources[i].Start = paxos.Incarnation(le.Uint64(entry))
		p.Sources[i].Node = paxos.NodeID(entry[offSourceNode]) % paxos.MaxNodes
	}
	return p
}
