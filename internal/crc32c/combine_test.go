package crc32c

import (
	"math/rand/v2"
	"testing"
)

func TestCombine(t *testing.T) {
	data := make([]byte, 1<<16)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for n := 0; n < len(data); n += 257 { // each entry of both tables
		first := Update(0, data[n:])
		if Combine(first, Update(0, data[:n]), uint16(n)) != Update(first, data[:n]) {
			t.Fatalf("wrong check with a second part of %d bytes", n)
		}
	}
}
