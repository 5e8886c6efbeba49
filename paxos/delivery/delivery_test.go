package delivery

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// testTimeout bounds every wait of a test.
const testTimeout = 5 * time.Minute

// newFile returns a cluster of one node with these roles and its state directory.
func newFile(t *testing.T, roles cluster.Roles) (*cluster.File, string) {
	t.Helper()
	dir := t.TempDir()
	f := cluster.New()
	f.Transport = cluster.TransportMem
	n := cluster.NewNode(1, roles)
	var err error
	if n.Identity, err = cluster.DrawIdentity(dir); err != nil {
		t.Fatal(err)
	}
	f.Nodes = append(f.Nodes, n)
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	return f, dir
}

// runCluster runs a cluster of one node that publishes its log, until stop.
func runCluster(t *testing.T, f *cluster.File, state string, c Config) (stop func()) {
	t.Helper()
	s := node.Spec{File: f, Nodes: []uint16{1}, StateDir: state, Core: node.CoreOfFile}
	w, err := Publish(c, &s)
	if err != nil {
		t.Fatal(err)
	}
	p, err := node.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	w.Attend(p)
	ended := make(chan error, 1)
	go func() { ended <- p.Run() }()
	return func() {
		p.Stop()
		if err := errors.Join(<-ended, w.Close()); err != nil {
			t.Error(err)
		}
		p.Close()
	}
}

// runProcess runs a process that publishes no log, until stop is called.
func runProcess(p *node.Process) (stop func()) {
	ended := make(chan error, 1)
	go func() { ended <- p.Run() }()
	return func() {
		p.Stop()
		<-ended
		p.Close()
	}
}

func mustOpen(t *testing.T, dir string) *Log {
	t.Helper()
	l, err := Open(dir, "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// A loop that sleeps is woken for submissions, any other one looks for them.
func TestSubmittedValuesHavePositions(t *testing.T) {
	for _, idle := range []cluster.Idle{cluster.IdleBlock, cluster.IdleYield} {
		t.Run(string(idle), func(t *testing.T) { submitAll(t, idle) })
	}
}

func submitAll(t *testing.T, idle cluster.Idle) {
	f, state := newFile(t, cluster.Replica|cluster.Client)
	f.Idle = idle
	dir := t.TempDir()
	stop := runCluster(t, f, state, Config{Name: "test", Dir: dir, Bytes: minBytes})
	ctx, end := context.WithTimeout(context.Background(), testTimeout)
	defer end()
	const values, submitters = 200, 3
	done := make(chan error)
	for i := range submitters {
		l := mustOpen(t, dir)
		go func() {
			var v Value
			for n := range values {
				text := fmt.Sprintf("%d of %d", n, i)
				at, err := l.Submit(ctx, []byte(text))
				if err == nil {
					err = l.Wait(ctx, at)
				}
				if err == nil {
					err = l.Read(at, &v)
				}
				if err == nil && string(v.Data) != text {
					err = fmt.Errorf("position %d has %q, want %q", at, v.Data, text)
				}
				if err != nil {
					done <- err
					return
				}
			}
			done <- nil
		}()
	}
	for range submitters {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	l := mustOpen(t, dir)
	if oldest, next := l.Bounds(); oldest != 0 || next != values*submitters {
		t.Errorf("positions %d to %d, want 0 to %d", oldest, next, values*submitters)
	}
	stop()
	if _, err := l.Submit(ctx, nil); !errors.Is(err, NotApplied) || !errors.Is(err, ErrEnded) {
		t.Errorf("after the end: %v", err)
	}
	var v Value
	if err := l.Read(values*submitters-1, &v); err != nil {
		t.Errorf("the last value after the end: %v", err)
	}
	if err := l.Read(values*submitters, &v); err != ErrEnded {
		t.Errorf("beyond the last value after the end: %v", err)
	}
}
