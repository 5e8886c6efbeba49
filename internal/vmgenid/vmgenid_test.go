package vmgenid

import (
	"io"
	"syscall"
	"testing"
)

// records is a kernel's log. An empty record stands for some that were overwritten.
type records []string

func (r *records) Read(b []byte) (int, error) {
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

func TestWait(t *testing.T) {
	const fork = "5,412,31007211,-;random: crng reseeded due to virtual machine fork\n"
	for _, c := range []struct {
		log  records
		want bool
	}{
		{records{fork}, true},
		{records{"6,410,29000000,-;eth0: link up\n SUBSYSTEM=net\n", "", fork}, true},
		{records{"5,9,120,-;random: crng reseeded on system resumption\n"}, false},
		{records{"1" + fork}, false}, // a program wrote it
		{records{"6,9,120,-;comm=a;" + forkMessage + "\n"}, false},
	} {
		log := c.log
		if got := (&Watcher{io.NopCloser(&log)}).Wait(); got != c.want {
			t.Errorf("%q: %t", c.log, got)
		}
	}
}

func TestCloseEndsWait(t *testing.T) {
	w, err := Open()
	if err != nil {
		return // most users may not read the log
	}
	ended := make(chan bool)
	go func() { ended <- w.Wait() }()
	if err := w.Close(); err != nil || <-ended {
		t.Errorf("a new generation is reported, or Close fails: %v", err)
	}
}
