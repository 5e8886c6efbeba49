package password

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func read(t *testing.T, text string) (passwords []string, said string, err error) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	passwords, err = Read(path, func(format string, args ...any) {
		said += strings.Replace(fmt.Sprintf(format, args...), path, "FILE", 1)
	})
	return passwords, said, err
}

func TestFilesAsPeopleWriteThem(t *testing.T) {
	const pem = "-----BEGIN KEY-----\nzzz\n-----END KEY-----"
	for _, c := range []struct{ text, passwords, warning string }{
		{"zzz", "zzz", ""},
		{"zzz\r\n\r\n", "zzz", ""},
		{"z z z\n", "z z z", ""},
		{"#zzz\n", "#zzz", ""},
		{"take zzz\n", "take zzz", ""},
		{"z\x01\xff\n", "z\x01\xff", ""},
		{"zzz\r\n\ntake yyy\r\n", "zzz|yyy|zzz\r\n\ntake yyy", ""},
		{"zzz\rtake yyy\r", "zzz|yyy|zzz\rtake yyy", ""},
		{"# qq\nzzz\n", "zzz|# qq\nzzz", "line 1 is a comment. The password is line 2"},
		{"zzz\r\n #qq\r\n", "zzz|zzz\r\n #qq", "line 2 is a comment"},
		{"# q\xe9\nzzz", "zzz|# q\xe9\nzzz", "line 1 is a comment"},
		{"zzz\ntake yyy\n#qq\n", "zzz|yyy|yyy\n#qq|zzz\ntake yyy\n#qq", "line 3 is a comment"},
		{"\nzzz\n", "zzz|\nzzz", "line 1 is blank"},
		{"zzz\n \n", "zzz|zzz\n ", "line 2 is blank"},
		{"zzz \n", "zzz|zzz ", "line 1 begins or ends with whitespace"},
		{"\ufeffzzz\n", "zzz|\ufeffzzz", "line 1 begins with a byte order mark"},
		{"\xff\xfez\x00\n\x00", "z|\xff\xfez\x00\n\x00", "line 1 begins with a byte order mark"},
		{"\xfe\xff\x00z", "z|\xfe\xff\x00z", "line 1 begins with a byte order mark"},
		// No part of these is accepted: it may be easy to guess.
		{"title\n\nyyy\n", "title\n\nyyy", "line 3 is not expected"},
		{"zzz\n take yyy\n", "zzz\n take yyy", "line 2 is not expected"},
		{"z #1 zz\n", "z #1 zz", "line 1 has text like a comment"},
		{`"zzz"`, `"zzz"`, "line 1 has a pair of quotes"},
		{"#yyy\n#zzz\n", "#yyy\n#zzz", "line 1 looks like a comment"},
		{"# qq\n", "# qq", "line 1 looks like a comment"},
		{"z\nz\x01\xff", "z\nz\x01\xff", "line 2 is no plain text"},
		{pem, pem, "line 1 is no plain text"},
		{"{\nzzz}", "{\nzzz}", "line 1 is no plain text"},
		{"  \n", "  ", "line 1 is blank"},
	} {
		passwords, said, err := read(t, c.text)
		if err != nil || !slices.Equal(passwords, strings.Split(c.passwords, "|")) {
			t.Errorf("%q accepts %q, %v", c.text, passwords, err)
		}
		if c.warning == "" && said != "" || strings.ContainsAny(said, "z") ||
			strings.Contains(said, "yy") || strings.Contains(said, "qq") ||
			c.warning != "" && !strings.HasPrefix(said, "FILE: "+c.warning) {
			t.Errorf("%q: the warning is %q", c.text, said)
		}
	}
}

func TestFilesWithoutAPassword(t *testing.T) {
	for text, want := range map[string]string{"": "is empty", "\ufeff\r\n": "is empty",
		"\ntake zzz": "is empty", strings.Repeat("z", maxBytes+1): "megabyte"} {
		if _, _, err := read(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}
