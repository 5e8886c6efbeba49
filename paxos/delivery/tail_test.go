package delivery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"wirepaxos/paxos"
)

// runTail returns what a Tail prints and warns of.
func runTail(t *testing.T, tail Tail) (lines []string, warnings string) {
	t.Helper()
	var out, warned strings.Builder
	tail.Name, tail.Output = "test", &out
	tail.Warn = func(format string, args ...any) { fmt.Fprintf(&warned, format+"\n", args...) }
	if err := tail.Run(context.Background()); err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n"), warned.String()
}

func TestTail(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	for i, text := range []string{"one", "two", "three"} {
		w.deliver(1, &paxos.Delivery{Position: uint64(i), Instance: 7, Client: 0xab, Generation: 2,
			Sequence: 9, Node: 4, Data: []byte(text)})
	}
	for _, c := range []struct {
		tail Tail
		want string
	}{
		{Tail{Format: "text"}, "one two three"},
		{Tail{Format: "text", From: 1}, "two three"},
		{Tail{Format: "text", From: -2, Count: 1}, "two"},
		{Tail{Format: "text", From: -9, Follow: true, Count: 3}, "one two three"},
		{Tail{Format: "hex", From: 2}, "2 7468726565"},
		{Tail{Format: "json", From: 2}, `{"position":2,"instance":7,"session":"00000000000000ab.2",` +
			`"sequence":9,"node":4,"data":"dGhyZWU="}`},
	} {
		c.tail.Dir = dir
		lines, warnings := runTail(t, c.tail)
		if got := strings.Join(lines, " "); got != c.want ||
			warnings != "" {
			t.Errorf("%+v: %q, want %q, and it warns %q", c.tail, got, c.want, warnings)
		}
	}
	if err := (&Tail{Format: "xml"}).Run(context.Background()); err == nil {
		t.Error("it takes an unknown format")
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	err := (&Tail{Dir: dir, Name: "test", Format: "text"}).Run(context.Background())
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "--ring test") {
		t.Errorf("without a learner: %v", err)
	}
}

// A tail that follows outlives its learner and tells what it has missed meanwhile.
func TestTailFollows(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	deliver(w, 0, 5)
	out, in := io.Pipe()
	ctx, cancel := context.WithCancel(context.Background())
	warnings, done := make(chan string, 9), make(chan error)
	go func() {
		tail := Tail{Dir: dir, Name: "test", Format: "hex", Follow: true, Output: in,
			Warn: func(format string, args ...any) { warnings <- fmt.Sprintf(format, args...) }}
		done <- tail.Run(ctx)
	}()
	expect := func(position uint64) {
		t.Helper()
		var got uint64
		var data string
		if _, err := fmt.Fscan(out, &got, &data); err != nil || got != position {
			t.Fatalf("position %d, want %d: %v", got, position, err)
		}
	}
	for at := range uint64(5) {
		expect(at)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	if got := <-warnings; !strings.Contains(got, "has ended") {
		t.Errorf("it warns %q", got)
	}
	w = newWriter(t, dir, 0)
	defer w.Close()
	deliver(w, 7, 9)
	expect(7)
	expect(8)
	if got := <-warnings; !strings.HasPrefix(got, "2 values from position 5 on are lost") {
		t.Errorf("it warns %q", got)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestTailEscapes(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	w.deliver(1, &paxos.Delivery{Data: []byte("a\x1b[2J\xff")})
	for escape, want := range map[bool]string{false: "a\x1b[2J\xff", true: `a\x1b[2J\xff`} {
		lines, _ := runTail(t, Tail{Dir: dir, Format: "text", Escape: escape})
		if len(lines) != 1 || lines[0] != want {
			t.Errorf("got %q, want %q", lines, want)
		}
	}
}
