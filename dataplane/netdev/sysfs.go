package netdev

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Sysfs is the folder of one interface in sysfs.
type Sysfs struct {
	folder string
	mount  int // descriptor of our own sysfs, or -1
}

// OpenSysfs opens the folder of the interface with that name and index. /sys shows the network
// namespace in which it was mounted. If that is not the calling thread's, OpenSysfs mounts a sysfs
// that only this process sees. The caller must close it.
func OpenSysfs(name string, index int) (*Sysfs, error) {
	s := &Sysfs{folder: filepath.Join("/sys/class/net", name), mount: -1}
	if s.is(index) {
		return s, nil
	}
	var err error
	s.mount, err = mountSysfs()
	if err != nil {
		return nil, fmt.Errorf("/sys shows another network namespace, and a sysfs of this one "+
			"cannot be mounted: %w: run as root", err)
	}
	s.folder = fmt.Sprintf("/proc/self/fd/%d/class/net/%s", s.mount, name)
	if !s.is(index) {
		s.Close()
		return nil, fmt.Errorf("%s is not in the sysfs of its network namespace: it went away",
			name)
	}
	return s, nil
}

func mountSysfs() (mount int, err error) {
	fs, err := unix.Fsopen("sysfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, err
	}
	defer unix.Close(fs)
	if err := unix.FsconfigCreate(fs); err != nil {
		return -1, err
	}
	return unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, 0)
}

// Close unmounts the sysfs that OpenSysfs mounted.
func (s *Sysfs) Close() {
	if s.mount >= 0 {
		unix.Close(s.mount)
		s.mount = -1
	}
}

// DeviceID returns a number that identifies an interface until the next boot, or 0 if sysfs cannot
// be read. It is the inode of the interface's folder, which the kernel keeps when the interface
// gets another name or namespace (device_rename in drivers/base/core.c).
func DeviceID(name string, index int) uint64 {
	s, err := OpenSysfs(name, index)
	if err != nil {
		return 0
	}
	defer s.Close()
	var folder unix.Stat_t
	if unix.Stat(s.folder, &folder) != nil {
		return 0
	}
	return folder.Ino
}

// Namespace returns the inode that identifies the calling thread's network namespace, or 0 without
// /proc.
func Namespace() uint64 {
	var s unix.Stat_t
	if unix.Stat("/proc/thread-self/ns/net", &s) != nil {
		return 0
	}
	return s.Ino
}

func (s *Sysfs) is(index int) bool {
	n, err := s.Number("ifindex")
	return err == nil && n == index
}

// path returns the path of a file. It does not use filepath.Join, which would remove "device/..":
// device is a link, and the kernel resolves this to the parent of the device.
func (s *Sysfs) path(file string) string { return s.folder + "/" + file }

// Read returns the text of a file, trimmed.
func (s *Sysfs) Read(file string) (string, error) { return ReadText(s.path(file)) }

// Number returns the number in a file.
func (s *Sysfs) Number(file string) (int, error) {
	text, err := s.Read(file)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(text)
}

// Write writes a file: see WriteText.
func (s *Sysfs) Write(file, text string) error { return WriteText(s.path(file), text) }

// Driver returns the name of the driver, or "" for a virtual interface.
func (s *Sysfs) Driver() string {
	target, err := os.Readlink(s.path("device/driver"))
	if err != nil {
		return ""
	}
	return filepath.Base(target)
}

// NUMANode returns the NUMA node of the device, or -1 if there is none. A virtio device has that of
// its parent.
func (s *Sysfs) NUMANode() int {
	for _, file := range []string{"device/numa_node", "device/../numa_node"} {
		if n, err := s.Number(file); err == nil {
			return n
		}
	}
	return -1
}

// VirtioLacks returns the QEMU options that a virtio device is missing for zero-copy, or nil for
// other devices. The driver advertises zero-copy even without them.
func (s *Sysfs) VirtioLacks() (missing []string) {
	if s.Driver() != "virtio_net" {
		return nil
	}
	bits, err := s.Read("device/features") // the negotiated ones: a digit per bit, from bit 0 on
	if err != nil {
		return nil
	}
	const accessPlatform, ringReset = 33, 40 // VIRTIO_F_ACCESS_PLATFORM, VIRTIO_F_RING_RESET
	for _, f := range []struct {
		bit  int
		name string
	}{{accessPlatform, "iommu_platform=on"}, {ringReset, "queue_reset=on"}} {
		if f.bit >= len(bits) || bits[f.bit] != '1' {
			missing = append(missing, f.name)
		}
	}
	return missing
}

// Interrupts returns the MSI interrupts of the device, or of its parent for a virtio device.
func (s *Sysfs) Interrupts() []int {
	var all []int
	for _, folder := range []string{"device/msi_irqs", "device/../msi_irqs"} {
		entries, err := os.ReadDir(s.path(folder))
		if err != nil {
			continue
		}
		for _, e := range entries {
			if n, err := strconv.Atoi(e.Name()); err == nil {
				all = append(all, n)
			}
		}
		break
	}
	slices.Sort(all)
	return all
}

// ReadText returns the text of a file in sysfs or procfs, trimmed.
func ReadText(path string) (string, error) {
	b, err := os.ReadFile(path)
	return strings.TrimSpace(string(b)), err
}

// WriteText writes such a file with one system call, since the kernel takes each write as a
// setting.
func WriteText(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
