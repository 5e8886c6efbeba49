package resp

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

func reader(text string) *Reader {
	return &Reader{Reader: bufio.NewReaderSize(strings.NewReader(text), 16)}
}

func TestReplies(t *testing.T) {
	for text, want := range map[string]string{
		"*5\r\n+OK\r\n:-7\r\n$-1\r\n*0\r\n$0\r\n\r\n": `[]interface {}{"OK", -7, interface {}(nil), []interface {}{}, ""}`,
		"-ERR no\r\n":                        `"ERR no"`,
		"$999999999999\r\nx":                 "unexpected EOF",
		"*999999999999\r\n":                  "unexpected EOF",
		"$1\r\nab\r\n":                       "not of Redis's protocol",
		"\r\n":                               "not of Redis's protocol",
		"%1\r\n":                             "not of Redis's protocol",
		"HTTP/1.1 400 Bad Request\r\n":       "not of Redis's protocol",
		strings.Repeat("*1\r\n", maxDepth+2): "not of Redis's protocol",
	} {
		reply, err := reader(text).Reply()
		if got := fmt.Sprintf("%#v %v", reply, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestCommands(t *testing.T) {
	const before = "\n#TS:1\r\n"
	args := []string{"SET", "", strings.Repeat("\r\n", 20)}
	text := string(Append([]byte(before), args...))
	r := reader(text)
	got, err := r.Command()
	if err != nil || !slices.Equal(got, args) || r.Offset != int64(len(text)) {
		t.Errorf("%q, %v, at %d", got, err, r.Offset)
	}
	if _, err := r.Command(); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
	for n := len(before) + 1; n < len(text); n++ {
		if _, err := reader(text[:n]).Command(); err != io.ErrUnexpectedEOF {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
	for _, text := range []string{"SET a b\r\n", "*0\r\n", "*2\r\n$1\r\na\r\n:1\r\n"} {
		if got, err := reader(text).Command(); err == nil {
			t.Errorf("%q is the command %q", text, got)
		}
	}
}
