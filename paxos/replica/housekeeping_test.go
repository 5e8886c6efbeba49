package replica

import (
	"testing"

	"wirepaxos/internal/housekeeping"
)

// Disaster recovery recognises the values that replicas submit for themselves.
func TestOwnValuesAreHousekeeping(t *testing.T) {
	const emptyStoreRequest = "\x08\x00\x00\x00\x00"
	for _, c := range []struct {
		name    string
		request *request
		want    bool
	}{
		{"a read", newRead(func() {}), true},
		{"a consistency check", newRequest(kindVerify, []byte{2}), true},
		{"the store's own command", newRequest(kindCommand, []byte(emptyStoreRequest)), true},
		{"an empty command", newRequest(kindCommand, nil), false},
		{"a command of one byte", newRequest(kindCommand, []byte{2}), false},
	} {
		if housekeeping.Is(c.request.value) != c.want {
			t.Errorf("%s, %q: want %v", c.name, c.request.value, c.want)
		}
	}
}
