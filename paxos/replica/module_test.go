package replica

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/tier"
)

// After go mod tidy, a module that imports only this package still has what the program needs.
func TestLongInstallAfterTidy(t *testing.T) {
	tier.Long(t)
	root, err := filepath.Abs("../..")
	must(t, err)
	dir := t.TempDir()
	const main = "package main\nimport _ \"wirepaxos/paxos/replica\"\nfunc main() {}\n"
	must(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(main), 0o600))
	for _, step := range []string{"mod init example", "mod edit -replace wirepaxos=" + root,
		"mod tidy", "list -deps wirepaxos/cmd/wirepaxos"} {
		c := exec.Command("go", strings.SplitN(step, " ", 4)...)
		c.Dir, c.Env = dir, append(os.Environ(), "GOFLAGS=")
		buildtest.Run(t, c)
	}
}
