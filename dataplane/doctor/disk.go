package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const mountInfo = "/proc/self/mountinfo"

// logDisk checks the file system of the logs.
func (e *exam) logDisk() {
	const what = "logs"
	dir := e.need.LogDir
	if dir == "" {
		return
	}
	e.require(mountInfo)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) { // CopiesOnWrite fails alike
		e.doubtIf(err, "run doctor as the node's user, or as root")
	}
	if name := e.volatile(dir); name != "" {
		e.yellow(what,
			dir+" is on "+name+": after a reboot or a power cut, answered writes are lost",
			"name a directory on a disk with --state-dir")
		return
	}
	if name, remedy := e.from.CopiesOnWrite(dir); name != "" {
		e.yellow(what, dir+" is on "+name+", which needs free space for every write: on a full disk "+
			"acceptors do not vote", remedy)
		return
	}
	e.green(what, dir+" is on a file system that overwrites in place")
}

// volatile names the file system of a directory if a sync makes nothing durable there, or else
// returns "". The directory need not exist yet.
func (e *exam) volatile(dir string) (name string) {
	dir, _ = filepath.Abs(dir)
	for at := dir; at != filepath.Dir(at); at = filepath.Dir(at) {
		if resolved, err := filepath.EvalSymlinks(at); err == nil {
			dir = resolved + dir[len(at):]
			break
		}
	}
	text, _ := e.read(mountInfo)
	longest := 0
	for line := range strings.Lines(text) { // see proc_pid_mountinfo(5)
		mount, super, _ := strings.Cut(line, " - ")
		m, s := strings.Fields(mount), strings.Fields(super)
		if len(m) < 5 || len(s) < 2 {
			continue
		}
		point := strings.TrimSuffix(strings.ReplaceAll(m[4], `\040`, " "), "/") + "/"
		if len(point) < longest || !strings.HasPrefix(dir+"/", point) {
			continue
		}
		longest, name = len(point), ""
		options := strings.Split(s[len(s)-1], ",")
		switch {
		case s[0] == "tmpfs", s[0] == "ramfs", s[0] == "devtmpfs":
			name = s[0] + ", which is memory"
		case slices.Contains(options, "volatile"), slices.Contains(options, "fsync=volatile"):
			name = "a volatile overlay, which ignores syncs"
		}
	}
	return name
}
