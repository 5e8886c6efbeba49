//go:build system || long

package peers

import (
	"os"
	"path/filepath"
	"testing"
)

// A node keeps the directory that it has used, and a user gets one that can be made.
func TestDefaultStateDir(t *testing.T) {
	home, system := t.TempDir(), filepath.Join(t.TempDir(), "paxoskv")
	own := home + "/.local/state/paxoskv"
	for _, step := range []struct{ made, want string }{{home, own}, {system, system}, {own, own}} {
		err := os.MkdirAll(step.made, 0o700)
		got := userStateDir(home, system)
		if err != nil || got != step.want {
			t.Errorf("with %s: %s (%v), want %s", step.made, got, err, step.want)
		}
	}
}
