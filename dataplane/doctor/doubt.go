package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// No line is green about something that could not be read. A check passes each error that it meets
// to doubtIf, and then judges what it has. If it finds no fault, its line says "unknown" and why.

// doubt is why a line cannot be green.
type doubt struct {
	why error
	fix string
}

const (
	fileAdvice    = "run doctor as root, where /proc and /sys are mounted"
	netlinkAdvice = "check that netlink works for this process"
)

// doubtIf keeps the next line from being green, unless err is nil.
func (e *exam) doubtIf(err error, fix string) {
	if err != nil && e.doubt == nil {
		e.doubt = &doubt{err, fix}
	}
}

// doubtIfNoted is doubtIf for a field of nic.Unread.
func (e *exam) doubtIfNoted(note, fix string) {
	if note != "" {
		e.doubtIf(errors.New(note), fix)
	}
}

// require casts doubt on the next line if a file or directory is missing that every kernel has.
func (e *exam) require(path string) {
	_, err := os.Stat(filepath.Join(e.from.Root, path))
	e.doubtIf(err, fileAdvice)
}

// unknown adds a line about something that could not be read or tried.
func (e *exam) unknown(what, text, fix string) {
	e.addLine(Line{Grade: Yellow, What: what, Text: text, Mend: fix, Unknown: true})
}

// ethtoolAdvice returns what to do if a driver does not answer. flag makes ethtool ask the same.
func ethtoolAdvice(flag, name string) string {
	return fmt.Sprintf("try `ethtool %s %s`, and look for the driver's reason in dmesg", flag, name)
}
