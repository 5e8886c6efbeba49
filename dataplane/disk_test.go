package dataplane

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/disktest"
	"wirepaxos/internal/tier"
)

func TestCopiesOnWrite(t *testing.T) {
	tier.System(t)
	if name, _ := CopiesOnWrite("/proc/none/of/these"); name != "" {
		t.Errorf("/proc is %s", name)
	}
	dir := disktest.Btrfs(t)
	for _, path := range []string{dir, filepath.Join(dir, "a/b")} {
		if name, remedy := CopiesOnWrite(path); name != "btrfs" || remedy == "" {
			t.Errorf("%s is %q, do %q", path, name, remedy)
		}
	}
	d, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := unix.IoctlSetPointerInt(int(d.Fd()), unix.FS_IOC_SETFLAGS, noCopy); err != nil {
		t.Fatal(err)
	}
	if name, _ := CopiesOnWrite(dir); name != "" {
		t.Errorf("after chattr +C it is %s", name)
	}
}
