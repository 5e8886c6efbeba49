package sim

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// drawEncryption enables encryption in the cluster file in a quarter of the runs. In another half
// of the runs the operator enables it at a random step of a key rotation.
func (f *faults) drawEncryption() {
	h, r := &f.hostile, newRandom(f.seed, "encryption")
	h.encryptAt, h.nonces = math.MaxInt, map[nonce]uint64{}
	if r.percent(50) {
		h.encryptAt = int(r.between(1, 9))
		f.w.plan.file.Encrypt = false
	} else {
		f.w.plan.file.Encrypt = r.percent(50)
	}
	f.updateReader()
}

// updateReader gives the checkers' frame decryptor the current, previous and next keys.
func (f *faults) updateReader() {
	h := &f.hostile
	c := seal.Config{Keys: seal.Keys{f.keysAt(h.step)[0], f.keysAt(max(0, h.step-3))[0],
		f.keysAt(h.step + 3)[0]}}
	for _, m := range f.w.machines {
		if m.isClient() {
			c.Clients |= paxos.SetOf(paxos.NodeID(m.ids[0]))
		}
	}
	h.reader = seal.New(c)
}

// read is parse for callers that need the messages. It decrypts a copy of the frame.
func (w *world) read(frame []byte) (h paxos.FrameHeader, messages []byte, drop paxos.Drop) {
	h, messages, drop = w.parse(frame)
	if drop != paxos.DropNone || !wire.IsEncrypted(frame) {
		return h, messages, drop
	}
	frame = bytes.Clone(frame)
	reader := w.faults.hostile.reader
	if reader == nil || !reader.Authentic(frame, &h) {
		return h, nil, wire.DropSeal
	}
	return w.parse(frame)
}

// nonce identifies a frame's derived key and nonce, regardless of the root key.
type nonce struct {
	sender paxos.NodeID
	stream uint32
	start  paxos.Incarnation
	number uint64
}

// checkSealed checks a frame as it leaves its sender: no other frame had its nonce, and it is
// encrypted exactly if the operator has said so. A multicast frame is seen once for each member.
func (w *world) checkSealed(h *paxos.FrameHeader, frame []byte) {
	m, hostile := w.machines[w.home[h.Sender]], &w.faults.hostile
	if m.keys == nil {
		return
	}
	w.useNonce(m, nonce{h.Sender, h.Stream, h.Incarnation, h.Number}, frame)
	if wire.IsShared(frame) {
		w.features[framesShared]++
		_, shared, trailer := wire.SplitShared(frame[paxos.FrameHeaderSize:])
		number := binary.LittleEndian.Uint64(trailer[wire.OffSharedNumber:])
		w.useNonce(m, nonce{h.Sender, math.MaxUint32, h.Incarnation, number}, shared)
	}
	step := hostile.step
	if m.index < hostile.ahead {
		step++
	}
	want := w.plan.file.Encrypt || step >= hostile.encryptAt
	if wire.IsEncrypted(frame) != want {
		w.suite.Fail("encryption", "%s encrypts: %v, want %v", m.name, !want, want)
	}
}

// useNonce checks that a nonce was not used for other bytes.
func (w *world) useNonce(m *machine, n nonce, sealed []byte) {
	digest := xxhash.Sum64(sealed)
	if earlier, used := w.faults.hostile.nonces[n]; used && earlier != digest {
		w.suite.Fail("nonce", "%s seals two texts with one nonce: %+v", m.name, n)
	}
	w.faults.hostile.nonces[n] = digest
}
