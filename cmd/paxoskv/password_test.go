package main

import (
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// The store accepts each interpretation of its password file, and its tools try each of theirs.
func TestBlanksAroundThePassword(t *testing.T) {
	tier.System(t)
	for file, passwords := range map[string]map[string]bool{
		"\ufeff s3cret\t\r\n": {"s3cret": true, " s3cret\t": true, "\ufeff s3cret\t": true,
			"s3cret ": false, "": false},
		"  \n": {"  ": true, "": false},
	} {
		address, _ := startAlone(t, "--password-file", writeFile(t, "secret", file))
		for password, right := range passwords {
			reply := ask(address, `AUTH "`+password+`"`)
			if strings.HasPrefix(reply, "+OK") != right {
				t.Errorf("file %q, password %q: %s", file, password, reply)
			}
		}
		if passwords["s3cret"] {
			exporting(t, filepath.Join(t.TempDir(), "a.rdb"), address, "--password-file",
				writeFile(t, "other", "\ufeffs3cret \n")).succeeds("has 0 keys")
		}
	}
}
