package doctor

import (
	"errors"
	"io/fs"
	"os"

	"wirepaxos/internal/sys"
)

// logDisk checks the file system of the logs.
func (e *exam) logDisk() {
	const what = "logs"
	dir := e.need.LogDir
	if dir == "" {
		return
	}
	e.require(sys.MountInfo)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) { // CopiesOnWrite fails alike
		e.doubtIf(err, "run doctor as the node's user, or as root")
	}
	mounts, _ := e.read(sys.MountInfo)
	if risk := sys.Mounts(mounts).RiskOf(dir); risk.FileSystem != "" {
		outcome := "may be lost"
		if risk.IsSure {
			outcome = "are lost"
		}
		e.yellow(what, dir+" is on "+risk.FileSystem+": after a reboot or a power cut, answered "+
			"writes "+outcome, "name a directory on a disk with --state-dir")
		return
	}
	if name, remedy := e.from.CopiesOnWrite(dir); name != "" {
		e.yellow(what, dir+" is on "+name+", which needs free space for every write: on a full disk "+
			"acceptors do not vote", remedy)
		return
	}
	e.green(what, dir+" is on a file system that overwrites in place")
}
