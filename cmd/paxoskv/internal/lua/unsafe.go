package lua

import "unsafe"

// stringID identifies the memory of a string.
type stringID struct {
	data   *byte // only compared, never dereferenced
	length int
}

// idOf returns equal IDs for the copies of one value. Equal strings that were made separately have
// different IDs on every replica, since each operation that returns a string either always
// allocates it or always returns its operand.
func idOf(s string) stringID { return stringID{unsafe.StringData(s), len(s)} }
