package node

import (
	"io"
	"syscall"
	"testing"
)

// kernelRecords is a kernel's log. An empty record stands for some that were overwritten.
type kernelRecords []string

func (r *kernelRecords) Read(b []byte) (int, error) {
	if len(*r) == 0 {
		return 0, io.EOF
	}
	record := (*r)[0]
	*r = (*r)[1:]
	if record == "" {
		return 0, syscall.EPIPE
	}
	return copy(b, record), nil
}

func TestKernelLogShowsANewGeneration(t *testing.T) {
	const fork = "5,412,31007211,-;random: crng reseeded due to virtual machine fork\n"
	for _, c := range []struct {
		log  kernelRecords
		want bool
	}{
		{kernelRecords{fork}, true},
		{kernelRecords{"6,410,29000000,-;eth0: link up\n SUBSYSTEM=net\n", "", fork}, true},
		{kernelRecords{"5,9,120,-;random: crng reseeded on system resumption\n"}, false},
		{kernelRecords{"1" + fork}, false}, // a program wrote it
		{kernelRecords{"6,9,120,-;comm=a;" + forkMessage + "\n"}, false},
	} {
		log := c.log
		if got := (&kernelLog{io.NopCloser(&log)}).Wait(); got != c.want {
			t.Errorf("%q: %t", c.log, got)
		}
	}
}

func TestClosingTheKernelLogEndsItsWait(t *testing.T) {
	w, err := openKernelLog()
	if err != nil {
		return // most users may not read the log
	}
	ended := make(chan bool)
	go func() { ended <- w.Wait() }()
	if err := w.Close(); err != nil || <-ended {
		t.Errorf("a new generation is reported, or Close fails: %v", err)
	}
}
