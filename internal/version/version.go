// Package version names the version of a build, for programs and packages.
package version

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// current is the top section of CHANGELOG.md. It ends in -dev while that is "Unreleased".
const current = "v0.12.0-dev"

// Of returns the version of a build's main module. The go command derives it from git tags, and
// says v0.0.0 or "(devel)" without one. For wirepaxos, Of then returns the source's own version,
// with the commit's time and hash if they are known: v0.3.0-dev+20261224101112.0123456789ab.
func Of(main debug.Module) string {
	if main.Path != "wirepaxos" {
		return main.Version
	}
	v := cmp.Or(main.Replace, &main).Version // `go install` goes through a replace directive
	if commit, ok := strings.CutPrefix(v, "v0.0.0-"); ok {
		return current + "+" + strings.NewReplacer("-", ".", "+", ".").Replace(commit)
	}
	if v == "" || v == "(devel)" {
		return current
	}
	return v
}

// Library returns the version of wirepaxos in this program, which may be another's.
func Library() string {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return current
	}
	for _, m := range append(build.Deps, &build.Main) {
		if m.Path == "wirepaxos" {
			return Of(*m)
		}
	}
	return current
}
