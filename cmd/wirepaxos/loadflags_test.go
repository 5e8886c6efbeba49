package main

import (
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// Each command that measures refuses such files before it begins.
func TestResultFilesAreCheckedFirst(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for line, want := range map[string]string{
		"demo --hgrm missing/a":           "--hgrm missing/a: there is no directory missing",
		"demo --json a --csv a":           "--csv a: --json names the same file",
		"client --id 4 --csv missing/a":   "--csv missing/a: there is no directory",
		"bench failover --hgrm missing/a": "--hgrm missing/a: there is no directory",
		"bench echo --json missing/a":     "--json missing/a: there is no directory",
		"bench core --json missing/a":     "--json missing/a: there is no directory",
		"sim --json .":                    "--json .: it is a directory",
	} {
		p := newProgram(t, strings.Fields(line)...)
		p.Cmd.Dir = shortDir(t)
		p.Start()
		if got := p.status(); got != 2 || !strings.Contains(p.Stderr.String(), want) {
			t.Errorf("%s: exit status %d: %s", line, got, p.Stderr.String())
		}
	}
}
