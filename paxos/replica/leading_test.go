package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

func leader(t *testing.T, all []*Replica) (r *Replica, leading context.Context) {
	t.Helper()
	ctx := within(t, time.Minute)
	type answer struct {
		r       *Replica
		leading context.Context
	}
	answers := make(chan answer, len(all))
	for _, r := range all {
		go func() {
			if leading, err := r.Leading(ctx); err == nil {
				answers <- answer{r, leading}
			}
		}()
	}
	select {
	case a := <-answers:
		return a.r, a.leading
	case <-ctx.Done():
		t.Fatal("no replica leads")
		return nil, nil
	}
}

// The context of Leading ends with a handover and with Close, and another replica gets one.
func TestLeading(t *testing.T) {
	all, _ := local(t, 3)
	first, leading := leader(t, all)
	until(t, "the context ends", func() bool {
		first.StepDown(within(t, time.Second))
		return leading.Err() != nil
	})
	if cause := context.Cause(leading); cause != errNotLeading {
		t.Errorf("it ends with %v", cause)
	}

	second, leading := leader(t, all)
	must(t, second.Close())
	if second.Leads() {
		t.Error("a closed replica leads")
	}
	until(t, "Close ends the context", func() bool { return leading.Err() != nil })
	if _, err := second.Leading(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("Leading after Close returns %v", err)
	}
	leader(t, all)
}

// Without a quorum Leading waits, until its context or the replica ends.
func TestLeadingWaits(t *testing.T) {
	d := newDurable(t)
	d.open(0)
	r := d.replicas[0]
	if _, err := r.Leading(within(t, 50*time.Millisecond)); err != context.DeadlineExceeded {
		t.Errorf("Leading returns %v", err)
	}
	time.AfterFunc(10*time.Millisecond, func() { r.Close() })
	if _, err := r.Leading(within(t, time.Minute)); !errors.Is(err, ErrClosed) {
		t.Errorf("Leading returns %v", err)
	}
}

// Leads does not wait for the loop, so it answers on the loop.
func TestLeadsOnTheLoop(t *testing.T) {
	all, _ := local(t, 3)
	until(t, "a replica knows on its loop that it leads", func() bool {
		return slices.ContainsFunc(all, func(r *Replica) bool {
			var leads atomic.Bool
			r.process.Inspect(func() { leads.Store(r.Leads()) })
			return leads.Load()
		})
	})
}
