// Package password reads password files.
package password

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Read returns the distinct interpretations of a password file: without trailing newlines, also
// without a byte order mark, and also without surrounding whitespace. Editors add these invisibly,
// but clients may have been configured with them. There is at least one, and none is empty.
func Read(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	whole := strings.TrimRight(string(text), "\r\n")
	unmarked := strings.TrimPrefix(whole, "\ufeff")
	if unmarked == "" {
		return nil, fmt.Errorf("%s is empty: write the password into it", path)
	}
	readings := slices.Compact([]string{whole, unmarked, strings.TrimSpace(unmarked)})
	return slices.DeleteFunc(readings, func(r string) bool { return r == "" }), nil
}
