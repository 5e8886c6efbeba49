// Package password reads password files.
package password

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Read returns the passwords that a file accepts, the preferred one first. There is at least one,
// and none is empty.
//
// A password counts without trailing newlines, also without a byte order mark, and also without
// surrounding whitespace. Editors add these invisibly, but clients may have been configured with
// them. Each further line "take PASSWORD" adds a password, as in a key file. Any other line is a
// part of the first password.
func Read(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(path, "/.") {
		return nil, errors.New("no such file: name a file that has the password, not the password")
	}
	if err != nil {
		return nil, err
	}
	parts := strings.Split(string(text), "\ntake ")
	first := strings.TrimRight(parts[0], "\r\n")
	unmarked := strings.TrimPrefix(first, "\ufeff")
	if unmarked == "" {
		return nil, fmt.Errorf("%s is empty: write the password into it", path)
	}
	readings := []string{first, unmarked, strings.TrimSpace(unmarked)}
	for _, other := range parts[1:] {
		readings = append(readings, strings.TrimSpace(other))
	}
	if len(parts) > 1 { // earlier releases took the whole file for one password
		readings = append(readings, strings.TrimRight(string(text), "\r\n"))
	}
	return slices.DeleteFunc(slices.Compact(readings), func(r string) bool { return r == "" }), nil
}
