package storage

import (
	"context"
	"errors"
	"io"
	"testing"
)

// canceling is an application whose start is canceled after some calls of Canceled.
type canceling struct {
	bareLog
	left int
}

func (*canceling) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }

func (*canceling) Restore(io.Reader) error { return nil }

func (c *canceling) Canceled() error {
	c.left--
	if c.left < 0 {
		return context.Canceled
	}
	return nil
}

// A start may be canceled at any point of its reading, and that is no loss.
func TestCanceledStartLosesNothing(t *testing.T) {
	x := newTestLearner(t)
	x.settle()
	x.fill("after the checkpoint", 3)
	want, _, _ := x.l.Delivered()
	canceled := 0
	for ; ; canceled++ {
		app := &canceling{left: canceled}
		x.app, x.service = app, app
		err := x.start()
		if err == nil {
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	if canceled < 4 || !x.Resumed || x.l.SavedBelow() != want {
		t.Errorf("after %d canceled starts it has %d of %d instances: %v", canceled,
			x.l.SavedBelow(), want, x.Corruption)
	}
}
