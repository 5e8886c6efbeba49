package wire

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"
	"github.com/zeebo/xxh3"
)

// Digest identifies a batch at any feature level. A Promise has it, so that a proposer can verify
// the value that it fetches.
func Digest(value []byte) uint64 { return xxhash.Sum64(value) }

// RunDigest returns the digest with which a run of delivered values enters the running hash.
func RunDigest(run []byte, at Level) uint64 {
	if at.Library < LevelXXH3 {
		return Digest(run)
	}
	return xxh3.Hash(run)
}

// CommitDigest returns a digest for the commit record of a batch that consists of stamp and one
// run, without another pass over that run. stamp is a ValueTime, or empty. It returns 0 if the
// level has no such digest.
func CommitDigest(stamp []byte, runDigest uint64, at Level) uint64 {
	switch {
	case len(stamp) == 0:
		return runDigest
	case at.Library < LevelXXH3:
		return 0
	}
	return bits.RotateLeft64(xxh3.Hash(stamp), 29) ^ runDigest
}

// IsCommitted reports whether the digest of a commit record is that of a batch. A reader of the log
// need not know the level: the two kinds of digest collide no more often than two of one kind.
func IsCommitted(batch []byte, digest uint64) bool {
	stamp := batch[:0]
	if HasTime(batch) {
		stamp = batch[:TimeSize]
	}
	at := Level{Library: LevelXXH3}
	return digest == CommitDigest(stamp, RunDigest(batch[len(stamp):], at), at) ||
		digest == Digest(batch)
}
