package call

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
)

// startLarge starts a command of n calls that each fill a frame. Their owner is the name.
func startLarge(c *Caller, name string, n int) (all []*Call) {
	calls := make([]Call, n)
	for i := range calls {
		calls[i] = Call{Owner: name, Data: fmt.Appendf(nil, "%s%1000d", name, i)}
		all = append(all, &calls[i])
	}
	c.StartAll(calls)
	return all
}

// order returns the first letter of each call that was applied.
func (r *rig) order() string {
	var letters []byte
	for _, data := range r.applied {
		letters = append(letters, data[0])
	}
	return string(letters)
}

// Smaller commands pass a large one. One of the same size waits, to spare the replicas' memory.
func TestSmallCommandsPassLargeOnes(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	calls := append(startLarge(c, "a", 1500), startLarge(c, "b", 1500)...)
	for len(r.applied) < 300 {
		r.run(1)
	}
	sent := slices.IndexFunc(calls, func(k *Call) bool { return !k.Sent })
	calls = append(calls, r.start(c, "s"))
	calls = append(calls, startLarge(c, "m", 2*bulkBatch)...)
	r.check(t, calls...)
	order := r.order()
	for name, limit := range map[string]int{"s": bulkBatch, "m": 5 * bulkBatch} {
		if waited := strings.LastIndex(order, name) - sent; waited > limit {
			t.Errorf("%q has waited for %d calls, want at most %d", name, waited, limit)
		}
	}
	if strings.Index(order, "b") < strings.LastIndex(order, "a") {
		t.Error("two commands of one size were unfinished at once")
	}
}

func TestLargeCommandGoesOnBesideALongQueue(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	calls := startLarge(c, "a", 4*bulkBatch)
	for i := range 3000 {
		calls = append(calls, r.start(c, fmt.Sprint("s", i)))
	}
	r.check(t, calls...)
	if last := strings.LastIndex(r.order(), "a"); last > 1500 {
		t.Errorf("the large command ends as call %d", last)
	}
}

// uploadRun is what has happened while a large command was on its way.
type uploadRun struct {
	took             paxos.Time
	passed, declined int // other commands
}

const workNs = 10e6

// uploadBeside sends a large command beside other callers, whose commands take workNs each.
func uploadBeside(t *testing.T, link line, others int) (u uploadRun) {
	const parts = 3000
	r, c := behind(t, &link)
	r.limits = func(data []byte) bool {
		return data[0] == 's' || bytes.HasSuffix(data, fmt.Append(nil, " ", parts-1))
	}
	var freeAt paxos.Time
	r.takes = func(Turn) bool {
		if freeAt-r.now >= 10*workNs {
			u.declined++
			return false
		}
		freeAt = max(freeAt, r.now) + workNs
		u.passed++
		return true
	}
	callers := make([]*Call, others)
	step := func() {
		for i, k := range callers {
			if k == nil || k.Status != 0 {
				callers[i] = r.start(c, fmt.Sprint("s", i, "@", r.now))
			}
		}
		r.run(1)
	}
	for range int(2e9 / stepNs) {
		step()
	}
	u = uploadRun{}
	began, last := r.now, startLarge(c, "a", parts)[parts-1]
	for last.Status == 0 && r.now-began < 60e9 {
		step()
	}
	u.took = r.now - began
	return u
}

// A large command waits in line once, since only its last part needs the state machine. The other
// commands go on, and the answers to parts do not make them try more often.
func TestLargeCommandInAnOverload(t *testing.T) {
	const others, lineNs = 64, 64 * workNs
	for name, link := range map[string]line{
		"fast": {mbit: 1000, queueKiB: 512, rtt: 2e6},
		"slow": {mbit: 10, queueKiB: 512, rtt: 2e6},
		"far":  {mbit: 1000, queueKiB: 512, rtt: 100e6},
	} {
		alone, busy := uploadBeside(t, link, 0), uploadBeside(t, link, others)
		t.Logf("%s link: %+v alone, and %+v in an overload", name, alone, busy)
		if busy.took > 2*alone.took+lineNs {
			t.Error("the large command has waited in line more than once")
		}
		if busy.passed < others/2 {
			t.Error("the large command has not waited in line")
		}
		// The parts in the link's queue delay the others too.
		if paxos.Time(busy.passed) < busy.took/workNs/4 {
			t.Error("the others have waited for the large command")
		}
		if busy.declined > 4*busy.passed {
			t.Error("the others have tried too often")
		}
	}
}

// Each call of a command that is given up ends once. The next command goes on, under loss too.
func TestLargeCommandIsGivenUp(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	abandoned, next := startLarge(c, "a", 200), startLarge(c, "b", 200)
	r.run(1)
	c.GiveUp(func(k *Call) bool { return k.Owner == "a" })
	if !slices.Equal(c.Ended, abandoned) {
		t.Errorf("%d of %d calls have ended", len(c.Ended), len(abandoned))
	}
	r.lossy = true
	r.takes = func(Turn) bool { return r.random.IntN(10) > 0 }
	r.check(t, next...)
	if n := strings.Count(r.order(), "a"); n > 1 {
		t.Errorf("%d of its calls were applied, and one was sent", n)
	}
}
