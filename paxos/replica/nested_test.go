package replica

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// nester is a journal that calls a function from Apply.
type nester struct {
	journal
	short bool
	inner func(command string)
}

func (n *nester) IsShort([]byte) bool { return n.short }

func (n *nester) Apply(c Command) []byte {
	n.inner(string(c.Data))
	return n.journal.Apply(c)
}

func startNester(t *testing.T, m *nester) *Replica {
	all, _ := localWith(t, 1, func(c *Config) { c.Machine = m })
	return all[0]
}

func atDepth(frames int, fn func()) {
	if frames == 0 {
		fn()
	} else {
		atDepth(frames-1, fn)
	}
}

// Submit and Read fail inside Apply, on the goroutine and on the loop, and inside a read.
func TestNestedCallsAreRefused(t *testing.T) {
	for _, short := range []bool{false, true} {
		m, ctx := &nester{short: short}, within(t, time.Minute)
		r := startNester(t, m)
		nest := func() {
			_, small := r.Submit(ctx, []byte("inner"))
			_, large := r.Submit(ctx, make([]byte, 1<<20))
			for _, err := range []error{small, large, r.Read(ctx, func() {})} {
				if !errors.Is(err, errNested) || !errors.Is(err, ErrNotApplied) {
					t.Errorf("short: %t: a nested call returns %v", short, err)
				}
			}
		}
		m.inner = func(string) { atDepth(10*len(m.lines), nest) }
		want := slices.Repeat([]string{"outer"}, 10)
		for _, command := range want {
			_, err := r.Submit(ctx, []byte(command))
			must(t, err)
		}
		must(t, r.Read(ctx, nest))
		if got := linesOf(t, r, &m.journal); !slices.Equal(got, want) {
			t.Errorf("short: %t: applied: %.20q", short, got)
		}
	}
}

// A state machine may call a replica of another cluster, also while that one applies.
func TestCallOfAnotherClusterIsNotNested(t *testing.T) {
	ctx := within(t, time.Minute)
	entered := make(chan bool)
	release := make(chan bool)
	other := startNester(t, &nester{inner: func(command string) {
		if command == "hold" {
			close(entered)
			<-release
		}
	}})
	r := startNester(t, &nester{inner: func(string) {
		if other.applier.isCaller() {
			t.Error("the other replica takes this goroutine for its own")
		}
		close(release)
		if _, err := other.Submit(ctx, nil); err != nil {
			t.Error(err)
		}
	}})
	go other.Submit(ctx, []byte("hold"))
	<-entered
	if n := testing.AllocsPerRun(100, func() { other.applier.isCaller() }); n != 0 {
		t.Errorf("an ordinary caller allocates %v objects", n)
	}
	_, err := r.Submit(ctx, nil)
	must(t, err)
}
