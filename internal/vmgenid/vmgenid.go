// Package vmgenid tells a process that its virtual machine has resumed from a snapshot.
//
// A hypervisor with a VM generation ID device changes the ID then, and Linux 5.18 and later reseed
// their random generator. The ID is not visible to programs, and only Linux 6.8 sent a uevent. The
// one lasting sign is a line in the kernel's log, which add_vmfork_randomness in
// drivers/char/random.c prints. Reading that log usually takes CAP_SYSLOG.
package vmgenid

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strconv"
	"syscall"
)

const (
	forkMessage = "random: crng reseeded due to virtual machine fork"

	maxRecord   = 8192 // a shorter buffer would fail the read of a long record
	kernelLevel = 8    // priorities below this have the kernel's facility, which no program can use
)

// Watcher follows the kernel's log.
type Watcher struct{ log io.ReadCloser }

// Open begins to watch. It fails if the process may not read the kernel's log.
func Open() (*Watcher, error) {
	log, err := os.Open("/dev/kmsg")
	if err != nil {
		return nil, err
	}
	if _, err := log.Seek(0, io.SeekEnd); err != nil {
		log.Close()
		return nil, err
	}
	return &Watcher{log}, nil
}

// Wait reports whether the machine has got a new generation since Open. It blocks until then, until
// Close, or until the log cannot be read.
func (w *Watcher) Wait() bool {
	record := make([]byte, maxRecord)
	for {
		n, err := w.log.Read(record)
		switch {
		case errors.Is(err, syscall.EPIPE): // records were overwritten, and the next read goes on
		case err != nil:
			return false
		case isFork(record[:n]):
			return true
		}
	}
}

// Close ends a Wait. Any goroutine may call it.
func (w *Watcher) Close() error { return w.log.Close() }

// isFork reports whether a record is the kernel's report of a new generation. The format is
// "PRIORITY,SEQUENCE,TIME,FLAGS;TEXT\n": see Documentation/ABI/testing/dev-kmsg.
func isFork(record []byte) bool {
	prefix, text, _ := bytes.Cut(record, []byte(";"))
	if !bytes.HasPrefix(text, []byte(forkMessage)) {
		return false
	}
	digits, _, _ := bytes.Cut(prefix, []byte(","))
	priority, err := strconv.Atoi(string(digits))
	return err == nil && priority < kernelLevel
}
