package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/statedir"
)

// StuckFile is the suffix of the file that has a replica's Stuck.
const StuckFile = "stuck"

const stuckFormat = "wirepaxos stuck version=1 instance=%d place=%d"

// Stuck names a command that has panicked or stalled on a replica with a database. That database
// has no later command. Disaster recovery cuts the log exactly there.
type Stuck struct {
	Instance paxos.Instance
	Place    Place
}

// Place orders commands. It is the position of a delivered value, and the number of calls that
// precede the command in that value. Adding 1 gives the next call.
type Place uint64

const callBits = 16

// PlaceOf returns the place at which the value with some position begins.
func PlaceOf(position uint64) Place { return Place(position << callBits) }

// Value returns the position of the value.
func (p Place) Value() uint64 { return uint64(p >> callBits) }

// Calls returns the number of earlier calls in the value.
func (p Place) Calls() int { return int(p - PlaceOf(p.Value())) }

// Encode returns the content of the file.
func (s Stuck) Encode() []byte {
	text := fmt.Appendf(nil, stuckFormat, s.Instance, s.Place)
	return fmt.Appendf(text, " crc32c=0x%08x\n", crc32c.Update(0, text))
}

// ParseStuck returns nil if the content is damaged.
func ParseStuck(content []byte) *Stuck {
	var s Stuck
	_, err := fmt.Sscanf(string(content), stuckFormat, &s.Instance, &s.Place)
	if err != nil || string(s.Encode()) != string(content) {
		return nil
	}
	return &s
}

// ReadStuck returns nil if the file is missing or damaged.
func ReadStuck(s *statedir.State) (*Stuck, error) {
	file, err := s.Open(StuckFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxLossBytes))
	return ParseStuck(content), err
}
