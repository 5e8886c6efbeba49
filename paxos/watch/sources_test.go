package watch

import (
	"os"
	"path/filepath"
	"testing"
)

// The name of an existing socket is no pattern, and its control characters are escaped.
func TestSocketNamesStayText(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a[\x1b.sock")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := NewSources([]string{path})
	if err != nil {
		t.Fatal(err)
	}
	got := s.Ask(t.Context())
	if want := filepath.Join(dir, `a[\x1b.sock`); len(got) != 1 || got[0].Socket != want {
		t.Errorf("the answers are %+v, want one of %s", got, want)
	}
}
