package delivery

import (
	"sync/atomic"

	"wirepaxos/paxos/internal/core/runs"
)

// The header has two copies of the table of runs. The writer fills the one that is not in use, and
// then counts the revision, so a writer that is killed leaves a whole table. LAYOUT.md,
// "Histories".

// runsAt returns the offset of the table of a revision: the number of its runs, and then those.
func runsAt(revision uint64) int { return atRuns + int(revision%2)*runsBytes }

// publishRuns makes a table that of the log. It must precede the values of a new run.
func (o *output) publishRuns(t *runs.Table) {
	o.runs = *t
	revision := o.view.revision.Load() + 1
	at := runsAt(revision)
	o.memory.word64(at).Store(uint64(len(t.Runs())))
	for i, r := range t.Runs() {
		o.memory.word64(at + 8 + 16*i).Store(r.History)
		o.memory.word64(at + 16 + 16*i).Store(r.First)
	}
	o.view.revision.Swap(revision)
	o.view.revision.Load() // see drop
	o.arrived.ring()
}

// setCatchingUp says whether the cluster may have runs that the table lacks.
func (o *output) setCatchingUp(is bool) {
	var word uint32
	if is {
		word = 1
	}
	if o.view.catchingUp.Load() != word {
		o.view.catchingUp.Swap(word)
		o.arrived.ring()
	}
}

// revised is the table of runs at a revision.
type revised struct {
	runs.Table
	revision uint64
}

// runCache has the table that a view has read last. It is safe for concurrent use.
type runCache struct{ last atomic.Pointer[revised] }

// of returns the present table of a log. It allocates only if that has changed.
func (c *runCache) of(l *view) *revised {
	for {
		t := c.last.Load()
		if t != nil && l.isCurrent(t) {
			return t
		}
		t = l.readRuns()
		if l.isCurrent(t) {
			c.last.Store(t)
		}
	}
}

func (l *view) isCurrent(t *revised) bool {
	return t.revision == l.revision.Load() && t.Base == l.history.Load()
}

// readRuns returns a table that is whole if it is still current.
func (l *view) readRuns() *revised {
	t := &revised{revision: l.revision.Load()}
	t.Base = l.history.Load()
	at := runsAt(t.revision)
	for i := range int(min(l.header.word64(at).Load(), runs.Max)) {
		t.Begin(runs.Run{History: l.header.word64(at + 8 + 16*i).Load(),
			First: l.header.word64(at + 16 + 16*i).Load()})
	}
	return t
}
