package node

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/paxos/internal/shell/vmclock"
	"wirepaxos/paxos/internal/shell/vmclock/vmclocktest"
	"wirepaxos/paxos/seal"
)

// The kernel's report ends a process with an error, and costs its acceptor no vote: all machines of
// the cluster may have resumed.
func TestNewGenerationEndsTheProcess(t *testing.T) {
	t.Parallel()
	x := newSolo(t, oneReplica...)
	x.write(1)
	x.stop()
	x.diary = &diary{}
	p, err := Open(x.spec)
	x.must(err)
	ended := make(chan error)
	go func() { ended <- p.Run() }()
	p.Inspect(func() {}) // the loop runs
	p.node.NoteNewGeneration()
	if err := <-ended; !errors.Is(err, errNewGeneration) {
		t.Errorf("it ends with %v", err)
	}
	p.Close()
	x.start()
	x.write(1)
}

// The loop itself finds that the generation counter has changed, before any role takes a step.
func TestGenerationCounterEndsTheProcess(t *testing.T) {
	device := vmclocktest.New(t, true)
	defer func(real func() *vmclock.Page) { vmclock.OfMachine = real }(vmclock.OfMachine)
	vmclock.OfMachine = func() *vmclock.Page { return vmclock.Map(device.Path) }
	x := newSolo(t, oneReplica...)
	x.stop()
	x.diary = &diary{}
	x.spec.KeyFile = filepath.Join(t.TempDir(), "key")
	x.must(os.WriteFile(x.spec.KeyFile, []byte(seal.Keys{seal.NewKey()}.String()), 0o600))
	p, err := Open(x.spec)
	x.must(err)
	defer p.Close()
	ended := make(chan error, 1)
	go func() { ended <- p.Run() }()
	p.Inspect(device.Migrate)
	p.Inspect(func() {
		if p.node.resumption.hasHappened() {
			t.Error("a migration ends it")
		}
		device.Resume()
		p.node.hooks.observe = func(s Stepped) {
			t.Errorf("the %v takes a step", s.Role)
			p.Stop()
		}
		p.node.wakeRoles()
	})
	if err := <-ended; !errors.Is(err, errNewGeneration) {
		t.Errorf("it ends with %v", err)
	}
}
