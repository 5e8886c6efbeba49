package topology

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestSpinners(t *testing.T) {
	const user = "VmSize:\t4 kB\n"
	const first = 1<<22 + 1 // no process has such an id
	root := t.TempDir()
	for _, c := range []struct {
		pid, thread          int
		state, memory, cores string
	}{
		{first, 1, "R", user, "2"},
		{first, 2, "R", user, "2"},
		{first + 1, 3, "S", user, "2"},
		{first + 2, 4, "R", user, "2-3"},
		{first + 3, 5, "R", user, "22"},
		{first + 4, 6, "R", "", "2"},
		{os.Getpid(), 7, "R", user, "2"},
	} {
		process := filepath.Join(root, "proc", fmt.Sprint(c.pid))
		thread := filepath.Join(process, "task", fmt.Sprint(c.thread))
		status := fmt.Sprintf("Name:\tx\nState:\t%s\n%sCpus_allowed_list:\t%s\n", c.state, c.memory,
			c.cores)
		for _, err := range []error{
			os.MkdirAll(thread, 0o755),
			os.WriteFile(filepath.Join(thread, "status"), []byte(status), 0o644),
			os.WriteFile(filepath.Join(process, "comm"), []byte("loop\n"), 0o644),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if got, want := Spinners(root, 2), []string{"loop (pid 4194305)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
