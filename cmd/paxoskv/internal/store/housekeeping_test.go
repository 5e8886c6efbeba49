package store

import (
	"testing"
	"time"

	"wirepaxos/internal/housekeeping"
)

// The store's own requests are housekeeping, and a client's are not, whatever their keys.
// TestOwnValuesAreHousekeeping in package replica checks the first byte, and the library's values.
func TestOwnRequestsAreHousekeeping(t *testing.T) {
	note := [][][]byte{Note([]byte("hello"))}
	set := [][][]byte{{[]byte("SET"), []byte("paxoskv"), []byte("1")}}
	for _, c := range []struct {
		name    string
		request *Request
		want    bool
	}{
		{"an empty request", &Request{Protocol: 2}, true},
		{"a claim", Claim(1, 2, "a:6379"), true},
		{"a control message", &Request{Protocol: 2, Commands: note}, true},
		{"a client's write", &Request{Protocol: 2, Wall: time.Hour, Commands: set}, false},
	} {
		value := c.request.Append([]byte{1})
		if housekeeping.Is(value) != c.want {
			t.Errorf("%s, %q: want %v", c.name, value, c.want)
		}
	}
}
