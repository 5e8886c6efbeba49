package main

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// keepPrograms returns the flags with which `go test` keeps its programs below the folder cache.
// It then links only those that changed: Go's build cache holds no test programs, and linking all
// takes a minute of CPU time. The programs are named after their packages' folders, so those names
// must differ within a module.
//
// The programs are locked until release is called, or another checkout could replace one that is
// about to run. There are no flags if they are locked already, or cannot be kept.
func keepPrograms(cache string, c run) (flags []string, release func()) {
	folder := filepath.Join(cache, "tests", c.name())
	if cache == "" || os.MkdirAll(folder, 0o755) != nil {
		return nil, func() {}
	}
	lock, err := os.OpenFile(filepath.Join(folder, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, func() {}
	}
	release = func() { lock.Close() }
	if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return nil, release
	}
	return []string{"-o", folder + "/", "-ldflags=-s"}, release // without -o, go test strips too
}
