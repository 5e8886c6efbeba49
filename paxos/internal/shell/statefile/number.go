package statefile

import (
	"bytes"
	"fmt"
	"strconv"

	"wirepaxos/internal/crc32c"
)

// stateVersion is the version of the files' content.
const stateVersion = 1

// EncodeNumber returns the content of a file with one number. owner says whose it is.
func EncodeNumber(ending, owner string, value uint64) []byte {
	line := fmt.Appendf(nil, "wirepaxos %s version=%d %s value=%d", ending,
		stateVersion, owner, value)
	return fmt.Appendf(line, " crc32c=0x%08x\n", crc32c.Update(0, line))
}

// DecodeNumber returns the value of a file that is exactly what EncodeNumber returns for it.
func DecodeNumber(ending, owner string, data []byte) (value uint64, ok bool) {
	_, rest, _ := bytes.Cut(data, []byte(" value="))
	digits, _, _ := bytes.Cut(rest, []byte(" "))
	value, err := strconv.ParseUint(string(digits), 10, 64)
	return value, err == nil && bytes.Equal(data, EncodeNumber(ending, owner, value))
}
