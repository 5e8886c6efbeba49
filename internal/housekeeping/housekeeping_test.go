package housekeeping

import (
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

// The store's own requests are housekeeping, and a client's are not, whatever their keys.
// TestOwnValuesAreHousekeeping in package replica checks the first byte, and the library's values.
func TestRequestsOfTheStore(t *testing.T) {
	note := [][][]byte{store.Note([]byte("hello"))}
	set := [][][]byte{{[]byte("SET"), []byte("paxoskv"), []byte("1")}}
	for _, c := range []struct {
		name    string
		request *store.Request
		want    bool
	}{
		{"an empty request", &store.Request{Protocol: 2}, true},
		{"a claim", store.Claim(1, 2, "a:6379"), true},
		{"a control message", &store.Request{Protocol: 2, Commands: note}, true},
		{"a client's write", &store.Request{Protocol: 2, Wall: time.Hour, Commands: set}, false},
	} {
		value := c.request.Append([]byte{1})
		if Is(value) != c.want {
			t.Errorf("%s, %q: want %v", c.name, value, c.want)
		}
	}
}
