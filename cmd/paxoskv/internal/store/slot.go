package store

import (
	"encoding/binary"
	"unsafe"
)

// slot is a key in a keyTable. It points to a packed value or to an entry. The zero slot is no
// key. Only slotOf and newPacked make slots, so the capacity always tells the pointer's type.
type slot struct {
	word    uint64 // high bits: key hash; low bits: packed capacity in units, or 0 for an entry
	pointer unsafe.Pointer
}

const (
	capacityBits = 64 - hashBits
	capacityUnit = 16 // bytes, as the allocator rounds
)

func slotOf(e *entry) slot { return slot{hashOf(e.key) << capacityBits, unsafe.Pointer(e)} }

func (s slot) exists() bool  { return s.pointer != nil }
func (s slot) hash() uint64  { return s.word >> capacityBits }
func (s slot) capacity() int { return int(s.word%(1<<capacityBits)) * capacityUnit }

// entry returns nil if the slot has a packed value, or no key.
func (s slot) entry() *entry {
	if s.capacity() != 0 {
		return nil
	}
	return (*entry)(s.pointer)
}

// packed returns nil if the slot has an entry, or no key.
func (s slot) packed() packed {
	if s.capacity() == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(s.pointer), s.capacity())
}

func (s slot) key() string {
	if e := s.entry(); e != nil {
		return e.key
	}
	return s.packed().key()
}

func (s slot) kind() string {
	if e := s.entry(); e != nil {
		return e.value.kind()
	}
	if !s.exists() {
		return "none"
	}
	return packedKinds[s.packed().kind()].name
}

func (s slot) expiry() expiry {
	if e := s.entry(); e != nil {
		return e.expiry
	}
	return s.packed().expiry()
}

func (s slot) version() uint64 {
	if e := s.entry(); e != nil {
		return e.version
	}
	return s.packed().version()
}

// counted returns the key's part of database.bytes.
func (s slot) counted() int {
	if e := s.entry(); e != nil {
		return e.counted
	}
	return s.packed().counted()
}

// saving returns the key's part of database.saving.
func (s slot) saving() int {
	if e := s.entry(); e != nil {
		return int(e.saving)
	}
	return s.packed().saving()
}

// borrow returns a key as a string without a copy. Nothing may keep the string.
func borrow(key []byte) string { return unsafe.String(unsafe.SliceData(key), len(key)) }

// bytesOf returns the bytes of a string without a copy, and never nil. Nothing may change them.
func bytesOf(s string) []byte {
	if s == "" {
		return []byte{}
	}
	return unsafe.Slice(unsafe.StringData(s), len(s))
}

// packed is a key with a small string or collection, in one object without pointers:
//
//	version (8 bytes), length of the key (1), description (2), key, content
//
// The description has the length of the content, the packedKind and hasExpiry. An expiry takes the
// last 16 bytes. The key's bytes never change, and neither does a collection.
type packed []byte

const (
	packedHead = 11
	expirySize = 16
	kindShift  = 12
	hasExpiry  = 1 << 15

	maxPackedKey = 1<<8 - 1
	maxPacked    = 1 << 10 // bytes in all, with a string
	_            = uint(1<<kindShift - 1 - maxPackedBytes)
)

// packedSize returns the capacity for a packed string, or 0 if it is too large.
func packedSize(key string, content []byte, ends expiry) int {
	size := capacityFor(key, content, ends)
	if size > maxPacked || len(key) > maxPackedKey {
		return 0
	}
	return size
}

func capacityFor(key string, content []byte, ends expiry) int {
	size := packedHead + len(key) + len(content)
	if ends != (expiry{}) {
		size += expirySize
	}
	return (size + capacityUnit - 1) &^ (capacityUnit - 1)
}

// newPacked returns the slot of a new packed value, which must be within the limits of its kind.
func newPacked(kind packedKind, key string, content []byte, ends expiry, version uint64) slot {
	p := make(packed, capacityFor(key, content, ends))
	p[8] = byte(copy(p[packedHead:], key))
	p.fill(kind, content, ends)
	p.setVersion(version)
	return slot{hashOf(key)<<capacityBits | uint64(len(p)/capacityUnit), unsafe.Pointer(&p[0])}
}

// fill replaces the content and the expiry. They have to fit.
func (p packed) fill(kind packedKind, content []byte, ends expiry) {
	description := uint16(copy(p[packedHead+int(p[8]):], content)) | uint16(kind)<<kindShift
	if ends != (expiry{}) {
		description |= hasExpiry
		binary.LittleEndian.PutUint64(p[len(p)-16:], uint64(ends.deadline))
		binary.LittleEndian.PutUint64(p[len(p)-8:], uint64(ends.unixMs))
	}
	binary.LittleEndian.PutUint16(p[9:], description)
}

func (p packed) version() uint64     { return binary.LittleEndian.Uint64(p) }
func (p packed) setVersion(n uint64) { binary.LittleEndian.PutUint64(p, n) }

func (p packed) counted() int { return len(p.key()) + entrySize + len(p.content()) + p.saving() }

func (p packed) kind() packedKind {
	return packedKind(binary.LittleEndian.Uint16(p[9:]) &^ hasExpiry >> kindShift)
}

// key may be kept, since its bytes never change. It keeps all of p in memory.
func (p packed) key() string { return borrow(p[packedHead:][:p[8]]) }

// content is valid until the next fill.
func (p packed) content() []byte {
	length := binary.LittleEndian.Uint16(p[9:]) % (1 << kindShift)
	return p[packedHead+int(p[8]):][:length:length]
}

func (p packed) expiry() expiry {
	if binary.LittleEndian.Uint16(p[9:])&hasExpiry == 0 {
		return expiry{}
	}
	return expiry{int64(binary.LittleEndian.Uint64(p[len(p)-16:])),
		int64(binary.LittleEndian.Uint64(p[len(p)-8:]))}
}
