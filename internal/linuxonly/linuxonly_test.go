//go:build system || long

package linuxonly

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A build for another system fails in this package alone. The test reads the imports and compiles
// only this package: the standard library for another system would take a minute.
func TestOtherSystems(t *testing.T) {
	const self = "wirepaxos/internal/linuxonly"
	for _, system := range []string{"darwin", "windows"} {
		run := func(args ...string) ([]byte, error) {
			c := exec.Command("go", args...)
			c.Env = append(os.Environ(), "GOOS="+system)
			return c.CombinedOutput()
		}
		out, err := run("build", self)
		if err == nil || !strings.Contains(string(out), "Linux only") {
			t.Errorf("%s: %v: %s", system, err, out)
		}
		out, err = run("list", "-e", "-deps", "-f", `{{.ImportPath}} {{join .Deps " "}}`,
			"wirepaxos/cmd/wirepaxos", "wirepaxos/cmd/paxoskv")
		if err != nil {
			t.Fatalf("%s: %v: %s", system, err, out)
		}
		for line := range strings.Lines(string(out)) {
			name, deps := strings.Fields(line)[0], strings.Fields(line)[1:]
			if name == "github.com/asavie/xdp" || name == "github.com/safchain/ethtool" {
				t.Errorf("%s: the file that imports %s needs //go:build linux", system, name)
			}
			if strings.HasPrefix(name, "wirepaxos/") &&
				slices.Contains(deps, "golang.org/x/sys/unix") && !slices.Contains(deps, self) {
				t.Errorf("%s: %s needs Linux: import %s there", system, name, self)
			}
		}
	}
}
