// Package crc32c computes the checksum of a frame: CRC-32 with Castagnoli's polynomial, as
// hash/crc32 does, but faster. It serves only this module's packages and programs.
//
// The processor's CRC32 instruction takes eight bytes. The next one on the same checksum must wait
// three cycles for its result, but an independent one can begin each cycle. So the data is cut into
// three lanes whose checksums are computed side by side. The first two checksums are then shifted
// over the bytes that follow their lanes: a carry-less multiplication by a power of x, modulo the
// polynomial (Gopal et al., "Fast CRC Computation for iSCSI Polynomial Using CRC32 Instruction",
// Intel 2011). hash/crc32 does this only from 1,008 bytes on; most frames are shorter.
//
// Processors without CRC32 and PCLMULQDQ, and other architectures, use hash/crc32.
package crc32c

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Update adds data to a checksum, like crc32.Update with the Castagnoli table.
func Update(crc uint32, data []byte) uint32 {
	if accelerated {
		return update(crc, data, &shifts)
	}
	return crc32.Update(crc, castagnoli, data)
}
