//go:build system || long

package afxdp

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/alloctest"
)

// These tests matter on Linux 5.10, where `make kernels` runs them.

// Root is told of the limit that it cannot raise, and not to run as root.
func TestLimitOnMaps(t *testing.T) {
	newNet(t, 1)
	c, _ := ends(LinkEthernet)
	want := "open copy"
	if OlderThan(kernelRelease(), "5.11") {
		want = "ulimit -l unlimited"
	}
	said := start(t, child{Config: c, Drop: []int{unix.CAP_SYS_RESOURCE}, LockedKiB: 4}).says(t)
	if !strings.Contains(said, want) {
		t.Errorf("%q, want %q", said, want)
	}
}

func TestKickWakesAnyKernel(t *testing.T) {
	newNet(t, 1)
	c, _ := ends(LinkEthernet)
	p, err := Open(c)
	must(t, err)
	defer p.Close()
	if n := alloctest.PerRun(10, p.kickReceive); n != 0 {
		t.Errorf("a kick allocates %v times", n)
	}
	if want := OlderThan(kernelRelease(), "5.11"); p.kicksByPoll != want {
		t.Errorf("it kicks by poll(2): %t, want %t", p.kicksByPoll, want)
	}
}

// Distributions set kernel.unprivileged_bpf_disabled.
func TestPinsNeedCapBPF(t *testing.T) {
	newNet(t, 1)
	c, _ := ends(LinkEthernet)
	said := start(t, child{Config: c, Drop: []int{unix.CAP_BPF, unix.CAP_SYS_ADMIN}}).says(t)
	if strings.Contains(said, "also needs CAP_BPF") != OlderThan(kernelRelease(), "5.19") {
		t.Error(said)
	}
}

// The probes find what the releases of Linux have. A kernel with backports may have more.
func TestProbesOfTheKernel(t *testing.T) {
	newNet(t, 1)
	isDebian := strings.HasSuffix(kernelRelease(), "-amd64")
	for since, lacks := range map[string]bool{"5.11": LacksBusyPoll(), LongSince: LacksLong()} {
		isOlder := OlderThan(kernelRelease(), since)
		if lacks != isOlder && (lacks || isDebian) {
			t.Errorf("%s lacks the feature of %s: %t", kernelRelease(), since, lacks)
		}
	}
}
