package server

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// After a signal, Run waits for an orderly end, however long that takes. It waits neither for a
// replay nor for a command that stalls.
func TestSupervise(t *testing.T) {
	orderly, stall := errors.New("it has ended"), errors.New("it stalls")
	for name, c := range map[string]struct {
		serves      bool
		stall, want error
	}{
		"serving":          {true, nil, orderly},
		"replaying":        {false, nil, nil},
		"stalled":          {true, stall, stall},
		"stalled in start": {false, stall, stall},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := New(Config{})
			if s.setStalled(c.stall); c.serves {
				close(s.serving)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			err := s.supervise(ctx, func() error {
				time.Sleep(time.Hour)
				return orderly
			})
			took := time.Since(began)
			if err != c.want || took < time.Minute || err != orderly && took > time.Minute+glance {
				t.Errorf("%s: it ends after %v with %v, want %v", name, took, err, c.want)
			}
			time.Sleep(time.Hour)
		})
	}
}
