package afxdp

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"

	"wirepaxos/internal/wait"
)

// Program is the XDP program on an interface.
type Program struct {
	ID     uint32 `json:"id"`
	Name   string `json:"name"`   // "" if this process may not read it
	Ours   bool   `json:"ours"`   // of this version: ports share it
	Native bool   `json:"native"` // it runs in the driver

	// ByPins says that the program is pinned in bpffs and this process may open the pins. Opening a
	// port on the interface then needs only CAP_NET_RAW.
	ByPins bool `json:"-"`
}

// ProgramOn returns the XDP program on an interface of the calling thread's network namespace, or
// nil if there is none. pins is the directory of the interface's pins. If this process may not read
// the program's name it returns both the program and an error.
func ProgramOn(index int, pins string) (*Program, error) {
	id, native, err := (&nic{index: index}).attachedProgram()
	if err != nil || id == 0 {
		return nil, err
	}
	p := &Program{ID: id, Native: native}
	if s := openPinned(pins, ebpf.ProgramID(id)); s != nil {
		s.closeDescriptors()
		p.Name, p.Ours, p.ByPins = programName, true, true
		return p, nil
	}
	prog, err := ebpf.NewProgramFromID(ebpf.ProgramID(id))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // detached meanwhile
	}
	if err != nil {
		return p, fmt.Errorf("open XDP program %d: %w", id, err)
	}
	defer prog.Close()
	info, err := prog.Info()
	if err != nil {
		return p, fmt.Errorf("read XDP program %d: %w", id, err)
	}
	p.Name, p.Ours = info.Name, info.Name == programName
	return p, nil
}

// WaitForLink waits until an interface has its carrier, and reports whether it has. Attaching a
// program and binding in zero-copy mode make some drivers reset the link, for seconds. report gets
// a line every two seconds and one at the end, and none if the link never went down. The wait ends
// once cancel is closed, which may be nil.
func WaitForLink(index int, timeout time.Duration, cancel <-chan struct{},
	report func(line string)) (back bool) {
	const pause, interval = 10 * time.Millisecond, 2 * time.Second
	start, last, reset := time.Now(), time.Now(), false
	for ; ; time.Sleep(pause) {
		link, err := netlink.LinkByIndex(index)
		downtime := time.Since(start).Round(time.Millisecond)
		switch {
		case err != nil:
			return false // the interface is gone
		case hasCarrier(link):
			if reset {
				report(fmt.Sprintf("the driver reset the link, which is back after %v", downtime))
			}
			return true
		case wait.Poll(cancel):
			return false
		case downtime >= timeout:
			report(fmt.Sprintf("the driver reset the link, which is not back after %v", downtime))
			return false
		case time.Since(last) >= interval:
			last = time.Now()
			report(fmt.Sprintf("the driver reset the link; waiting for it, %v so far",
				downtime.Round(time.Second)))
		}
		reset = true
	}
}
