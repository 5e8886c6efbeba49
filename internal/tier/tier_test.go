//go:build system || long

package tier

import (
	"os/exec"
	"strings"
	"testing"

	"wirepaxos/internal/buildtest"
)

func TestTiers(t *testing.T) {
	for flag, want := range map[string]string{
		"-tags=":             "[1] long=false zeros=false ",
		"-run=.":             "[1] long=false zeros=false ",
		"-bench=.":           "[1] long=false zeros=true ",
		"-tags=other,system": "[1] long=false zeros=false root ",
		"-tags=long":         "[2 3] long=false zeros=true root seeds long=true ",
		"-run=^TestRoot$":    "root ",
		"-run=Seeds/a":       "seeds long=true ",
	} {
		out := buildtest.Run(t, exec.Command("go", "test", "-C", "testdata/sample", "-vet=off",
			"-shuffle=off", flag))
		if !strings.HasPrefix(string(out), want+"PASS") {
			t.Errorf("with %s: want %q, got\n%s", flag, want, out)
		}
	}
}

// The part race of CI runs this test too.
func TestOneGoroutine(t *testing.T) {
	ran := false
	t.Run("marked", func(t *testing.T) {
		OneGoroutine(t)
		ran = true
	})
	if ran == DetectsRaces() {
		t.Errorf("the marked test ran: %v, with the race detector: %v", ran, DetectsRaces())
	}
}
