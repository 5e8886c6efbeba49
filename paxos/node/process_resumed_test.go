package node

import (
	"errors"
	"testing"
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
