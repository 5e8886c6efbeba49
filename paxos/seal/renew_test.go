package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// documentedCipher derives a key as PROTOCOL.md says, from a frame's header alone.
func documentedCipher(t *testing.T, frame []byte, renewed bool) cipher.AEAD {
	info := "wirepaxos frames" + string(frame[24:40]) + string(frame[56:59])
	if renewed {
		upper := binary.LittleEndian.Uint64(frame[40:]) >> 23
		info += string(frame[48:52]) + string(binary.LittleEndian.AppendUint64(nil, upper))
	}
	key, err := hkdf.Expand(sha256.New, secret.secret[:], info, 16)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := aes.NewCipher(key) // the length is right
	c, _ := cipher.NewGCM(block)
	return c
}

func TestWhichKeyAFrameHas(t *testing.T) {
	g := newGuard(start(1), secret)
	for _, renews := range []bool{true, false} {
		g.Renew(renews)
		for _, number := range []uint64{0, 1<<17 - 1, 1 << 17, 1<<23 - 1, 1 << 23, 1 << 45} {
			for _, stream := range []uint32{0, 2} {
				frame := send(g, 1, 1<<2, stream, number)
				tag, nonce, covered := wire.SealParts(frame)
				c := documentedCipher(t, frame, renews && number >= 1<<17)
				if _, err := c.Open(nil, nonce, tag, covered); err != nil {
					t.Errorf("renews %t, stream %d, frame %d: %v", renews, stream, number, err)
				}
			}
		}
	}
}

// A receiver follows a sender across renewals, in any order, and to the first key and back.
func TestReceiverFollowsRenewals(t *testing.T) {
	for _, key := range []Key{secret, encrypting} {
		from, to := newGuard(start(1), key), newGuard(start(1), NewKey(), secret)
		for _, border := range []uint64{firstKeyFrames, 1 << phaseBits, 5 << phaseBits} {
			for i, step := range []uint64{0, 2, 1, 3, 4} {
				number := border - 2 + step
				from.Renew(i != 3)
				frame := send(from, 1, 1<<2, 2, number)
				forged := send(newGuard(start(1), NewKey()), 1, 1<<2, 2, number<<8)
				expect(t, "forged", take(to, forged), wire.DropSeal)
				expect(t, "authentic", take(to, frame), paxos.DropNone)
			}
		}
	}
}

// A shared part renews its key by its own number, and apart from the frame that carries it.
func TestSharedPartsRenew(t *testing.T) {
	from, to := newGuard(start(1), encrypting), newGuard(start(1), secret)
	var parts [2][]byte
	for i := range uint64(4) {
		from.shares = 1 << phaseBits
		from.Renew(i&1 != 0)
		parts[i&1] = from.Share(nil, batch, 1)
		from.Renew(i&2 != 0)
		frame, _ := sendShared(from, 2, firstKeyFrames+i, batch, parts[i&1])
		expect(t, "a shared frame", take(to, frame), paxos.DropNone)
	}
	if string(parts[0]) == string(parts[1]) {
		t.Error("a late part has the first key")
	}
}

func TestRenewedKeyIsKept(t *testing.T) {
	from, to := newGuard(start(1), secret), newGuard(start(1), secret)
	number := uint64(1 << phaseBits)
	exchange := func() {
		for stream := range uint32(3) {
			number++
			expect(t, "a frame", take(to, send(from, 1, 1<<2, stream, number)), paxos.DropNone)
		}
	}
	late := testing.AllocsPerRun(10, exchange)
	from, to = newGuard(start(1), secret), newGuard(start(1), secret)
	number = 0
	if early := testing.AllocsPerRun(10, exchange); late != early {
		t.Errorf("%v allocations with renewed keys, and %v with the first", late, early)
	}
}
