//go:build system || long

package netlab

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// The test runs itself as a second test binary. That one owns a lab, and its child owns another.
func TestInterruptedTestLeavesNoLab(t *testing.T) {
	const variable = "NETLAB_TEST_INTERRUPTED"
	Need(t)
	if name := os.Getenv(variable); name != "" {
		if _, err := MkdirTemp("", name); err != nil {
			t.Fatal(err)
		}
		otherOwner(t, name+"c")
		ownAndWait(name)
	}
	bystander := up(t, Spec{Hosts: hostsNamed("a", "b")})
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		name := fmt.Sprintf("%s_%d", nameFor(t), signal)
		test := systemtest.Start(t, systemtest.Self(variable+"="+name, "-test.run=^"+t.Name()+"$"))
		if !test.Prints("up ") {
			t.Fatal("the test has built no lab")
		}
		if err := syscall.Kill(-test.Cmd.Process.Pid, signal); err != nil { // as a terminal does
			t.Fatal(err)
		}
		stalltest.Await(t, fmt.Sprint("nothing is left after ", signal), func() bool {
			folders, err := os.ReadDir(dir)
			labs := len(leftovers(t, name)) + len(leftovers(t, name+"c"))
			return err == nil && len(folders) == 0 && labs == 0
		})
	}
	if phase := phaseOf(t, bystander.Name()); phase != PhaseUp {
		t.Errorf("the lab of another test has the phase %q", phase)
	}
}
