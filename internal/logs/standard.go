package logs

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"wirepaxos/internal/printable"
)

// Stderr and Stdout write to the standard files. After Detach they neither block nor fail, and each
// write counts as a line.
var Stderr, Stdout io.Writer = stderr, stdout

var (
	stderr, stdout = &stream{file: &os.Stderr}, &stream{file: &os.Stdout}
	detached       atomic.Bool
	newHandler     atomic.Pointer[func(io.Writer) slog.Handler] // as given to SetDefault
)

func init() {
	stderr.queue.Report = func(text string) error {
		h := Text("")
		if chosen := newHandler.Load(); chosen != nil {
			h = *chosen
		}
		record := slog.NewRecord(time.Now(), slog.LevelWarn, text, 0)
		return h(direct{stderr}).Handle(context.Background(), record)
	}
}

// SetDefault makes slog's default logger, and with it package log, write to Stderr.
func SetDefault(handler func(io.Writer) slog.Handler) {
	newHandler.Store(&handler)
	slog.SetDefault(slog.New(handler(Stderr)))
}

// Detach makes this process independent of the readers of its output, for good. Servers call it
// first, and Flush before they exit. Other commands must wait for a slow reader, and end with it.
func Detach() {
	// Without a handler, Go ends a program whose standard output or error is a broken pipe.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	// After `stty tostop` a terminal stops a background job that writes, unless it ignores this.
	signal.Ignore(syscall.SIGTTOU)
	detached.Store(true)
}

// Flush waits briefly for the lines that Stdout and Stderr have queued.
func Flush() {
	stdout.queue.Flush()
	stderr.queue.Flush()
}

type stream struct {
	file  **os.File // tests replace os.Stderr
	queue Queue
	torn  bool // a write has failed in the middle of a line; owned by the queue's goroutine
}

func (s *stream) Write(text []byte) (int, error) {
	if !detached.Load() {
		return (*s.file).Write(text)
	}
	kept := bytes.Clone(text)
	s.queue.Do(func() error {
		_, err := direct{s}.Write(kept)
		return err
	})
	return len(text), nil
}

// direct writes to a stream on its queue's goroutine.
type direct struct{ *stream }

func (d direct) Write(text []byte) (int, error) {
	if d.torn {
		if _, err := (*d.file).WriteString("\n"); err != nil {
			return 0, err
		}
	}
	n, err := (*d.file).Write(text)
	d.torn = err != nil && n > 0
	return n, err
}

// Text returns the constructor of a handler that writes messages without their attributes. Warnings
// and errors begin with prefix.
func Text(prefix string) func(io.Writer) slog.Handler {
	return func(to io.Writer) slog.Handler { return text{prefix, to} }
}

type text struct {
	prefix string
	to     io.Writer
}

func (t text) Enabled(context.Context, slog.Level) bool { return true }
func (t text) WithAttrs([]slog.Attr) slog.Handler       { return t }
func (t text) WithGroup(string) slog.Handler            { return t }

func (t text) Handle(_ context.Context, r slog.Record) error {
	line := printable.Lines(r.Message) + "\n"
	if r.Level >= slog.LevelWarn {
		line = t.prefix + line
	}
	_, err := io.WriteString(t.to, line)
	return err
}
