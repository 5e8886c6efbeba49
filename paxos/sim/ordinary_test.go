package sim

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/sim/internal/check"
)

func ordinaryProfile(t testing.TB) *Profile {
	p, err := FindProfile("ordinary")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func has(counts []Count, name string) bool {
	return slices.ContainsFunc(counts, func(c Count) bool { return c.Name == name })
}

// Short forms of histories that the generator has found, and that few seeds draw. The seed gives
// the cluster: 368 has three members and no key, 820097 three and a key, and 658 five and a key.
// A seed with many digits is the one that first produced its history.
var shrunkHistories = []struct {
	name  string
	seed  uint64
	steps []step
}{
	{"a listener without a vote", 368, []step{
		{verb: handOver, member: 3},
		{verb: burstLoad, at: 2},
		{afterMs: 1000, verb: stopProcess, at: 0},
		{verb: moveName, at: 3, member: 3},
		{verb: startBackup, at: 0, member: 1},
		{afterMs: 1000, verb: startBackup, at: 3, member: 3},
		{afterMs: 5000, verb: killProcess, at: 2},
		{verb: keepQuiet}}},
	{"a disk that moves just after its probe", 368, []step{
		{verb: stopLoad},
		{afterMs: 1000, verb: startBackup, at: 4, member: 2},
		{afterMs: 1000, verb: killProcess, at: 4},
		{verb: moveDisk, at: 1, to: 3},
		{verb: moveName, at: 3, member: 2},
		{verb: startProcess, at: 3},
		{verb: keepQuiet}}},
	{"a replaced machine that lingers", 368, []step{
		{verb: handOver, member: 3},
		{afterMs: 1000, verb: cutBothWays, at: 1, to: 2},
		{verb: moveName, at: 3, member: 2},
		{verb: startEmpty, at: 3, member: 2},
		{afterMs: 2000, verb: repairLinks, at: 1},
		{afterMs: 5000, verb: killProcess, at: 2},
		{verb: startProcess, at: 2},
		{verb: keepQuiet}}},
	{"two replaced machines that hear each other", 658, []step{
		{verb: isolate, at: 3},
		{verb: isolate, at: 4},
		{verb: moveName, at: 5, member: 4},
		{verb: startEmpty, at: 5, member: 4},
		{verb: moveName, at: 6, member: 5},
		{verb: startEmpty, at: 6, member: 5},
		{afterMs: 8000, verb: repairLinks, at: 3},
		{verb: repairLinks, at: 4},
		{afterMs: 5000, verb: killProcess, at: 5},
		{verb: keepQuiet}}},
	{"all volumes come late, and one by a copy", 368, []step{
		{verb: killProcess, at: 0},
		{verb: killProcess, at: 1},
		{verb: killProcess, at: 2},
		{verb: unmountVolume, at: 0},
		{verb: unmountVolume, at: 1},
		{verb: unmountVolume, at: 2},
		{verb: startProcess, at: 0},
		{verb: startProcess, at: 1},
		{verb: startProcess, at: 2},
		{afterMs: 5000, verb: copyVolume, at: 0},
		{verb: mountVolume, at: 1},
		{verb: keepQuiet}}},
	{"the advice of a process whose disk has moved", 368, []step{
		{verb: moveDisk, at: 1, to: 3},
		{verb: startProcess, at: 3},
		{afterMs: 10000, verb: keepQuiet}}},
	{"a leader that dies as it admits a node", 368, []step{
		{verb: handOver, member: 1},
		{afterMs: 1000, verb: killProcess, at: 2},
		{verb: killAtChange, at: 0},
		{verb: startEmpty, at: 2, member: 3},
		{afterMs: 5000, verb: keepQuiet}}},
	{"two nodes that listen to copies of each other, with a key", 820097, misledNodes},
	{"two nodes that listen to copies of each other", 368, misledNodes},
	{"two copies of one node", 368, []step{
		{verb: startBackup, at: 3, member: 2},
		{verb: startBackup, at: 4, member: 2},
		{afterMs: 20000, verb: keepQuiet}}},
	{"a backup that a bare majority meets first", 368, []step{
		{verb: stopProcess, at: 0},
		{afterMs: 8000, verb: killProcess, at: 1},
		{verb: moveName, at: 5, member: 3},
		{verb: startBackup, at: 5, member: 3},
		{verb: startProcess, at: 1},
		{verb: moveName, at: 2, member: 3},
		{verb: keepQuiet}}},
	{"learners that hear the leader, and too few votes", 658, []step{
		{verb: handOver, member: 4},
		{afterMs: 2000, verb: cutOneWay, at: 3, to: 0},
		{verb: cutOneWay, at: 2, to: 3},
		{verb: cutOneWay, at: 1, to: 4},
		{afterMs: 5000, verb: keepQuiet}}},
	{"such a backup after futile elections", 368, []step{
		{verb: stopProcess, at: 0},
		{afterMs: 8000, verb: killProcess, at: 1},
		{verb: moveName, at: 5, member: 3},
		{verb: startBackup, at: 5, member: 3},
		{verb: startProcess, at: 1},
		{verb: stopProcess, at: 2},
		{afterMs: 14000, verb: moveName, at: 2, member: 3},
		{verb: startProcess, at: 2},
		{verb: keepQuiet}}},
	{"a full disk that keeps the only sender's snapshot in use", 179915122403974, []step{
		{verb: isolate, at: 2},
		{afterMs: 1750, verb: stopProcess, at: 0},
		{verb: unmountVolume, at: 0},
		{afterMs: 280, verb: startProcess, at: 0},
		{afterMs: 530, verb: fillDisk, at: 0},
		{verb: repairLinks, at: 2},
		{afterMs: 20, verb: startBackup, at: 3, member: 3},
		{verb: keepQuiet}}},
	{"new members that challenge a bare majority for ever", 179915122409421, []step{
		{verb: killProcess, at: 2},
		{afterMs: 790, verb: moveName, at: 3, member: 1},
		{verb: startEmpty, at: 3, member: 1},
		{verb: moveName, at: 4, member: 2},
		{verb: startEmpty, at: 4, member: 2},
		{afterMs: 970, verb: addMember, at: 5},
		{afterMs: 1000, verb: addMember, at: 6},
		{verb: keepQuiet}}},
	{"a replaced process that stays with two whose disks have moved", 179915122409148, []step{
		{verb: addMember, at: 4},
		{afterMs: 1000, verb: removeMember, member: 1},
		{verb: moveName, at: 9, member: 5},
		{verb: startEmpty, at: 9, member: 5},
		{afterMs: 1000, verb: moveDisk, at: 2, to: 6},
		{verb: moveDisk, at: 1, to: 7},
		{verb: moveName, at: 6, member: 3},
		{verb: startProcess, at: 6},
		{verb: moveName, at: 7, member: 2},
		{verb: startProcess, at: 7},
		{verb: keepQuiet},
		{verb: keepQuiet}}},
	{"a backup that votes in doubt just as its original starts", 179915122409778, []step{
		{afterMs: 2450, verb: stopProcess, at: 0},
		{verb: stopProcess, at: 1},
		{afterMs: 3040, verb: killProcess, at: 2},
		{afterMs: 470, verb: startBackup, at: 3, member: 1},
		{verb: moveName, at: 3, member: 1},
		{afterMs: 320, verb: moveDisk, at: 0, to: firstContainer},
		{verb: moveDisk, at: 1, to: firstContainer + 1},
		{afterMs: 3450, verb: startProcess, at: 2},
		{afterMs: 1000, verb: startProcess, at: firstContainer},
		{verb: startProcess, at: firstContainer + 1},
		{verb: keepQuiet}}},
	{"two fenced copies that take turns beside a distant original", 3, []step{
		{verb: lengthenLinks, at: 2},
		{afterMs: 260, verb: startBackup, at: firstContainer + 2, member: 3},
		{afterMs: 5280, verb: startBackup, at: 3, member: 3},
		{verb: keepQuiet},
		{verb: keepQuiet}}},
	{"a backup with all votes yields to its original, which starts later", 179918373100747, []step{
		{verb: stopProcess, at: 0},
		{afterMs: 2000, verb: stopLoad},
		{afterMs: 500, verb: startBackup, at: 3, member: 1},
		{afterMs: 500, verb: pauseProcess, at: 2},
		{verb: zeroLog, at: 1},
		{verb: startProcess, at: 0},
		{verb: startProcess, at: 1},
		{verb: keepQuiet}}},
	{"the peers take seconds to find an original beside its copy", 179918530401663, []step{
		{verb: startBackup, at: 4, member: 2},
		{verb: stopProcess, at: 1},
		{afterMs: 1000, verb: moveDisk, at: 1, to: firstContainer + 1},
		{afterMs: 9490, verb: startProcess, at: firstContainer + 1},
		{afterMs: 1000, verb: keepQuiet},
		{verb: keepQuiet}}},
	{"a follower has met empty processes of a majority", 179940204701028, []step{
		{verb: pauseProcess, at: 0},
		{verb: pauseProcess, at: 2},
		{verb: moveName, at: 3, member: 1},
		{verb: startEmpty, at: 3, member: 1},
		{verb: moveName, at: 4, member: 3},
		{verb: startEmpty, at: 4, member: 3},
		{afterMs: 1000, verb: stopProcess, at: 4},
		{verb: startBackup, at: 9, member: 1},
		{verb: keepQuiet},
		{verb: keepQuiet},
		{verb: resumeProcess, at: 2},
		{verb: moveName, at: 0, member: 1},
		{verb: moveName, at: 2, member: 3},
		{verb: keepQuiet}}},
	{"old processes hear each other again before they follow the names", 179940426200945, []step{
		{verb: isolate, at: 1},
		{verb: isolate, at: 0},
		{verb: isolate, at: 2},
		{verb: moveDisk, at: 0, to: 3},
		{verb: moveName, at: 3, member: 1},
		{verb: startProcess, at: 3},
		{verb: moveDisk, at: 1, to: 4},
		{verb: moveName, at: 4, member: 2},
		{verb: startProcess, at: 4},
		{verb: moveDisk, at: 2, to: 5},
		{verb: moveName, at: 5, member: 3},
		{verb: startProcess, at: 5},
		{afterMs: 1000, verb: repairLinks, at: 2},
		{verb: repairLinks, at: 0},
		{verb: repairLinks, at: 1},
		{afterMs: 5371, verb: keepQuiet}}},
	{"a copy whose frames always come just after those of an empty process", 8100480, []step{
		{verb: moveName, at: 3, member: 3},
		{verb: startEmpty, at: 4, member: 2},
		{afterMs: 1000, verb: startBackup, at: firstTestHost + 1, member: 2},
		{afterMs: 25700, verb: startBackup, at: firstTestHost + 2, member: 3},
		{verb: keepQuiet}}},
	{"a copy whose witnesses have restarted since the backup", 820097, []step{
		{verb: stopProcess, at: 0},
		{verb: startProcess, at: 0},
		{afterMs: 3000, verb: stopProcess, at: 1},
		{verb: startProcess, at: 1},
		{afterMs: 3000, verb: startBackup, at: 3, member: 3},
		{afterMs: 8000, verb: killProcess, at: 2},
		{verb: moveName, at: 3, member: 3},
		{afterMs: 5000, verb: keepQuiet}}},
	{"zeros just after a crash and a start", 179942169600064, zerosAfterACrash(0)},
	{"zeros a second after a crash and a start", 179942169600064, zerosAfterACrash(1000)},
}

// zerosAfterACrash kills node 3 before it has recorded its last votes. It starts again without a
// majority, runs for some time, and is to lose the end of its log. Later a majority needs it.
func zerosAfterACrash(runsMs int64) []step {
	return []step{
		{verb: killProcess, at: 3},
		{verb: killProcess, at: 2},
		{verb: killProcess, at: 1},
		{afterMs: 640, verb: stopProcess, at: 0},
		{verb: stopProcess, at: 4},
		{afterMs: 360, verb: startProcess, at: 3},
		{verb: startProcess, at: 2},
		{afterMs: runsMs, verb: zeroLog, at: 2},
		{verb: startProcess, at: 1},
		{verb: startProcess, at: 2},
		{afterMs: 1000, verb: startProcess, at: 4},
		{verb: stopProcess, at: 3},
		{afterMs: 3000, verb: zeroLog, at: 4},
		{verb: startProcess, at: 3},
		{verb: keepQuiet}}
}

var misledNodes = []step{
	{verb: startBackup, at: 5, member: 1},
	{afterMs: 5000, verb: startBackup, at: 6, member: 2},
	{afterMs: 5000, verb: killProcess, at: 0},
	{verb: killProcess, at: 1},
	{verb: moveName, at: 5, member: 1},
	{verb: moveName, at: 6, member: 2},
	{afterMs: 1000, verb: startProcess, at: 0},
	{verb: startProcess, at: 1},
	{afterMs: 3000, verb: moveName, at: 0, member: 1},
	{verb: moveName, at: 1, member: 2},
	{afterMs: 3000, verb: killProcess, at: 2},
	{verb: keepQuiet}}

func TestShrunkHistories(t *testing.T) {
	for _, c := range shrunkHistories {
		r := Run(Config{Seed: c.seed, Profile: ordinaryProfile(t), steps: &c.steps,
			plainLedger: true})
		if r.Violation != nil {
			t.Errorf("%s: %v", c.name, r.Violation)
		} else if !has(r.Features, insidePromise) {
			t.Errorf("%s was not judged: %v", c.name, r.Features)
		} else if has(r.Features, secondsStopped) {
			t.Errorf("%s: the cluster has needed an operator", c.name)
		}
	}
}

// The recorded steps of a seed give the same run, so a shrunk history begins as the failure did.
func TestRecordedStepsRepeatTheRun(t *testing.T) {
	p := ordinaryProfile(t)
	first := outcome(p, 2)
	again := Run(Config{Seed: 2, Profile: p, steps: &first.steps})
	if len(first.steps) == 0 || !slices.Equal(first.steps, again.steps) {
		t.Errorf("the steps were %v, and then %v", first.steps, again.steps)
	}
	if has(first.Features, insidePromise) && first.Trace != again.Trace {
		t.Error("the same steps give another run")
	}
}

func TestShrinkKeepsTheStepsThatMatter(t *testing.T) {
	// The fault needs a backup, and a kill at least a second later. A pause breaks another rule.
	run := func(steps []step) (r Result) {
		sinceBackup := int64(-1 << 40)
		for i, st := range steps {
			sinceBackup += st.afterMs
			switch {
			case st.verb == takeBackup:
				sinceBackup = 0
			case st.verb == killProcess && sinceBackup >= 1000:
				return Result{Violation: &check.Violation{Rule: "copy"}, steps: steps[:i+1]}
			case st.verb == pauseProcess && sinceBackup < 0:
				return Result{Violation: &check.Violation{Rule: "serves"}, steps: steps[:i+1]}
			}
		}
		return r
	}
	steps := slices.Repeat([]step{{afterMs: 700, verb: stopLoad}}, 20)
	steps[5] = step{afterMs: 30, verb: takeBackup, at: firstContainer + 1}
	steps[9].verb = pauseProcess
	steps[19] = step{verb: killProcess, at: firstTestHost}
	r := shrink(run(steps), run)
	var text strings.Builder
	printFailure(&text, &r)
	const want = "\n  1. At once, take a backup of the directory on the container on host 2.\n" +
		"  2. After 1 s, kill the process on test host 1 (SIGKILL).\n  replay:"
	if !strings.Contains(text.String(), want) {
		t.Errorf("want %q in %q", want, text.String())
	}
}

// Most histories are judged to their end, and the seeds draw every kind of step.
func TestLongOrdinaryStepsHappen(t *testing.T) {
	tier.Long(t)
	p := ordinaryProfile(t)
	lacks := []verb{startProcess, stopProcess, killProcess, pauseProcess, resumeProcess, takeBackup,
		startBackup, startEmpty, moveName, moveDisk, fillDisk, hangDisk, limitFiles, repairDisk,
		cutOneWay, cutBothWays, isolate, lengthenLinks, repairLinks, closeFirewall, openFirewall,
		addMember, replaceMember, handOver, stopLoad, resumeLoad, burstLoad, keepQuiet,
		killAtChange}
	report := newReport(p.Name, 1)
	for seed := range 5 * seedCounts[p.Name] {
		r := outcome(p, 1+seed)
		report.add(&r)
		lacks = slices.DeleteFunc(lacks, func(v verb) bool { return has(r.Faults, v.kind()) })
	}
	if len(lacks) > 0 {
		t.Errorf("no seed has the steps %q", lacks)
	}
	report.finish(0, 0)
	var text strings.Builder
	report.Print(&text)
	inside := report.features[insidePromise]
	if 2*inside <= report.Seeds || !strings.Contains(text.String(), "histories stayed inside") {
		t.Errorf("%d histories stay inside the promise: %s", inside, text.String())
	}
}

func BenchmarkOrdinary(b *testing.B) {
	p := ordinaryProfile(b)
	for i := range b.N {
		Run(Config{Seed: uint64(i + 1), Profile: p})
	}
}
