package textfile

import (
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		"":                        "",
		"a":                       "a",
		"µ\r\n":                   "µ\r\n",
		"\ufeffµ\r\n":             "µ\r\n",
		"\xff\xfe\xb5\x00\n\x00":  "µ\n",
		"\xfe\xff\x00\xb5\x00\n":  "µ\n",
		"\xff\xfea\x00b":          "a\ufffd",
		"\xff\x00 is no encoding": "\xff\x00 is no encoding",
	} {
		if got := Decode([]byte(text)); string(got) != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestLimit(t *testing.T) {
	_, err := Read("/dev/zero")
	if err == nil || !strings.Contains(err.Error(), "more than 16 MiB") {
		t.Errorf("an endless file: %v", err)
	}
	if text, err := ReadAll(strings.NewReader("1234"), "it", 4); err != nil || len(text) != 4 {
		t.Errorf("a text at the limit: %q, %v", text, err)
	}
}
