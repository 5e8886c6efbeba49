package node

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strconv"
	"syscall"
)

// This file tells a process that its virtual machine has resumed from a snapshot.
//
// A hypervisor with a VM generation ID device changes the ID then, and Linux 5.18 and later reseed
// their random generator. The ID is not visible to programs, and only Linux 6.8 sent a uevent. The
// one lasting sign is a line in the kernel's log, which add_vmfork_randomness in
// drivers/char/random.c prints. Reading that log usually takes CAP_SYSLOG. Package vmclock has
// a quicker sign, which fewer hypervisors give.

const (
	forkMessage = "random: crng reseeded due to virtual machine fork"

	maxLogRecord = 8192 // a shorter buffer would fail the read of a long record
	// Priorities below this have the kernel's facility, which no program can use.
	kernelLevel = 8
)

// kernelLog follows the kernel's log.
type kernelLog struct{ log io.ReadCloser }

// openKernelLog begins to watch. It fails if the process may not read the kernel's log.
func openKernelLog() (*kernelLog, error) {
	log, err := os.Open("/dev/kmsg")
	if err != nil {
		return nil, err
	}
	if _, err := log.Seek(0, io.SeekEnd); err != nil {
		log.Close()
		return nil, err
	}
	return &kernelLog{log}, nil
}

// Wait reports whether the machine has got a new generation since it was opened. It blocks until
// then, until Close, or until the log cannot be read.
func (k *kernelLog) Wait() bool {
	record := make([]byte, maxLogRecord)
	for {
		n, err := k.log.Read(record)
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
func (k *kernelLog) Close() error { return k.log.Close() }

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
