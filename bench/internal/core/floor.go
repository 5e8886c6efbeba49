package core

import (
	"crypto/cipher"

	"wirepaxos/dataplane"
	"wirepaxos/internal/aesgcm"
)

const (
	floorKeyBytes = 16       // AES-128-GCM, as in package seal
	floorRunBytes = 16 << 10 // long enough to hide the cipher's cost for each call
	floorRuns     = 16       // of one measurement
)

// floor is the least that a leader with a key must do: it decrypts each byte once, and encrypts it
// once for all followers.
type floor struct {
	cipher               cipher.AEAD
	nonce, plain, sealed []byte
}

func newFloor() *floor {
	c := aesgcm.New(make([]byte, floorKeyBytes))
	f := &floor{cipher: c, nonce: make([]byte, c.NonceSize()), plain: make([]byte, floorRunBytes)}
	f.sealed = c.Seal(nil, f.nonce, f.plain, nil)
	return f
}

// measure returns the nanoseconds for one byte.
func (f *floor) measure() float64 {
	start := dataplane.Now()
	for range floorRuns {
		if _, err := f.cipher.Open(f.plain[:0], f.nonce, f.sealed, nil); err != nil {
			panic("core: the floor cannot decrypt its own bytes")
		}
		f.cipher.Seal(f.sealed[:0], f.nonce, f.plain, nil)
	}
	return float64(dataplane.Now()-start) / (floorRuns * floorRunBytes)
}
