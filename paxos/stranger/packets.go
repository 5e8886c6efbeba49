package stranger

import (
	"encoding/binary"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/longframe"
)

// Packets of long frames have no tag of their own, so an attacker can spoil such frames.

// offPacketNumber is an offset in such a packet: WIRE.md, "Long frames".
const offPacketNumber = 8

// hearPacket keeps the first packet of a long frame, which names its destination, and learns from
// the frame once it is whole.
func (s *Stranger) hearPacket(p *longframe.Packet, packet []byte) {
	if p.Index == 0 && len(p.Data) >= paxos.FrameHeaderSize {
		s.keep(packet, p.Sender, paxos.NodeID(p.Data[paxos.DestinationOffset]%paxos.MaxNodes))
	}
	if frame := s.joiner.Add(p); frame != nil {
		s.hearFrame(frame)
	}
	s.joiner.Release()
}

// alterPacket damages a packet, and makes it one of a frame that its sender has yet to send. It
// spoils that frame if it has the same length, and takes memory of the receiver otherwise.
func (s *Stranger) alterPacket(f *Frame) {
	next := uint32(s.nodes[f.From].numbers[s.nodes[f.To].stream]) + uint32(s.below(8))
	binary.LittleEndian.PutUint32(f.Data[offPacketNumber:], next<<8>>8|uint32(f.From)<<24)
	f.Data[longframe.HeaderSize+offCheck] ^= byte(1 + s.below(255))
}
