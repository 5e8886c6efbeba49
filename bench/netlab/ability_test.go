//go:build system || long

package netlab

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"

	"wirepaxos/internal/systemtest"
)

// onPoorKernel simulates a kernel that has only the given optional features.
func onPoorKernel(t *testing.T, can ability) {
	t.Helper()
	real := abilities
	abilities = func() ability { return can }
	t.Cleanup(func() { abilities = real })
}

// A minimal kernel still forwards, drops and multicasts. Errors name the missing feature.
func TestPoorKernel(t *testing.T) {
	systemtest.NeedKernel(t, "5.14", "forwarding without the classifier")
	onPoorKernel(t, 0)
	lab := up(t, Spec{Hosts: hostsNamed("a", "b", "c")})
	a, b := plug(t, lab, "a", etherTypeTest), plug(t, lab, "b", etherTypeTest)
	for what, err := range map[string]error{
		"cannot delay frames":              lab.SetFaults(Faults{DelayPPM: 1, Delay: 1}),
		"cannot duplicate frames":          lab.SetFaults(Faults{DuplicatePPM: 1}),
		"cannot cut the way between hosts": lab.Cut("a", "b"),
		"cannot steer frames to the 2 queues ": upError(t,
			Spec{Hosts: []HostSpec{{Name: "a"}, {Name: "b", Queues: 2}}}),
		"cannot duplicate": upError(t, Spec{Hosts: hostsNamed("a", "b"),
			Faults: Faults{DuplicatePPM: 1}}),
	} {
		if err == nil || !strings.Contains(err.Error(), what) {
			t.Errorf("want %q, got %v", what, err)
		}
	}
	a.send(a.frameTo(b.host.MAC, 1))
	a.send(a.frameTo(everyone, 2))
	if got := b.count(2); got[1] != 1 || got[2] != 1 {
		t.Errorf("got %v", got)
	}
	if err := lab.SetFaults(Faults{DropPPM: million}); err != nil {
		t.Error(err)
	}
	a.send(a.frameTo(b.host.MAC, 3))
	settle(t, a)
	if got := b.count(0); len(got) != 0 {
		t.Errorf("with all dropped got %v", got)
	}
}

// upError returns the error from building an invalid lab.
func upError(t *testing.T, spec Spec) error {
	t.Helper()
	spec.Name = nameFor(t) + "x"
	lab, err := Up(within(t), spec)
	if err == nil {
		_ = lab.Down()
	}
	if left := leftovers(t, spec.Name); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	return err
}

// The forwarder calls no helper that some kernels with AF_XDP refuse, unless the kernel was seen to
// have it.
func TestForwarderAsksForTheLeast(t *testing.T) {
	Need(t)
	tables, err := newTables()
	if err != nil {
		t.Fatal(err)
	}
	defer tables.close()
	least := map[asm.BuiltinFunc]bool{
		asm.FnMapLookupElem: true, asm.FnGetPrandomU32: true, asm.FnRedirectMap: true,
	}
	for _, instruction := range tables.forwarder(0, 0).Instructions {
		if helper := asm.BuiltinFunc(instruction.Constant); instruction.IsBuiltinCall() &&
			!least[helper] {
			t.Errorf("it calls %v", helper)
		}
	}
}

// fakeTester records whether a test would have failed or skipped.
type fakeTester struct{ came string }

func (f *fakeTester) Skipf(format string, args ...any) {
	f.came = "skip: " + fmt.Sprintf(format, args...)
}
func (f *fakeTester) Fatalf(format string, args ...any) {
	f.came = "fail: " + fmt.Sprintf(format, args...)
}

// Where AF_XDP runs, a lab that cannot be built fails the test, with the verifier's log; it does
// not skip it.
func TestNeedFailsWhereOnlyTheLabIsBroken(t *testing.T) {
	Need(t)
	_, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.XDP, License: "Apache-2.0",
		Instructions: asm.Instructions{
			asm.Mov.Reg(asm.R0, asm.R9), asm.Return(), // R9 was never written
		}})
	broken := &refusal{"this kernel refuses the lab's switch",
		fmt.Errorf("load the forwarder: %w", err)}
	if text := broken.Error(); strings.Contains(text, "R9") || strings.Contains(text, "\n") {
		t.Errorf("the short answer is %q", text)
	}
	var f fakeTester
	if need(&f, broken); !strings.HasPrefix(f.came, "fail: ") ||
		!strings.Contains(f.came, "\n\tR9 !read_ok") {
		t.Errorf("came to %q", f.came)
	}
}
