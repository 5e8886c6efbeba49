//go:build !amd64

package crc32c

const accelerated = false

type shiftTable struct{}

var shifts shiftTable

func update(uint32, []byte, *shiftTable) uint32 { panic("crc32c: not accelerated") }
