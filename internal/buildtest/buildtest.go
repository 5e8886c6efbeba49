// Package buildtest runs the go command for tests. A test skips if modules cannot be fetched, and
// fails for any other error, such as a program that does not compile.
package buildtest

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// LessGC in the environment saves the compiler, the linker and vet a quarter of their CPU time.
const LessGC = "GOGC=400"

var fetchError = regexp.MustCompile(`disabled by GOPROXY=off|(Get "|reading )(https?|file)://`)

// CannotFetch reports whether the output of a failed go command says that a download failed.
func CannotFetch(output string) bool { return fetchError.MatchString(output) }

// Run returns the standard output of a command, which must succeed unless it cannot fetch modules.
func Run(t testing.TB, c *exec.Cmd) []byte {
	t.Helper()
	var stderr bytes.Buffer
	c.Stderr, c.Env = &stderr, append(c.Environ(), LessGC)
	out, err := c.Output()
	if err != nil && CannotFetch(stderr.String()) {
		t.Skipf("needs modules that cannot be fetched: %s\n%s", c, &stderr)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", c, err, &stderr)
	}
	return out
}

// Root returns the top folder of the repository, also in a nested module that requires wirepaxos.
func Root(t testing.TB) string {
	t.Helper()
	out := Run(t, exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "wirepaxos"))
	return strings.TrimSpace(string(out))
}
