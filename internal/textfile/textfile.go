// Package textfile reads the text files that people write or copy. Windows PowerShell saves those
// as UTF-16, and its editors put a byte order mark before UTF-8.
package textfile

import (
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns text as UTF-8 without a byte order mark. Text that has no mark stays as it is,
// even if it is not valid UTF-8.
func Decode(text []byte) []byte {
	// No decoder fails: that of UTF-16 writes U+FFFD for an invalid unit.
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	return decoded
}

// Read is os.ReadFile followed by Decode.
func Read(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	return Decode(text), err
}
