// Package vmclock tells a process that its virtual machine has resumed from a snapshot.
//
// A hypervisor with a VMClock device shares a page with the guest. If it has a generation counter
// there, it changes that before a restored guest runs again. A pause or a live migration leaves it
// alone. Linux lets a process map the page (drivers/ptp/ptp_vmclock.c), so one load
// shows the change.
//
// Map maps the page for the life of the process. Page.Generation notes the counter, and
// Generation.HasEnded compares with it. All methods are safe for concurrent use, and take nil.
package vmclock

import (
	"encoding/binary"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// Device is the first VMClock device. A machine has at most one in practice.
const Device = "/dev/vmclock0"

// The layout of struct vmclock_abi, in include/uapi/linux/vmclock-abi.h. It is little-endian.
const (
	atMagic   = 0
	atFlags   = 24
	atCounter = 104 // vm_generation_counter

	magic      = 0x4b4c4356
	hasCounter = 1 << 8 // VMCLOCK_FLAG_VM_GEN_COUNTER_PRESENT
)

// OfMachine returns the page of Device, which it maps once. Tests replace it.
var OfMachine = sync.OnceValue(func() *Page { return Map(Device) })

// Page is a mapped page that has a generation counter.
type Page struct{ counter *atomic.Uint64 }

// Map returns nil if the device is missing, if this process may not read it, or if the hypervisor
// has no generation counter.
func Map(path string) *Page {
	device, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer device.Close()
	head := make([]byte, atCounter+8)
	if _, err := io.ReadFull(device, head); err != nil {
		return nil
	}
	isVMClock := binary.LittleEndian.Uint32(head[atMagic:]) == magic
	if !isVMClock || binary.LittleEndian.Uint64(head[atFlags:])&hasCounter == 0 {
		return nil
	}
	page, err := unix.Mmap(int(device.Fd()), 0, os.Getpagesize(), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil
	}
	return &Page{counter: counterIn(page)}
}

// Generation is the time between two resumptions of a machine.
type Generation struct {
	counter *atomic.Uint64
	number  uint64
}

// Generation returns the present generation, or nil without a page.
func (p *Page) Generation() *Generation {
	if p == nil {
		return nil
	}
	return &Generation{counter: p.counter, number: p.counter.Load()}
}

// HasEnded reports whether the machine has resumed from a snapshot since Page.Generation. The
// counter is one aligned word, so it needs no retry by the page's sequence count.
func (g *Generation) HasEnded() bool { return g != nil && g.counter.Load() != g.number }
