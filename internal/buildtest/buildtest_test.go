//go:build system || long

package buildtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestCannotFetch(t *testing.T) {
	const hash = "h1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n"
	for _, c := range []struct {
		source, proxy string
		want          bool
	}{
		{`import _ "absent.test/m"`, "off", true},
		{`import _ "absent.test/m"`, "file://" + t.TempDir(), true},
		{`import _ "no/such/package"`, "off", false},
		{`var _ int = ""`, "off", false},
	} {
		dir := t.TempDir()
		files := map[string]string{"a.go": "package a\n" + c.source,
			"go.mod": "module a\ngo 1.26\n"}
		if strings.Contains(c.source, "absent") {
			files["go.mod"] += "require absent.test/m v1.0.0\n"
			files["go.sum"] = "absent.test/m v1.0.0 " + hash + "absent.test/m v1.0.0/go.mod " + hash
		}
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		build := exec.Command("go", "-C", dir, "build", ".")
		build.Env = append(os.Environ(), "GOPROXY="+c.proxy, "GONOPROXY=none")
		if out, err := build.CombinedOutput(); err == nil || CannotFetch(string(out)) != c.want {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}
