//go:build system || long

package nic

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"wirepaxos/dataplane/netdev"
)

// napiTrial is a job on a NIC with 4 of 8 queues, whose NAPI instances have their own settings.
func napiTrial(t *testing.T) *trial {
	f := fullNIC()
	f.napis = map[string][]int{deferIRQs.name(): make([]int, 8),
		flushTimeout.name(): make([]int, 8)}
	return newTrial(t, f)
}

func pollOn(queue uint32) *Tuning {
	t := &Tuning{Queue: &queue}
	t.BusyPolling()
	return t
}

// expectPolls checks napi_defer_hard_irqs of the interface and of its first queues.
func (w *trial) expectPolls(t *testing.T, file string, queues ...int) {
	t.Helper()
	name := deferIRQs.name()
	if w.files[name] != file || !slices.Equal(w.napis[name][:len(queues)], queues) {
		t.Errorf("%s and %v, want %s and %v", w.files[name], w.napis[name], file, queues)
	}
}

// Each Tune changes one queue and keeps the others, also one that somebody else has set.
func TestDeferralOfOneQueue(t *testing.T) {
	w := napiTrial(t)
	w.napis[deferIRQs.name()][2] = 9
	must(t, w.tune(pollOn(1)))
	must(t, w.tune(pollOn(3)))
	w.expectPolls(t, "0", 0, 2, 9, 2)
	w.expectLine(t, "gro_flush_timeout: 0 -> 0, 200000 on queue 1")
	must(t, w.restore())
	w.expectPolls(t, "0", 0, 0, 9, 0)
	if ns := w.napis[flushTimeout.name()]; slices.Max(ns) != 0 {
		t.Errorf("gro_flush_timeout is %v", ns)
	}
}

// Without a queue Tune sets all, also if the interface's file has the value already.
func TestDeferralOfAllQueues(t *testing.T) {
	w := napiTrial(t)
	must(t, w.tune(pollOn(1)))
	must(t, w.tune(&Tuning{DeferHardIRQs: new(uint32(0))}))
	w.expectPolls(t, "0", 0, 0, 0, 0)
}

func TestDeferralWithOtherQueues(t *testing.T) {
	w := napiTrial(t)
	expect(t, w.tune(pollOn(4)), "queue 4 does not exist")
	w.expectChanges(t)
	more, fewer := pollOn(7), pollOn(1)
	more.Queues, fewer.Queues = new(uint32(8)), new(uint32(2))
	must(t, w.tune(more))
	w.expectPolls(t, "0", 0, 0, 0, 0, 0, 0, 0, 2)
	must(t, w.tune(fewer))
	w.expectPolls(t, "0", 0, 2)
	fewer.Queue = new(uint32(2))
	expect(t, fewer.check(), "--queue 2: want 0 to 1")
	expect(t, (&Tuning{Queue: new(uint32(1))}).check(), "--busy-poll", "--queues")
}

func TestRestoreOfHiddenDeferral(t *testing.T) {
	w := napiTrial(t)
	must(t, w.tune(pollOn(1)))
	w.down = true
	must(t, w.restore())
	w.expectPolls(t, "0", 0, 0, 0, 0)
}

func TestDeferralFallsBack(t *testing.T) {
	for step, spoil := range map[string]func(*fake){
		"queue-get": func(f *fake) { f.down = true },
		"napi-set":  func(f *fake) { f.refuses = map[string]error{"napi": errors.New("napi-set")} },
	} {
		w := napiTrial(t)
		spoil(w.fake)
		must(t, w.tune(pollOn(1)))
		w.expectLine(t, "applies to all queues, not only to queue 1", step)
		w.expectPolls(t, "2", 2, 2, 2, 2)
		must(t, w.restore())
		w.expectPolls(t, "0", 0, 0, 0, 0)
	}
}

func TestDryRunOfDeferral(t *testing.T) {
	w := napiTrial(t)
	w.DryRun = true
	must(t, w.tune(pollOn(1)))
	w.expectChanges(t)
	w.expectLine(t, "napi_defer_hard_irqs: 0 -> 0, 2 on queue 1")
}

// Earlier releases saved only the interface's files.
func TestRestoreOfReleasedDeferral(t *testing.T) {
	w := napiTrial(t)
	must(t, w.write(deferIRQs.name(), "2"))
	must(t, os.WriteFile(w.undoPath("eth7"), fmt.Appendf(nil, `{"interface": "eth7", "index": 7,
		"namespace": %d, "boot": %q, "old": [{"setting": "napi_defer_hard_irqs", "value": "1"}]}`,
		netdev.Namespace(), bootID()), 0o644))
	must(t, w.restore())
	w.expectPolls(t, "1", 1, 1, 1, 1)
}
