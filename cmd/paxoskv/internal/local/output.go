package local

import (
	"bytes"
	"io"
	"sync"
)

// output forwards a replica's output line by line. It buffers at first, so that a startup error is
// printed once and not on every retry.
type output struct {
	to   io.Writer
	mu   sync.Mutex
	kept bytes.Buffer
	open bool
}

// expected identifies a warning to suppress: every replica with its data in memory prints it.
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

// pass flushes the buffer and stops buffering.
func (o *output) pass() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open = true
	_, _ = o.kept.WriteTo(o.to)
}
