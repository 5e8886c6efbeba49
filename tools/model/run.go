package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// run is one search of a model. Macros are separated by spaces, as in "BALLOTS=3 SORTED".
type run struct {
	model    string // its file, less the extension
	sizes    string // macros that set its size
	broken   string // macro that breaks a rule; "": none
	also     string // macros that reduce the states
	breaks   bool   // a violation is expected
	bitstate bool   // stores three bits a state; the search may miss some
}

func holds(model, sizes, also string) run {
	return run{model: model, sizes: sizes, also: also}
}

func breaks(model, sizes, macro string) run {
	return run{model: model, sizes: sizes, broken: macro, breaks: true}
}

// runs are the searches of `make model`. Each rule is broken in the smallest model that shows it.
var runs = []run{
	holds("paxos", "BALLOTS=3 INSTANCES=1", ""),
	holds("paxos", "BALLOTS=4 INSTANCES=1", "SORTED AT_ONCE"),
	holds("paxos", "BALLOTS=2 INSTANCES=2", "SORTED"),
	breaks("paxos", "BALLOTS=2", "ACCEPT_BELOW_PROMISE"),
	breaks("paxos", "BALLOTS=3", "ACCEPT_WITHOUT_PROMISE"),
	breaks("paxos", "BALLOTS=2", "PROMISE_BELOW"),
	breaks("paxos", "BALLOTS=2", "FORGET_AND_VOTE"),
	breaks("paxos", "BALLOTS=2", "QUORUM_HALF"),
	breaks("paxos", "BALLOTS=2", "LEAD_BY_ONE"),
	breaks("paxos", "BALLOTS=2", "OWN_VALUE"),
	breaks("paxos", "BALLOTS=3", "LOWEST_VALUE"),
	breaks("paxos", "BALLOTS=2", "IGNORE_LOW"),
	breaks("paxos", "BALLOTS=2", "REUSE_ROUND"),
	breaks("paxos", "BALLOTS=3", "COUNT_PROMISED"),
	breaks("paxos", "BALLOTS=2", "ANY_VALUE"),
	// Not a rule: shows that the search reaches the states in which everything is done.
	breaks("paxos", "BALLOTS=3", "NEVER_DONE"),
	{model: "paxos", sizes: "BALLOTS=2 INSTANCES=2", broken: "NEVER_DONE", also: "SORTED",
		breaks: true},

	holds("membership", "BALLOTS=2 DISTANCE=2", ""),
	holds("membership", "BALLOTS=3 DISTANCE=1", "ONE_LEARNER"),
	holds("membership", "BALLOTS=2 DISTANCE=1 EPOCHS=3 INSTANCES=2", ""),
	// Agreement does not need a membership change to wait for a quorum's low watermark (M7 in
	// paxos/PROTOCOL.md). Without slow learners, allowing one pending change at a time (M1) has the
	// same effect.
	holds("membership", "BALLOTS=2 DISTANCE=1 EPOCHS=3 INSTANCES=3", "ONE_LEARNER"),
	breaks("membership", "DISTANCE=2", "HOLDS_AT_ONCE"),
	{model: "membership", sizes: "DISTANCE=3 EPOCHS=3", broken: "CHANGE_TOO_SOON",
		also: "ONE_LEARNER", breaks: true},
	breaks("membership", "DISTANCE=1", "WINDOW=2"),
	breaks("membership", "DISTANCE=1", "LOW_ALONE"),
	breaks("membership", "DISTANCE=2", "LOW_BY_MEMBERSHIP"),
	breaks("membership", "DISTANCE=1", "COUNT_TRIMMED"),
	breaks("membership", "DISTANCE=1 EPOCHS=3", "IGNORE_SINCE"),
	breaks("membership", "DISTANCE=1", "FIRST_AS_LOW"),
	breaks("membership", "DISTANCE=1", "IGNORE_SEAT"),
	breaks("membership", "DISTANCE=1", "COUNT_NEWCOMER"),
	breaks("membership", "DISTANCE=1", "KEEP_LEADING"),
	breaks("membership", "DISTANCE=1 EPOCHS=3", "CHANGE_UNAWAITED"),
	breaks("membership", "DISTANCE=1", "NEVER_DONE"),

	holds("membership", "BALLOTS=2 DISTANCE=2", "EMPTY_TAIL"),
	holds("membership", "BALLOTS=2 DISTANCE=2 EPOCHS=3 INSTANCES=4", "EMPTY_TAIL ONE_LEARNER"),
	{model: "membership", sizes: "DISTANCE=2", broken: "RETIRED_PROPOSES", also: "EMPTY_TAIL",
		breaks: true},
	// If the old quorum fails when a change is delivered, only M8 lets the new one choose a value.
	holds("membership", "DISTANCE=2", "OLD_GONE NEVER_DONE"),
	{model: "membership", sizes: "DISTANCE=2", broken: "NEVER_DONE", also: "OLD_GONE EMPTY_TAIL",
		breaks: true},

	holds("founding", "NODES=2 WIPES=3", ""),
	holds("founding", "NODES=3 WIPES=1 CRASHES=0", ""),
	breaks("founding", "NODES=2 WIPES=2", "PIN_IN_MEMORY"),
	breaks("founding", "NODES=2 WIPES=2", "OLD_ANSWERS"),
	breaks("founding", "NODES=2 WIPES=2", "WITHOUT_ONE"),
	breaks("founding", "NODES=2 WIPES=2", "PROPOSE_ONCE"),
	breaks("founding", "NODES=2 WIPES=2", "PIN_UNCONFIRMED"),
	breaks("founding", "NODES=2 WIPES=2", "BEGIN_ALONE"),
	breaks("founding", "NODES=2 WIPES=2", "NEVER_DONE"),

	holds("descent", "WRITES=3 STARTS=3", ""),
	breaks("descent", "WRITES=3 STARTS=3", "ADMIT_ALL"),
	breaks("descent", "WRITES=3 STARTS=3", "COUNTER"),
	breaks("descent", "WRITES=3 STARTS=3", "NO_SKIP"),
	breaks("descent", "WRITES=3 STARTS=3", "COPY_DECIDES"),
	breaks("descent", "WRITES=3 STARTS=3", "ANY_REJOINS"),
	breaks("descent", "WRITES=3 STARTS=3", "NEVER_DONE"),
}

// largeRuns take minutes.
var largeRuns = []run{
	{model: "paxos", sizes: "BALLOTS=3 INSTANCES=2", also: "SORTED AT_ONCE", bitstate: true},
	holds("membership", "BALLOTS=3 DISTANCE=2", ""),
	holds("membership", "BALLOTS=3 DISTANCE=2", "EMPTY_TAIL"),
	holds("membership", "BALLOTS=2 DISTANCE=2 EPOCHS=3 INSTANCES=5", ""),
	holds("descent", "WRITES=4 STARTS=3", ""),
}

func (r run) String() string {
	return strings.Join(append([]string{r.model}, r.macros()...), " ")
}

func (r run) macros() []string {
	return strings.Fields(r.sizes + " " + r.broken + " " + r.also)
}

// found is the result of a search.
type found struct {
	states, depth, violations, memoryMB int
	complete                            bool
	output                              string
	elapsed                             time.Duration // of the search alone
}

// maxDepth is the verifier's stack, in steps. A search that reaches it is incomplete and fails.
const maxDepth = "-m100000"

// bitstateSize is 2^31 bits, over a hundred for each state of largeRuns; spin calls that good
// coverage.
const bitstateSize = "-w31"

// smallTable is a hash table of 2^20 slots. Clearing the default 2^24 takes longer than most
// searches that end at a violation.
const smallTable = "-w20"

// do generates and compiles the verifier for r, and runs it. The models are in the folder models.
func (t tools) do(ctx context.Context, models string, r run) (f found, err error) {
	folder, err := os.MkdirTemp("", "wirepaxos-model-")
	if err != nil {
		return f, err
	}
	defer os.RemoveAll(folder)
	do := func(program string, args ...string) string {
		if err != nil {
			return ""
		}
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir = folder
		var output []byte
		output, err = cmd.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, output)
		}
		return string(output)
	}
	generate := []string{"-P" + t.compiler + " -E -x c"}
	for _, macro := range r.macros() {
		generate = append(generate, "-D"+macro)
	}
	do(t.spin, append(generate, "-a", filepath.Join(models, r.model+".pml"))...)
	options, search := []string{"-O1", "-DSAFETY", "-DNOCLAIM"}, []string{maxDepth}
	if r.breaks {
		options[0] = "-O0" // compiling takes longer than the search
		search = append(search, smallTable)
	}
	if r.bitstate {
		options, search = append(options, "-DBITSTATE"), append(search, bitstateSize)
	}
	do(t.compiler, append(options, "-o", "pan", "pan.c")...)
	begun := time.Now()
	f.output = do(folder+"/pan", search...)
	f.elapsed = time.Since(begun)
	if err == nil {
		err = f.read()
	}
	return f, err
}

var (
	depthAndErrors = regexp.MustCompile(`depth reached (\d+), errors: (\d+)`)
	statesStored   = regexp.MustCompile(`(\d+) states, stored`)
	memoryUsed     = regexp.MustCompile(`([0-9.]+)\s+total actual memory usage`)
)

func (f *found) read() error {
	depth, states := depthAndErrors.FindStringSubmatch(f.output),
		statesStored.FindStringSubmatch(f.output)
	if depth == nil || states == nil {
		return fmt.Errorf("the verifier printed no result: %s", f.output)
	}
	f.depth, _ = strconv.Atoi(depth[1])
	f.violations, _ = strconv.Atoi(depth[2])
	f.states, _ = strconv.Atoi(states[1])
	f.complete = !strings.Contains(f.output, "Search not completed") &&
		!strings.Contains(f.output, "max search depth too small")
	if memory := memoryUsed.FindStringSubmatch(f.output); memory != nil {
		mb, _ := strconv.ParseFloat(memory[1], 64)
		f.memoryMB = int(mb)
	}
	return nil
}

// judge returns an error if r did not end as expected.
func (f found) judge(r run) error {
	violated := f.violations > 0 && strings.Contains(f.output, "assertion violated")
	switch {
	case r.breaks && !violated:
		return errors.New("no violation, although a rule is broken: the model does not notice it")
	case r.breaks:
		return nil
	case f.violations > 0:
		return fmt.Errorf("violation:\n%s", f.output)
	case !f.complete:
		return fmt.Errorf("the search is incomplete:\n%s", f.output)
	}
	return nil
}
