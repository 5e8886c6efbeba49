package nic

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/eintr"
)

// Dirs are the directories of pins and undo logs. Neither means anything after a reboot.
type Dirs struct {
	Pins string // mount point of a bpffs
	Undo string
}

// DefaultDirs returns the directories that every command uses.
func DefaultDirs() Dirs { return Dirs{Pins: afxdp.PinDir, Undo: "/run/wirepaxos/nic"} }

// Options are common to all functions that change something.
type Options struct {
	Dirs
	User    string // owner of Attach's pins; "": unchanged
	Force   bool   // change an interface that carries the default route
	Replace bool   // Attach detaches an XDP program that is not ours
	DryRun  bool   // report the changes without making them
	// Logf gets a line of text before each change and for each one that is skipped.
	Logf func(format string, args ...any)
}

// pins returns the directory of an interface's pins.
func (d Dirs) pins(index int) string { return afxdp.PinFolder(d.Pins, index) }

// pinsOf returns the directories that have pins of an interface, also those from a network
// namespace that it has left. It leaves out the pins of an interface that had its index before.
func (d Dirs) pinsOf(index int) (folders []string) {
	own := d.pins(index)
	if on, _ := afxdp.ProgramOn(index, own); on != nil {
		folders = afxdp.PinFolders(d.Pins, on.ID)
	}
	_, err := os.Stat(own)
	pinned, _ := afxdp.PinnedIn(own) // 0: the pins keep no program, or cannot be opened
	if pinned == 0 && !errors.Is(err, os.ErrNotExist) {
		folders = append(folders, own)
	}
	return folders
}

// locked runs fn while no other process changes an interface with the same directories.
func (d Dirs) locked(fn func() error) error {
	if err := os.MkdirAll(d.Undo, 0o755); err != nil {
		return fmt.Errorf("create the directory of undo logs: %w: run as root", err)
	}
	path := filepath.Join(d.Undo, "lock")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return fmt.Errorf("open the lock: %w: run as root", err)
	}
	defer f.Close() // unlocks
	err = eintr.Retry(func() error { return unix.Flock(int(f.Fd()), unix.LOCK_EX) })
	if err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	return fn()
}

// inHostMounts runs fn in the host's mount namespace and the caller's network namespace. `ip netns
// exec` and containers give a process mounts of its own: a bpffs mounted there, with all its pins,
// would end with the process. A bpffs that is already mounted is assumed to be the host's.
func (d Dirs) inHostMounts(fn func() error) error {
	if mounted, err := d.hasBPFFS(); hasHostMounts() || mounted && err == nil {
		return fn()
	}
	network, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer network.Close()
	mounts, err := os.Open("/proc/1/ns/mnt")
	if err != nil {
		return fmt.Errorf("this process has mounts of its own, where pins would end with it, and "+
			"may not enter those of the host (%w): run it outside `ip netns exec` and containers, "+
			"or with CAP_SYS_PTRACE", err)
	}
	defer mounts.Close()
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
		err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			err = unix.Unshare(unix.CLONE_FS)
		}
		if err == nil {
			err = unix.Setns(int(mounts.Fd()), unix.CLONE_NEWNS)
		}
		if err != nil {
			result <- fmt.Errorf("enter the host's mount namespace: %w", err)
			return
		}
		result <- fn()
	}()
	return <-result
}

// hasHostMounts reports whether the calling thread has the mounts of process 1. It compares the ids
// of the root mounts, which are unique on the machine. If one cannot be read it returns true: there
// is no other mount namespace to enter.
func hasHostMounts() bool {
	rootID := func(path string) string {
		text, _ := os.ReadFile(path) // unreadable: ""
		id, _, _ := strings.Cut(string(text), " ")
		return id
	}
	own, host := rootID("/proc/thread-self/mountinfo"), rootID("/proc/1/mountinfo")
	return own == host || own == "" || host == ""
}

// mountBPFFS mounts the bpffs unless it is mounted. Each pin has its own permissions.
func (d Dirs) mountBPFFS() error {
	if mounted, err := d.hasBPFFS(); err != nil || mounted {
		return err
	}
	if err := os.MkdirAll(d.Pins, 0o755); err != nil {
		return fmt.Errorf("create the mount point of the bpffs: %w", err)
	}
	const flags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("wirepaxos", d.Pins, "bpf", flags, "mode=0755"); err != nil {
		return fmt.Errorf("mount a bpffs on %s: %w: run as root, on a kernel with "+
			"CONFIG_BPF_SYSCALL", d.Pins, err)
	}
	return nil
}

func (d Dirs) hasBPFFS() (bool, error) {
	var s unix.Statfs_t
	err := unix.Statfs(d.Pins, &s)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for a bpffs on %s: %w", d.Pins, err)
	}
	return s.Type == unix.BPF_FS_MAGIC, nil
}

// cleanPins removes the pins of interfaces that are gone, and then the bpffs if it is empty.
func (o *Options) cleanPins() error {
	if mounted, err := o.hasBPFFS(); err != nil || !mounted {
		return err
	}
	folders, _ := filepath.Glob(filepath.Join(o.Pins, "net*_if*"))
	for _, folder := range folders {
		if _, stale := afxdp.PinnedIn(folder); stale {
			o.Logf("remove the pins in %s, whose interface is gone", folder)
			if err := afxdp.Unpin(folder); err != nil {
				return err
			}
		}
	}
	if !hasHostMounts() {
		return nil // the bpffs can be unmounted only in the host's mount namespace
	}
	left, err := os.ReadDir(o.Pins)
	if err != nil {
		return fmt.Errorf("read the directory of pins: %w", err)
	}
	for _, e := range left {
		// Some kernels put these two files into each bpffs.
		if e.Name() != "maps.debug" && e.Name() != "progs.debug" {
			return nil
		}
	}
	o.Logf("unmount the bpffs on %s: it is empty", o.Pins)
	if err := unix.Unmount(o.Pins, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount %s: %w", o.Pins, err)
	}
	if err := os.Remove(o.Pins); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the mount point: %w", err)
	}
	return nil
}
