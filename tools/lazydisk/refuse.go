package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// refusal is the state of the last command refuse.
type refusal struct {
	errno     unix.Errno     // 0: there was none
	due, left int            // countdown to the first refused operation, and how many to refuse
	from      *regexp.Regexp // only operations that match count, until the first is refused
	trace     []string
}

// maxTrace is the number of operations that a trace holds. It omits later ones.
const maxTrace = 1 << 12

var (
	errnos = map[string]unix.Errno{"ENOSPC": unix.ENOSPC, "EIO": unix.EIO, "ENODATA": unix.ENODATA,
		"EILSEQ": unix.EILSEQ, "EREMOTEIO": unix.EREMOTEIO, "EBADMSG": unix.EBADMSG,
		"EUCLEAN": unix.EUCLEAN}
	needSpace = []string{"create", "write", "fsync", "fallocate", "rename"}
)

func (d *disk) refuse(words string) string {
	var n, count int
	var name, pattern string
	_, _ = fmt.Sscan(words, &n, &count, &name, &pattern) // the pattern is optional
	from, err := regexp.Compile(pattern)
	if err != nil || n < 1 || count < 0 || errnos[name] == 0 {
		return fmt.Sprintf("error: refuse %s: want N from 1 on, a count, one of %s, and perhaps a "+
			"regular expression", words, slices.Sorted(maps.Keys(errnos)))
	}
	d.refusal = refusal{errno: errnos[name], due: n, left: count, from: from}
	return "ok"
}

// spoil makes a block of a file bad.
func (d *disk) spoil(words string) string {
	var offset int64
	var name, errno string
	_, _ = fmt.Sscan(words, &name, &offset, &errno) // after an error errno is empty
	f := d.now[name]
	if f == nil || offset < 0 || offset >= f.size || errnos[errno] == 0 {
		return fmt.Sprintf("error: spoil %s: want a file, an offset in it, and one of %s", words,
			slices.Sorted(maps.Keys(errnos)))
	}
	f.blocks[offset/blockSize].bad = fuse.Status(errnos[errno])
	return "ok"
}

// admit counts an operation, and returns its error if it is refused.
func (d *disk) admit(kind, name string) (status fuse.Status) {
	if d.isOff {
		return fuse.EIO
	}
	r := &d.refusal
	if r.errno == 0 || r.errno == unix.ENOSPC && !slices.Contains(needSpace, kind) {
		return fuse.OK
	}
	if r.due > 0 && r.from.MatchString(kind+":"+name) {
		r.due--
	}
	if r.due == 0 && r.left > 0 {
		r.left--
		status, name = fuse.Status(r.errno), name+"!"
	}
	if len(r.trace) < maxTrace {
		r.trace = append(r.trace, kind+":"+name)
	}
	return status
}

func (d *disk) nameOf(id uint64) string {
	if id == fuse.FUSE_ROOT_ID {
		return "."
	}
	return d.files[id].name
}
