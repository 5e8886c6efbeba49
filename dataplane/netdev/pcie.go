package netdev

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"
)

// PCIe describes a NIC's device on the PCI bus, and its link (Documentation/ABI/testing/
// sysfs-bus-pci).
type PCIe struct {
	ID string // vendor and device, as `lspci -n` shows them: "8086:1593"

	// These are "" and 0 if the device has no PCI Express link, or does not say.
	Speed, MaxSpeed string // "8.0 GT/s"
	Width, MaxWidth int    // lanes

	ASPM        []string // the power-saving states that the link may enter: "L0s", "L1"
	KnowsASPM   bool
	ControlASPM bool // the kernel can turn those states off
}

// aspmStates are the states by their bits in the Link Control register.
var aspmStates = []string{"L0s", "L1"}

// ASPMFile returns the file that turns a state of PCIe.ASPM on or off, below the device's folder.
func ASPMFile(state string) string { return "link/" + strings.ToLower(state) + "_aspm" }

// PCIe returns the PCI device of the interface, or nil. That of a virtio device is its parent.
func (s *Sysfs) PCIe() *PCIe {
	for _, folder := range []string{"device/", "device/../"} {
		config, err := os.ReadFile(s.path(folder + "config"))
		if err == nil && len(config) >= pciHeaderBytes {
			return s.readPCIe(folder, config)
		}
	}
	return nil
}

func (s *Sysfs) readPCIe(folder string, config []byte) *PCIe {
	p := &PCIe{}
	speed := func(file string) string {
		text, _ := s.Read(folder + file) // only a PCI Express device has these files
		if strings.HasPrefix(text, "Unknown") {
			return ""
		}
		return strings.TrimSuffix(text, " PCIe")
	}
	id := func(file string) string {
		text, _ := s.Read(folder + file) // the configuration of a virtual function lacks them
		return strings.TrimPrefix(text, "0x")
	}
	p.ID = id("vendor") + ":" + id("device")
	p.Speed, p.MaxSpeed = speed("current_link_speed"), speed("max_link_speed")
	p.Width, _ = s.Number(folder + "current_link_width")
	p.MaxWidth, _ = s.Number(folder + "max_link_width")
	// The firmware may have turned a state on and left the kernel no control, and so no file.
	control, known := linkControl(config)
	p.KnowsASPM = known
	for bit, state := range aspmStates {
		on, err := s.Number(folder + ASPMFile(state))
		if err == nil {
			p.KnowsASPM, p.ControlASPM = true, true
		}
		if on == 1 || control>>bit&1 == 1 {
			p.ASPM = append(p.ASPM, state)
		}
	}
	return p
}

// The configuration space, as in include/uapi/linux/pci_regs.h. Only root reads beyond its header.
const (
	pciHeaderBytes     = 64
	pciCapabilityList  = 0x34
	pciExpress         = 0x10 // the id of the capability
	pciLinkControl     = 0x10 // its offset in that
	pciMaxCapabilities = 48
)

// linkControl returns the Link Control register, and whether config has it.
func linkControl(config []byte) (register uint16, ok bool) {
	at := int(config[pciCapabilityList] &^ 3)
	for range pciMaxCapabilities {
		if at < pciHeaderBytes || at+pciLinkControl+2 > len(config) {
			break
		}
		if config[at] == pciExpress {
			return binary.LittleEndian.Uint16(config[at+pciLinkControl:]), true
		}
		at = int(config[at+1] &^ 3)
	}
	return 0, false
}

// String describes the link: "8.0 GT/s x4 (of 16.0 GT/s x8), ASPM off". It is "" without one.
func (p *PCIe) String() string {
	if p.Speed == "" {
		return ""
	}
	text := fmt.Sprintf("%s x%d", p.Speed, p.Width)
	if p.Speed != p.MaxSpeed || p.Width != p.MaxWidth {
		text += fmt.Sprintf(" (of %s x%d)", p.MaxSpeed, p.MaxWidth)
	}
	switch {
	case p.ASPM != nil:
		return text + ", ASPM " + strings.Join(p.ASPM, " and ")
	case p.KnowsASPM:
		return text + ", ASPM off"
	}
	return text
}
