// Package textfile reads the text files that people write or copy. Windows PowerShell saves those
// as UTF-16, and its editors put a byte order mark before UTF-8.
package textfile

import (
	"fmt"
	"io"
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

// maxBytes is the size of the largest file that Read takes. A bundle of all public certificate
// authorities has about 250 KB.
const maxBytes = 16 << 20

// Read returns the decoded text of a file. Its error names the file.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadAll(file, path, maxBytes)
}

// ReadAll returns the decoded text of a reader. It fails as soon as that exceeds limit bytes, a
// multiple of 1 MiB. name is for that error.
func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > limit:
		return nil, fmt.Errorf("%s has more than %d MiB of text: is it the right file?", name,
			limit>>20)
	}
	return Decode(text), nil
}
