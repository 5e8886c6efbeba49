// Package aesgcm makes the AES-GCM ciphers of frames and calls.
package aesgcm

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/fips140"
	"fmt"
)

// New returns the cipher for a key of 16 or 32 bytes, and panics for an invalid length. The caller
// must never repeat a nonce.
//
// With GODEBUG=fips140=only Go offers GCM only with random nonces. Ours are counters, which NIST SP
// 800-38D allows (section 8.2.1) but Go cannot verify. So New is exempt from that mode.
func New(key []byte) (aead cipher.AEAD) {
	block, err := aes.NewCipher(key)
	if err == nil {
		fips140.WithoutEnforcement(func() { aead, err = cipher.NewGCM(block) })
	}
	if err != nil {
		panic(fmt.Sprintf("aesgcm: %v", err))
	}
	return aead
}
