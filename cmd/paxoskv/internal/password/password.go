// Package password reads password files.
package password

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Read returns the distinct readings of a password file: its text without the line ends behind it,
// that without a byte order mark, and that without blanks around it. Editors add marks and blanks
// unseen, but clients may have been given them. There is at least one reading, and none is empty.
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
