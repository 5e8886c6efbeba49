package sim

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
)

// The error sweep fails each file operation of a life (life_test.go) in turn, and checks the
// promise of machine_supervisor.go. If all disks had the fault, no vote may be lost either.

var (
	sweepTrace = flag.Bool("sweep.trace", false, "print every frame and event of the error sweep")
	sweepFull  = flag.Bool("sweep.full", false,
		"sweep every write, on each node, and live every life to its end")
)

// whileNs is how long a fault lasts that does not happen only once. It outlasts several restarts,
// retries and leases.
const whileNs = 200 * ms

// fileOperation names a file operation by more than its number, so that it is found on every node.
type fileOperation struct {
	stage string
	verb  verbs
	file  string // without the node's prefix and a segment's number
	n     int    // counts such operations of the node, from 1
}

func (o fileOperation) String() string {
	return fmt.Sprintf("%s,%v,%s,%d", o.stage, o.verb, o.file, o.n)
}

// counter names the operations of one node.
type counter map[fileOperation]int

func (c counter) next(stage string, verb verbs, path string) fileOperation {
	file := filepath.Base(path)
	if _, ending, ok := strings.Cut(file, "."); ok {
		file = ending
	}
	if log, _, ok := strings.Cut(file, "log-"); ok {
		file = log + "log"
	}
	o := fileOperation{stage: stage, verb: verb, file: file}
	c[o]++
	o.n = c[o]
	return o
}

// record is a life without faults.
type record struct {
	*life
	operations [3][]fileOperation // by machine
	counters   [3]counter
}

// Each point lives the stages before its fault again, and most of that work is the stage "writes".
// So the points of the later stages are those of a life that writes less.
var (
	wholeLife = sync.OnceValue(func() *record { return newRecord(checkpointsWritten) })
	briefLife = sync.OnceValue(func() *record { return newRecord(fewCheckpoints) })
)

// faultless returns the life in which the operations of a stage are swept.
func faultless(stage string) *record {
	if *sweepFull || stage == firstStart || stage == writing {
		return wholeLife()
	}
	return briefLife()
}

func newRecord(checkpoints int) *record {
	r := &record{life: newLife(checkpoints, nil), counters: [3]counter{{}, {}, {}}}
	r.onOperation = func(m *machine, verb verbs, path string) {
		o := r.counters[m.index].next(r.stage, verb, path)
		r.operations[m.index] = append(r.operations[m.index], o)
	}
	r.live()
	return r
}

// count returns how many operations of a kind a machine does.
func (r *record) count(machine int, kind fileOperation) int {
	kind.n = 0
	return r.counters[machine][kind]
}

// point is one life of the sweep.
type point struct {
	fileOperation
	diskError
	machine int // or allMachines
}

const allMachines = -1

func (p point) String() string {
	length, where := "while", "all"
	if p.once {
		length = "once"
	}
	if p.ending != "" {
		length = "file"
	}
	if p.machine != allMachines {
		where = faultless(p.stage).machines[p.machine].name
	}
	kind := map[error]string{errFull: "ENOSPC", errIO: "EIO", errBlocks: "blocks"}[p.err]
	return fmt.Sprintf("%v,%s,%s,%s", p.fileOperation, kind, length, where)
}

// errorsOf returns the ways in which an operation can fail for a while. Errors of a read spare the
// writes, so that a node can act on a wrong conclusion. They may also spare all other files.
func errorsOf(o fileOperation) []diskError {
	reads, all := diskError{verbs: readingOps, err: errIO},
		diskError{verbs: readingOps | changingOps, err: errIO}
	verb := o.verb
	switch {
	case verb == opRead && o.file == "end":
		return []diskError{reads, {verbs: opRead, err: errIO, ending: o.file},
			{verbs: opRead, err: errBlocks, ending: o.file}}
	case verb == opRead:
		return []diskError{reads, {verbs: opRead, err: errIO, ending: o.file}}
	case verb == opLoad:
		return []diskError{reads, {verbs: opLoad, err: errBlocks}}
	case verb&readingOps != 0:
		return []diskError{reads}
	case verb&growingOps != 0:
		return []diskError{all, {verbs: growingOps, err: errFull}}
	}
	return []diskError{all, {verbs: changingOps, err: errFull}}
}

// allPoints returns the points of the sweep.
func allPoints(t *testing.T) (points []point) {
	for _, r := range []*record{wholeLife(), briefLife()} {
		if err := r.err(); err != nil {
			t.Fatalf("without a fault: %v", err)
		}
		points = append(points, r.points()...)
	}
	return points
}

// points returns the points of this life. Without -sweep.full there are fewer: the nodes that share
// an operation take turns in failing it alone, and long runs of writes are collapsed.
func (r *record) points() (points []point) {
	seen, turn := map[fileOperation]bool{}, 0
	for _, o := range slices.Concat(r.operations[:]...) {
		isCollapsed := !*sweepFull && r.isRepetition(o)
		if seen[o] || isCollapsed || faultless(o.stage) != r {
			continue
		}
		seen[o] = true
		machines := slices.DeleteFunc([]int{0, 1, 2},
			func(i int) bool { return r.count(i, o) < o.n })
		for _, e := range errorsOf(o) {
			for _, e.once = range []bool{true, false} {
				if e.once && e.ending != "" {
					continue // the same as without the file
				}
				points = append(points, point{o, e, allMachines})
				for k, machine := range machines {
					if *sweepFull || k == turn%len(machines) {
						points = append(points, point{o, e, machine})
					}
				}
				turn++
			}
		}
	}
	return points
}

// isRepetition reports whether an operation is one of a run of writes to a file. The first two of
// a stage, the last of each node and every 13th are none.
func (r *record) isRepetition(o fileOperation) bool {
	return o.verb&(opWrite|opOverwrite) != 0 && o.n > 2 && o.n%13 != 0 &&
		!slices.Contains([]int{r.count(0, o), r.count(1, o), r.count(2, o)}, o.n)
}

// run lives a life with the fault of a point.
func (p point) run(trace io.Writer) error {
	l := newLife(faultless(p.stage).checkpoints, trace)
	l.isShort = !*sweepFull
	defer runtime.KeepAlive(l.memory)
	counters := [3]counter{{}, {}, {}}
	var isHit [3]bool
	hit := func(m *machine) {
		isHit[m.index] = true
		l.trace.event(m, "has the fault %v", p)
		m.disk.random = newRandom(uint64(m.index), p.String())
		m.disk.inject(p.diskError)
		l.faultEnd = l.now + 1
		if !p.once {
			l.faultEnd += whileNs
			l.events.Add(l.faultEnd, m.disk.repair)
		}
	}
	l.onOperation = func(m *machine, verb verbs, path string) {
		if counters[m.index].next(l.stage, verb, path) != p.fileOperation || isHit[m.index] ||
			p.machine != allMachines && p.machine != m.index {
			return
		}
		hit(m)
		for i, o := range l.machines { // each fails in its own such operation, or else from now on
			lacksIt := faultless(p.stage).count(i, p.fileOperation) < p.n
			if p.machine == allMachines && !isHit[i] && lacksIt {
				hit(o)
			}
		}
	}
	l.live()
	if !slices.Contains(isHit[:], true) {
		l.suite.Fail("sweep", "the operation did not happen")
	}
	if latest, _ := l.faults.latestMembers(); latest.Epoch != paxos.FirstEpoch &&
		!slices.Contains(isHit[:], false) {
		l.suite.Fail("votes", "an acceptor had to rejoin, and no disk has lost anything")
	}
	return l.err()
}

// sampleEvery chooses the points of the default tests. It is prime, so that they vary in all ways.
const sampleEvery = 59

// alwaysSampled are points that each need another rule.
var alwaysSampled = []string{
	"writes,overwrite,log,2,EIO,once,all",
	"writes,create,log,1,ENOSPC,while,all",
	"restart,read,checkpoint,3,EIO,file,all",
	"restart,load,log,1,blocks,while,all",
	"restart,read,end,1,blocks,file,all",
}

func TestErrorSweep(t *testing.T) { errorSweep(t) }
func TestLongErrorSweep(t *testing.T) {
	tier.Long(t)
	errorSweep(t)
}

func errorSweep(t *testing.T) {
	points := allPoints(t)
	t.Logf("%d points", len(points))
	for i, p := range points {
		if i%sampleEvery != 0 && !slices.Contains(alwaysSampled, p.String()) && !tier.IsLong(t) {
			continue
		}
		t.Run(p.String(), func(t *testing.T) {
			t.Parallel()
			var trace io.Writer
			if *sweepTrace {
				trace = os.Stdout
			}
			if err := p.run(trace); err != nil {
				t.Errorf("%v\nrepeat: go test ./paxos/sim -run 'TestLongErrorSweep/^%v$' "+
					"-sweep.trace -sweep.full=%v", err, p, *sweepFull)
			}
		})
	}
}

// The life has each stage that the sweep is meant to cover.
func TestLifeHasEachStage(t *testing.T) {
	points := allPoints(t)
	for _, want := range []struct {
		fileOperation
		machines int // that do it
	}{
		{fileOperation{firstStart, opCreate, "log", 4}, 3}, // two at the start, and others later
		{fileOperation{firstStart, opRename, "state-2", 1}, 3},
		{fileOperation{writing, opOverwrite, "log", 30}, 3},
		{fileOperation{writing, opCreate, "log", 1}, 1},
		{fileOperation{writing, opOverwrite, "end", 1}, 3}, // at a change of segment
		{fileOperation{writing, opRename, "checkpoint", checkpointsWritten}, 3},
		{fileOperation{absence, opWrite, scratchPath, 1}, 2}, // sender and receiver
		{fileOperation{absence, opRead, scratchPath, 1}, 2},
		{fileOperation{stopping, opOverwrite, "log", 1}, 3},
		{fileOperation{stopping, opOverwrite, "end", 1}, 3},
		{fileOperation{restart, opRead, "checkpoint", 3}, 3},
		{fileOperation{restart, opLoad, "log", 3}, 3},
		{fileOperation{restart, opCreate, "log", 1}, 1},
	} {
		r, got := faultless(want.stage), 0
		for i := range r.machines {
			if r.count(i, want.fileOperation) >= want.n {
				got++
			}
		}
		if got < want.machines {
			t.Errorf("%d machines do %v, want %d", got, want.fileOperation, want.machines)
		}
	}
	for _, name := range alwaysSampled {
		if !slices.ContainsFunc(points, func(p point) bool { return p.String() == name }) {
			t.Errorf("the sweep has no point %s", name)
		}
	}
	r := faultless(restart)
	if r.features[statesTaken] == 0 || r.features[fromCheckpointAndLog] != 3 {
		t.Errorf("want a snapshot, and three %s: %v", fromCheckpointAndLog, r.features)
	}
}

// Writing less takes no kind of operation out of the sweep.
func TestBriefLifeLacksNoOperation(t *testing.T) {
	missing := map[fileOperation]bool{}
	for _, o := range slices.Concat(wholeLife().operations[:]...) {
		o.n = 0
		missing[o] = true
	}
	for _, p := range allPoints(t) {
		p.n = 0
		delete(missing, p.fileOperation)
	}
	if len(missing) > 0 {
		t.Errorf("the sweep has no point of the kinds %v", slices.Collect(maps.Keys(missing)))
	}
}
