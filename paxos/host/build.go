package host

import (
	"runtime/debug"

	"wirepaxos/internal/version"
)

// ReadBuild returns the module's version and the commit that the binary was built from. Either may
// be unknown, and empty.
func ReadBuild() (release, commit string) {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return "", ""
	}
	changed := ""
	for _, s := range build.Settings {
		switch s.Key {
		case "vcs.revision":
			commit = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				changed = "+changes"
			}
		}
	}
	if commit != "" {
		commit += changed
	}
	return version.Of(build.Main), commit
}
