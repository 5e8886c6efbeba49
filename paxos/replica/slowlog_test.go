package replica

import (
	"log/slog"
	"testing"

	"wirepaxos/internal/tier"
)

// stuckLog is a log whose calls return when the channel is closed.
type stuckLog chan struct{}

func (s stuckLog) Write(b []byte) (int, error) { <-s; return len(b), nil }

func TestLongStuckLogHoldsNothingUp(t *testing.T) {
	tier.Long(t)
	stuck := make(stuckLog)
	defer close(stuck)
	all, err := LocalWith(2, func(c *Config) {
		c.Machine = &journal{}
		c.Warn, c.Info = func(string, ...any) { <-stuck }, func(string) { <-stuck }
		if c.Node == 2 {
			c.Log = slog.New(slog.NewTextHandler(stuck, nil))
		}
	})
	must(t, err)
	for _, r := range all {
		_, err = r.Submit(t.Context(), []byte("a"))
		must(t, err)
		r.watchdog.warn("a warning")
	}
	for _, r := range all {
		must(t, r.Close())
	}
}
