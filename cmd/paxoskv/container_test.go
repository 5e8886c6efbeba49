package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// container is a cgroup with a memory limit and no swap.
type container struct{ dir string }

var containers atomic.Int32

// newContainer makes a cgroup that ends with the test. It skips the test if this process may not.
func newContainer(t *testing.T, bytes int) *container {
	t.Helper()
	parent, isV1 := memoryCgroup()
	name := fmt.Sprintf("paxoskv-test-%d-%d", os.Getpid(), containers.Add(1))
	c := &container{dir: filepath.Join(parent, name)}
	limitFile, swapFile := "memory.max", "memory.swap.max"
	if isV1 {
		limitFile, swapFile = "memory.limit_in_bytes", "memory.swappiness"
	}
	if err := os.Mkdir(c.dir, 0o755); err != nil {
		t.Skipf("needs root and a writable cgroup: %v", err)
	}
	t.Cleanup(func() {
		await(t, "the cgroup is empty", func() bool { return os.Remove(c.dir) == nil })
	})
	if err := os.WriteFile(filepath.Join(c.dir, limitFile), fmt.Append(nil, bytes), 0); err != nil {
		t.Skipf("needs the cgroups' memory controller: %v", err)
	}
	_ = os.WriteFile(filepath.Join(c.dir, swapFile), []byte("0"), 0) // a kernel may have no swap
	return c
}

// memoryCgroup returns where this process can make a cgroup with a memory limit. In version 2 a
// cgroup that has processes cannot pass a controller on, so that is the parent of its own.
func memoryCgroup() (dir string, isV1 bool) {
	const root = "/sys/fs/cgroup"
	own, _ := os.ReadFile("/proc/self/cgroup")
	for line := range strings.Lines(string(own)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch fields[1] {
		case "memory":
			return filepath.Join(root, "memory", fields[2]), true
		case "":
			dir = filepath.Join(root, filepath.Dir(fields[2]))
		}
	}
	return dir, false
}

// enclose makes a command begin in the container.
func (c *container) enclose(cmd *exec.Cmd) {
	const script = `echo $$ > "$0/cgroup.procs" && exec "$@"`
	cmd.Args = append([]string{"sh", "-c", script, c.dir, cmd.Path}, cmd.Args[1:]...)
	cmd.Path = "/bin/sh"
}
