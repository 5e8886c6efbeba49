package logs

import (
	"context"
	"fmt"
	"log/slog"
)

// Func returns a function that calls f through q, or nil if f is nil.
func Func[T any](q *Queue, f func(T)) func(T) {
	if f == nil {
		return nil
	}
	return func(v T) { q.Do(func() error { f(v); return nil }) }
}

// Printf is Func for a function with a format. It formats at once, since the arguments may change.
func Printf(q *Queue, f func(string, ...any)) func(string, ...any) {
	if f == nil {
		return nil
	}
	write := Func(q, func(text string) { f("%s", text) })
	return func(format string, args ...any) { write(fmt.Sprintf(format, args...)) }
}

// Warner returns where warnings go: to l, or else to warn, or else nowhere.
func Warner(l *slog.Logger, warn func(string, ...any)) func(string, ...any) {
	switch {
	case l != nil:
		return func(format string, args ...any) { l.Warn(fmt.Sprintf(format, args...)) }
	case warn != nil:
		return warn
	}
	return func(string, ...any) {}
}

// Logger is Func for a logger.
func Logger(q *Queue, l *slog.Logger) *slog.Logger {
	if l == nil {
		return nil
	}
	return slog.New(queued{l.Handler(), q})
}

type queued struct {
	slog.Handler
	queue *Queue
}

func (h queued) Handle(ctx context.Context, r slog.Record) error {
	write := func(r slog.Record) { _ = h.Handler.Handle(ctx, r) } // slog ignores the error too
	Func(h.queue, write)(r.Clone())
	return nil
}

func (h queued) WithAttrs(a []slog.Attr) slog.Handler {
	return queued{h.Handler.WithAttrs(a), h.queue}
}

func (h queued) WithGroup(name string) slog.Handler {
	return queued{h.Handler.WithGroup(name), h.queue}
}
