package move

import (
	"strings"
	"testing"
	"time"
)

// A word of a stream is a command, or a dot for half of the quiet time.
func TestHeartbeatEndsWrites(t *testing.T) {
	for stream, want := range map[string]bool{
		". . . .":                 false,
		"SET SELECT . . . .":      false,
		"SET PING .":              false,
		"SET PING . .":            true,
		"PING . PING . PING":      true,
		"PING . PUBLISH .":        true,
		"PING . SET . . .":        false,
		"PING . DEL . . .":        false,
		"PING . . SET PING .":     false,
		"PING . . SET PING . . .": true,
	} {
		var h heartbeat
		now := time.Unix(1, 0)
		for word := range strings.FieldsSeq(stream) {
			if word == "." {
				now = now.Add(heartbeatQuiet / 2)
			} else {
				h.note([][]string{{word}}, now)
			}
		}
		if got := h.endsWrites(now); got != want {
			t.Errorf("after %q: %v, want %v", stream, got, want)
		}
	}
}
