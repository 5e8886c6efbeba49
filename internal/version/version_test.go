package version

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	for built, want := range map[string]string{
		"": current, "(devel)": current, "v0.4.1": "v0.4.1",
		"v0.0.0-20261224101112-0123456789ab+dirty": current + "+20261224101112.0123456789ab.dirty",
	} {
		m := debug.Module{Path: "wirepaxos", Version: built}
		installed := debug.Module{Path: "wirepaxos", Version: "v0.0.0", Replace: &m}
		if Of(m) != want || Of(installed) != want {
			t.Errorf("%q: %s, installed %s, want %s", built, Of(m), Of(installed), want)
		}
	}
	if got := Of(debug.Module{Path: "application", Version: "(devel)"}); got != "(devel)" {
		t.Errorf("another module has version %s", got)
	}
}

func TestCurrentFollowsTheChangelog(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	_, sections, _ := strings.Cut(string(text), "\n## ")
	number, unreleased := strings.CutSuffix(current[1:], "-dev")
	at := strings.Index(sections, "["+number+"]")
	if unreleased != strings.HasPrefix(sections, "Unreleased") || unreleased != (at < 0) || at > 0 {
		t.Errorf("current is %s, but CHANGELOG.md begins with %.10q", current, sections)
	}
}
