package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos/sim/internal/check"
)

// The report of a failed seed says how to replay it.
func TestReportOfFailures(t *testing.T) {
	r := newReport("chaos", 1)
	run := failedRun()
	r.add(&run)
	r.finish(time.Second, time.Second)
	var b strings.Builder
	printFailure(&b, &run)
	r.Print(&b)
	for _, word := range []string{"seed 9 FAILED: order: text",
		"replay:  wirepaxos sim --profile chaos --seed 9 --trace", "crashes 2", "1 failed"} {
		if !strings.Contains(b.String(), word) {
			t.Errorf("%q is missing in %q", word, b.String())
		}
	}
}

// A panic fails its seed, and the other seeds still run.
func TestPanicNamesItsSeed(t *testing.T) {
	var b strings.Builder
	seeds := Seeds{Profile: ordinaryProfile(t), First: 7, N: 2, KeepGoing: true, Failures: &b,
		Trace: panicking{}}
	r := seeds.Run(t.Context())
	if len(r.Failed) != 2 || !strings.Contains(b.String(), "seed 8 FAILED: panic: broken") {
		t.Errorf("%d seeds fail: %s", len(r.Failed), b.String())
	}
}

type panicking struct{}

func (panicking) Write([]byte) (int, error) { panic("broken") }

// The order of the slowest seeds does not depend on which ended first.
func TestReportRanksSlowest(t *testing.T) {
	r := newReport("chaos", 1)
	for _, seed := range []uint64{4, 2, 9, 7, 1, 3, 8} {
		r.add(&Result{Seed: seed, HealNs: int64(seed / 2), SettleNs: 5})
	}
	failed := failedRun()
	r.add(&failed)
	var order []uint64
	for i := range r.Slowest {
		order = append(order, r.Slowest[i].Seed)
	}
	if fmt.Sprint(order) != "[8 9 7 4 2]" {
		t.Errorf("the slowest are %v", order)
	}
}

func failedRun() Result {
	return Result{
		Seed: 9, Profile: "chaos", Violation: &check.Violation{Rule: "order", Text: "text"},
		Faults: []Count{{Name: "crashes", N: 2}},
	}
}
