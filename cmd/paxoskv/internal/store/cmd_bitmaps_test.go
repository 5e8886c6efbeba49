package store

import "testing"

// BITOP works on words, and on the bytes that follow the last of them.
func TestBitOperationsBeyondWords(t *testing.T) {
	newClient(t).expect(`
		MSET a abcdefghijklmnopqrs b ___________ c !!!!!!!!!!! => +OK
		BITOP AND d a b => :19
		GETRANGE d 0 10 => $11 ABCDEFGHIJK
		BITCOUNT d 11 -1 => :0
		BITOP OR d c d => :19
		GETRANGE d 0 10 => $11 acceeggiikk
		BITOP XOR d a c => :19
		GET d => $19 @CBEDGFIHKJlmnopqrs
		BITOP NOT d a => :19
		BITOP XOR d d a => :19
		BITCOUNT d => :152
	`)
}
