package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
)

// clockArgument returns the kernel argument that tells an emulated guest the rate of its time stamp
// counter (TSC). Otherwise the guest measures that while it boots, and on a busy host its clock may
// then run many times too fast. With KVM, and where instructions are counted, the host's load does
// not affect the rate that the guest finds.
func (m *machine) clockArgument() (string, error) {
	if m.accel == "kvm" || m.kit.lab.counts {
		return "", nil
	}
	cpuinfo, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "", err
	}
	kHz, err := counterRate(string(cpuinfo))
	if err != nil {
		return "", fmt.Errorf("the rate of the host's TSC: %w", err)
	}
	return fmt.Sprintf("tsc_early_khz=%.0f", kHz), nil
}

var bogoMIPS = regexp.MustCompile(`(?im)^bogomips\s*: (\S+)$`)

// counterRate returns the rate in kHz of the host's TSC, which QEMU hands to an emulated guest. On
// x86 the BogoMIPS are twice that rate in MHz. The line "cpu MHz" has a core's present frequency.
func counterRate(cpuinfo string) (float64, error) {
	match := bogoMIPS.FindStringSubmatch(cpuinfo)
	if match == nil {
		return 0, errors.New("/proc/cpuinfo has no line bogomips")
	}
	mips, err := strconv.ParseFloat(match[1], 64)
	return mips * 1000 / 2, err
}
