package store

import (
	"bytes"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"weak"
)

func written(t *testing.T, write func(io.Writer) error) string {
	var b strings.Builder
	if err := write(&b); err != nil {
		t.Error(err)
	}
	return b.String()
}

// Several frozen states are read, each by two goroutines, while their keys change.
func TestFrozenStatesBesideCommands(t *testing.T) {
	c := newClient(t)
	var readers sync.WaitGroup
	defer readers.Wait()
	large := "SET key " + strings.Repeat("v", maxPacked)
	for _, line := range []string{"SET key 1", "INCR key", "SET key 3 EX 9", "APPEND key 4", large,
		large + "w", "DEL key", "SET key 5", "FLUSHALL ASYNC"} {
		write := c.Checkpoint()
		want := written(t, write)
		check := func() {
			if written(t, write) != want {
				t.Errorf("the state before %.20s has changed", line)
			}
		}
		readers.Go(check)
		readers.Go(check)
		defer check()
		if line == "FLUSHALL ASYNC" {
			c.do(line)
		} else {
			c.eachKey(600, line)
		}
	}
}

// observedWriter calls before ahead of each write.
type observedWriter struct {
	strings.Builder
	before func()
}

func (w *observedWriter) Write(b []byte) (int, error) {
	w.before()
	return w.Builder.Write(b)
}

// Old values become garbage while the checkpoint is written, although its function is kept.
func TestCheckpointOnceReleasesOldValues(t *testing.T) {
	const keys = 600
	c := newClient(t)
	set := "SET key " + strings.Repeat("v", maxPacked)
	c.eachKey(keys, set)
	want := written(t, c.Checkpoint())
	if written(t, c.CheckpointOnce()) != want || written(t, c.Checkpoint()) != want {
		t.Fatal("the checkpoint differs from the state, or has changed it")
	}
	var old []weak.Pointer[entry]
	c.databases[0].keys.each(func(s slot) bool {
		old = append(old, weak.Make(s.entry()))
		return true
	})
	write := c.CheckpointOnce()
	c.eachKey(keys, set+"w")
	kept := 0
	var out observedWriter
	out.before = func() {
		if out.Len() > len(want)*3/4 {
			return
		}
		runtime.GC()
		kept = 0
		for _, e := range old {
			if e.Value() != nil {
				kept++
			}
		}
	}
	if err := write(&out); err != nil || out.String() != want {
		t.Errorf("the frozen state has changed (%v)", err)
	}
	if kept > keys/2 {
		t.Errorf("%d of %d old values are kept after three quarters", kept, keys)
	}
	if write(io.Discard) == nil {
		t.Error("the checkpoint is written twice")
	}
}

// Another program may have written a checkpoint, with any versions.
func TestVersionFromTheFuture(t *testing.T) {
	for _, set := range []string{"SET a ", "SET a " + strings.Repeat("v", maxPacked)} {
		c := newClient(t)
		c.do(set + "1")
		c.changes = 0
		if err := c.Restore(strings.NewReader(written(t, c.Checkpoint()))); err != nil {
			t.Fatal(err)
		}
		write := c.Checkpoint()
		want := written(t, write)
		c.do(set + "2")
		if written(t, write) != want {
			t.Errorf("%.10s: the frozen state has changed", set)
		}
	}
}

func TestCheckpointWithBrokenKey(t *testing.T) {
	c := newClient(t)
	c.do("SET a value")
	whole := []byte(written(t, c.Checkpoint()))
	for _, edit := range [][2]string{{"\x05value", "\x06value"}, {"string", "strong"},
		{"\x01a", "\x7fa"}} {
		broken := bytes.Replace(whole, []byte(edit[0]), []byte(edit[1]), 1)
		if err := c.Restore(bytes.NewReader(broken)); err == nil {
			t.Errorf("it loads with %q", edit[1])
		}
	}
}
