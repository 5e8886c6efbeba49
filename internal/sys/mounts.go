package sys

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MountInfo is the file that lists the mounts of this process: see proc_pid_mountinfo(5).
const MountInfo = "/proc/self/mountinfo"

// Mounts is the text of MountInfo.
type Mounts string

// ReadMounts returns the mounts of this process. Without /proc it knows none.
func ReadMounts() Mounts {
	text, _ := os.ReadFile(MountInfo)
	return Mounts(text)
}

// Risk says why a sync in some directory may not make its data survive a reboot.
type Risk struct {
	FileSystem string // completes "the directory is on"; "": there is no risk
	InMemory   bool
	IsSure     bool
}

// RiskOf judges the file system of a directory, which need not exist yet.
func (all Mounts) RiskOf(dir string) Risk {
	m := all.find(dir)
	switch {
	case m.isMemory():
		return Risk{FileSystem: m.kind + ", which is memory", InMemory: true, IsSure: true}
	case m.kind != "overlay":
		return Risk{}
	}
	upper := all.upperLayer(m)
	switch {
	case upper.isMemory():
		return Risk{FileSystem: "an overlay that writes to memory", InMemory: true, IsSure: true}
	case slices.Contains(m.options, "volatile"), slices.Contains(m.options, "fsync=volatile"):
		return Risk{FileSystem: "a volatile overlay, which ignores syncs", IsSure: true}
	case upper.kind == "":
		return Risk{FileSystem: "an overlay, as in a container without a volume or on a live system"}
	}
	return Risk{}
}

// mount is a line of MountInfo.
type mount struct {
	kind    string
	options []string // of the superblock
}

func (m mount) isMemory() bool {
	return m.kind == "tmpfs" || m.kind == "ramfs" || m.kind == "devtmpfs"
}

// upperLayer returns the mount to which an overlay writes, or the zero value if that is out of
// sight. The option has the path that the mounting process saw, perhaps in another namespace.
func (all Mounts) upperLayer(overlay mount) mount {
	for _, option := range overlay.options {
		dir, found := strings.CutPrefix(unescape(option), "upperdir=")
		if !found || !filepath.IsAbs(dir) {
			continue
		}
		_, err := os.Stat(dir)
		if upper := all.find(dir); err == nil && upper.kind != "overlay" {
			return upper
		}
	}
	return mount{}
}

// find returns the mount that has a directory.
func (all Mounts) find(dir string) (found mount) {
	dir = resolve(dir) + "/"
	longest := 0
	for line := range strings.Lines(string(all)) {
		before, after, _ := strings.Cut(line, " - ")
		fields, super := strings.Fields(before), strings.Fields(after)
		if len(fields) < 5 || len(super) < 2 {
			continue
		}
		point := strings.TrimSuffix(unescape(fields[4]), "/") + "/"
		if len(point) >= longest && strings.HasPrefix(dir, point) {
			longest = len(point)
			found = mount{kind: super[0], options: strings.Split(super[len(super)-1], ",")}
		}
	}
	return found
}

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\054`, ",",
	`\134`, `\`).Replace

// resolve returns an absolute path without symbolic links, as far as it exists.
func resolve(dir string) string {
	dir, _ = filepath.Abs(dir)
	for at := dir; at != filepath.Dir(at); at = filepath.Dir(at) {
		if resolved, err := filepath.EvalSymlinks(at); err == nil {
			return resolved + dir[len(at):]
		}
	}
	return dir
}
