package replica

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

func TestClockBoundFollowsOwnValues(t *testing.T) {
	const ms = wire.Tick
	var b clockBound
	b.init()
	expect := func(when string, now, wantBound, wantExcess paxos.Time) {
		t.Helper()
		bound, excess, ok := b.at(now * ms)
		if ok != (wantBound > 0) || bound/ms != wantBound || excess/ms != wantExcess {
			t.Errorf("%s: %d ms, too high by %d, %v; want %d and %d", when, bound/ms, excess/ms, ok,
				wantBound, wantExcess)
		}
	}
	at := func(now paxos.Time) func() paxos.Time {
		return func() paxos.Time { return now * ms }
	}
	// The leader's clock is 500 ms ahead of the local one.
	b.noteLogged(at(1000), 1500*ms)
	expect("after a value of another replica", 1000, 0, 0)
	b.noteOwn(1000*ms, 1502*ms)
	b.noteLogged(at(1004), 1502*ms)
	expect("after an own value", 1004, 1507, 5)
	b.noteOwn(1010*ms, 1900*ms)
	b.noteLogged(at(1402), 1900*ms)
	expect("after one that was slow to reach the leader", 1402, 1905, 5)
	b.noteLogged(at(61_000), 1900*ms)
	expect("after an idle minute", 61_000, 61_563, 65)
	b.noteLogged(at(61_000), 2000*ms)
	expect("while it catches up", 61_000, 61_563, 59_563)
	b.noteOwn(61_000*ms, 51_500*ms)
	b.noteLogged(at(61_000), 51_500*ms)
	expect("after the leader's clock has stood still", 61_000, 51_501, 1)
	b.noteLogged(at(61_100), 52_000*ms)
	expect("after the local clock has stood still", 61_100, 0, 0)
}

// timeTeller answers a command with its time.
type timeTeller struct{ journal }

func (*timeTeller) Apply(c Command) []byte {
	return binary.LittleEndian.AppendUint64(nil, uint64(c.Time))
}

// staller holds a loop up between the start of a cycle and its receiving, as a busy host may.
type staller struct{ once *atomic.Bool }

func (s staller) Cycle(int64) int {
	if s.once.Swap(false) {
		time.Sleep(10 * time.Millisecond)
	}
	return 0
}

func (staller) Deadline() int64 { return never }
func (staller) FD() int         { return -1 }

// No replica's bound is below the time of a command that has ended, even after AdvanceClock. A loop
// that stalls keeps its bound.
func TestClockBoundIsAboveCommands(t *testing.T) {
	var stalls atomic.Bool
	all, _ := localWith(t, 3, func(c *Config) {
		c.Machine = &timeTeller{}
		c.Guest = staller{&stalls}
	})
	ctx := within(t, stalltest.Timeout)
	submit := func(r *Replica) time.Duration {
		result, err := r.Submit(ctx, nil)
		must(t, err)
		return time.Duration(binary.LittleEndian.Uint64(result))
	}
	for _, r := range all {
		submit(r)
	}
	for i := range 30 {
		if i == 20 {
			must(t, all[0].AdvanceClock(ctx, time.Hour))
		}
		stalls.Store(true)
		time.Sleep(5 * time.Millisecond)
		shown := submit(all[i%3])
		for k, r := range all {
			if bound, _, ok := r.ClockBound(); !ok || bound < shown {
				t.Fatalf("replica %d: bound %v, %v after a command at %v", k+1, bound, ok, shown)
			}
		}
	}
}
