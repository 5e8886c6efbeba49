package local

import (
	"bytes"
	"io"
	"sync"
)

// output passes on what a replica says, in whole lines. At first it keeps them: why a replica
// refuses to start is told once, however often it is tried.
type output struct {
	to   io.Writer
	mu   sync.Mutex
	kept bytes.Buffer
	open bool
}

// expected is part of a warning that is true of every replica whose data is in memory.
var expected = []byte("is in memory: after a reboot")

func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if bytes.Contains(line, expected) {
		return len(line), nil
	}
	if !o.open {
		return o.kept.Write(line)
	}
	return o.to.Write(line)
}

// pass passes on what was kept, and everything from now on.
func (o *output) pass() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open = true
	_, _ = o.kept.WriteTo(o.to)
}
