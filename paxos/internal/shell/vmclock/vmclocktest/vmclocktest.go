// Package vmclocktest plays a hypervisor's VMClock device for tests, in a file.
package vmclocktest

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
)

// abi is struct vmclock_abi of include/uapi/linux/vmclock-abi.h.
type abi struct {
	Magic, Size         uint32
	Version             uint16
	CounterID, TimeType uint8
	Sequence            uint32
	Disruption, Flags   uint64
	Status              [8]byte
	Time                [8]uint64
	Generation          uint64
}

// Device is the file.
type Device struct {
	Path string

	t    testing.TB
	page abi
}

// New returns a device that has a generation counter, or has none.
func New(t testing.TB, hasCounter bool) *Device {
	d := &Device{Path: filepath.Join(t.TempDir(), "vmclock0"), t: t,
		page: abi{Magic: 0x4b4c4356, Size: 4096, Version: 1, Generation: 7}}
	if hasCounter {
		d.page.Flags = 1 << 8
	}
	d.write()
	return d
}

// Migrate changes all that a live migration changes.
func (d *Device) Migrate() {
	d.page.Disruption++
	for i := range d.page.Time {
		d.page.Time[i]++
	}
	d.write()
}

// Resume changes all that the restore of a snapshot changes.
func (d *Device) Resume() {
	d.page.Generation++
	d.Migrate()
}

func (d *Device) write() {
	d.page.Sequence += 2
	file, err := os.OpenFile(d.Path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		d.t.Fatal(err)
	}
	defer file.Close()
	if err := binary.Write(file, binary.LittleEndian, &d.page); err != nil {
		d.t.Fatal(err)
	}
}
