//go:build system || long

package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func mustLink(t *testing.T, target, name string) {
	t.Helper()
	if err := os.Symlink(target, name); err != nil {
		t.Fatal(err)
	}
}

func TestResultFollowsLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("runs/today", 0o755); err != nil {
		t.Fatal(err)
	}
	mustLink(t, "runs/today", "folder")
	mustLink(t, "../result.json", "runs/today/last") // to runs/result.json, which does not exist
	mustLink(t, "folder/last", "link")
	for _, value := range []string{"new", "replaced"} {
		if err := WriteJSON("link", value); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile("runs/result.json")
		if _, err := os.Readlink("link"); err != nil || !strings.Contains(string(text), value) {
			t.Errorf("the link: %v; its target has %q, want %q", err, text, value)
		}
	}
}

// As with `--json /dev/stdout > output`, the result follows what the program has printed.
func TestResultJoinsTheStandardOutput(t *testing.T) {
	path := filepath.Join(t.TempDir(), "output")
	output, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	defer func(was *os.File) { os.Stdout = was }(os.Stdout)
	os.Stdout = output
	output.WriteString("report\n")
	err = WriteJSON(path, 1)
	output.WriteString("check\n")
	if text, _ := os.ReadFile(path); err != nil || string(text) != "report\n1\ncheck\n" {
		t.Errorf("%q, %v", text, err)
	}
}

func TestCheckFile(t *testing.T) {
	t.Chdir(t.TempDir())
	mustLink(t, "missing/run.json", "dangling")
	mustLink(t, "circle", "circle")
	for path, want := range map[string]string{
		"": "", "run.json": "", os.DevNull: "", ".": "it is a directory",
		"missing/run.json":       "there is no directory missing",
		"dangling":               "there is no directory ",
		os.DevNull + "/run.json": "there is no directory " + os.DevNull,
		"circle":                 "too many levels of symbolic links",
	} {
		err := CheckFile(path)
		if (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %q", path, err, want)
		}
	}
	if files, _ := os.ReadDir("."); len(files) != 2 {
		t.Errorf("it has left %v", files)
	}
}
