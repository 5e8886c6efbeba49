// Package rdb, which only serves the programs, reads and writes Redis's RDB format: the files of
// SAVE and full syncs, and the payloads of DUMP and RESTORE.
//
// A file is a header, keys with their values (read.go, write.go), and a checksum. A payload is one
// value, a version and a checksum (payload.go). A value has one of several forms (value.go). Small
// ones are packed into a string (packed.go), and so are the entries of a stream (stream.go).
//
// The package reads what Redis up to 8.8 and Valkey 7 to 9.1 write. A later version adds types and
// opcodes, so its files are read up to the first unknown one. The package writes the plain forms,
// in the oldest version that has them: that of Redis 5, or that of Redis 7.0 for streams.
//
// Input is untrusted: memory is allocated as bytes arrive, never from a declared length. Dump and
// Undump run in the state machine, so changing their results needs a new feature level.
package rdb

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"iter"
)

// Key is a key of a file.
type Key struct {
	Database int
	Name     string
	Deadline int64 // in milliseconds since 1970; 0: none
	Value
}

// Where describes the key for messages.
func (k *Key) Where() string {
	if k.Database == 0 {
		return fmt.Sprintf("key %.200q", k.Name)
	}
	return fmt.Sprintf("key %.200q of database %d", k.Name, k.Database)
}

// Value is the value of a key.
type Value struct {
	Kind     string    // as TYPE calls it: string, list, set, zset, hash or stream
	Text     []byte    // of a string
	Elements []string  // of a list, set or zset; of a hash, fields and values in turn
	Scores   []float64 // of a zset, one for each element
	Stream   *Stream
}

// Stream is the value of a stream. Times are in milliseconds since 1970.
type Stream struct {
	Entries          []Entry // in the order of their ids
	Last, MaxDeleted ID
	Added            uint64 // entries, ever
	Groups           []Group
	// Source, if not nil, yields the entries for a writer, in place of Entries. It runs twice.
	Source iter.Seq[Entry]
}

// ID is the id of a stream's entry.
type ID struct{ Ms, Seq uint64 }

func (a ID) String() string { return fmt.Sprintf("%d-%d", a.Ms, a.Seq) }

// Compare orders ids, as cmp.Compare does numbers.
func (a ID) Compare(b ID) int { return cmp.Or(cmp.Compare(a.Ms, b.Ms), cmp.Compare(a.Seq, b.Seq)) }

// Entry is an entry of a stream.
type Entry struct {
	ID     ID
	Fields []string // names and values in turn
}

// Group is a consumer group.
type Group struct {
	Name      string
	Last      ID        // that was delivered
	Read      int64     // entries; -1: unknown
	Pending   []Pending // in the order of their ids
	Consumers []Consumer
}

// Pending is an entry that was delivered and not acknowledged.
type Pending struct {
	ID         ID
	Consumer   int // index into the group's Consumers
	Delivered  int64
	Deliveries uint64
}

// Consumer is a member of a group.
type Consumer struct {
	Name string
	Seen int64
}

// Unsupported is the error for valid data that a Value cannot hold, such as a module's.
type Unsupported struct{ What string }

func (u Unsupported) Error() string { return "paxoskv has no " + u.What }

// Versions of the format.
const (
	plainVersion  = 9  // Redis 5
	streamVersion = 10 // Redis 7.0
	newestVersion = 14 // Redis 8.8
	valkeyVersion = 80 // Valkey 9.0; from this version on, the forms from 22 on are Valkey's own
)

func isKnown(version int) bool { return version <= newestVersion || version == valkeyVersion }

// The type bytes of values.
const (
	formString       = 0
	formList         = 1
	formSet          = 2
	formZsetText     = 3
	formHash         = 4
	formZset         = 5
	formModule       = 7
	formZipmap       = 9
	formListZiplist  = 10
	formIntset       = 11
	formZsetZiplist  = 12
	formHashZiplist  = 13
	formZiplists     = 14
	formStream1      = 15
	formHashListpack = 16
	formZsetListpack = 17
	formListpacks    = 18
	formStream2      = 19 // has counters
	formSetListpack  = 20
	formStream3      = 21 // has a second time for each consumer
	formValkeyHash   = 22
	formTimedHash    = 24
	formTimedPack    = 25
	formStream4      = 26 // has the ids of idempotent producers
	formStream5      = 27 // has pending entries without a consumer
	formArray        = 28
)

// Opcodes between keys. New ones count down, as new type bytes count up. Those below opSlot are not
// the same to Redis and Valkey.
const (
	lowestOp     = 128 // an unknown byte from here on is not followed by a key's name
	opSlot       = 244
	opFunctions  = 245
	opModule     = 247
	opIdle       = 248
	opFrequency  = 249
	opAux        = 250
	opSizes      = 251
	opDeadlineMs = 252
	opDeadline   = 253
	opDatabase   = 254
	opEnd        = 255
)

// jones has the CRC of each byte followed by 0 to 7 zeros. For this polynomial, crc64.Update takes
// one byte at a time, or builds these tables anew in each call.
var jones = func() (tables [8]crc64.Table) {
	tables[0] = *crc64.MakeTable(0x95ac9329ac4bc9b5)
	for zeros := 1; zeros < len(tables); zeros++ {
		for b, sum := range &tables[zeros-1] {
			tables[zeros][b] = tables[0][byte(sum)] ^ sum>>8
		}
	}
	return tables
}()

// checksum continues Redis's CRC-64, which has the Jones polynomial and is not inverted.
func checksum(sum uint64, b []byte) uint64 {
	for ; len(b) >= 8; b = b[8:] {
		sum ^= binary.LittleEndian.Uint64(b)
		sum = jones[7][byte(sum)] ^ jones[6][byte(sum>>8)] ^ jones[5][byte(sum>>16)] ^
			jones[4][byte(sum>>24)] ^ jones[3][byte(sum>>32)] ^ jones[2][byte(sum>>40)] ^
			jones[1][byte(sum>>48)] ^ jones[0][byte(sum>>56)]
	}
	for _, next := range b {
		sum = jones[0][byte(sum)^next] ^ sum>>8
	}
	return sum
}
