package sim

import (
	"encoding/binary"
	"errors"
	"io"

	"wirepaxos/paxos"
	"wirepaxos/paxos/sim/internal/check"
)

// registry is the application: registers that every learner keeps and the delivered values change.
// It also keeps the history of what clients asked for and got. All learners must compute the same
// results.
type registry struct {
	w        *world
	ops      []operation
	order    []int32 // index of the operation, by position; noOperation: none, or not known yet
	byID     map[valueID]int
	reads    []check.Done // that ran
	learners map[paxos.NodeID]*registers
	latest   [256]uint32 // content that was last asked for, by register
}

func newRegistry(w *world) registry {
	return registry{w: w, byID: map[valueID]int{}, learners: map[paxos.NodeID]*registers{}}
}

// operation is what a client asked for.
type operation struct {
	check.Op
	call, end int64          // end: if it is answered
	before    check.Register // the result, if it is applied
	applied   bool
	answered  bool
	refused   bool // its caller was told that it will not be applied

	leaseEnd leaseEnd // in a timed profile; zero: it has not ended

	parts int    // number of values that carry it; 0: one
	came  int    // how many of them were delivered
	last  uint64 // position of the last one
}

type valueID struct {
	client     paxos.ClientID
	generation uint32
	sequence   uint64
}

// registers is the state of one learner.
type registers struct {
	registry *registry
	next     uint64 // position
	states   [256]check.Register
}

// startLearner resets the registers of a learner, which starts without state.
func (g *registry) startLearner(id paxos.NodeID) { g.learners[id] = &registers{registry: g} }

// Checkpoint implements node.State.
func (s *registers) Checkpoint() (write func(io.Writer) error) {
	next, states := s.next, s.states
	return func(w io.Writer) error {
		return errors.Join(binary.Write(w, binary.LittleEndian, next),
			binary.Write(w, binary.LittleEndian, states[:]))
	}
}

// Restore implements node.State. The registers must equal the result of applying the delivered
// values.
func (s *registers) Restore(r io.Reader) error {
	err := errors.Join(binary.Read(r, binary.LittleEndian, &s.next),
		binary.Read(r, binary.LittleEndian, s.states[:]))
	want := registers{registry: s.registry}
	s.registry.restore(&want, s.next)
	if err == nil && *s != want {
		s.registry.w.suite.Fail("state", "a checkpoint at position %d has other registers than the "+
			"values before it make", s.next)
	}
	return err
}

// call begins a random operation on one of keys registers, numbered from first.
func (g *registry) call(r *random, first uint8, keys int64) (op int) {
	op = len(g.ops)
	o := operation{call: g.w.now}
	o.Kind, o.Key = check.OpKind(r.below(3)), first+uint8(r.below(keys))
	if o.Kind != check.OpGet {
		o.Expected, o.Argument = g.latest[o.Key], uint32(op)+1 // likely to match
		g.latest[o.Key] = o.Argument
	}
	g.ops = append(g.ops, o)
	return op
}

// fill writes the value of an operation. Its bytes do not encode the operation, so that it may have
// any size; they differ everywhere, so that fragments in a wrong place are noticed.
func (g *registry) fill(op int, data []byte) {
	r := random{state: uint64(op) << 20}
	for ; len(data) >= 8; data = data[8:] {
		binary.LittleEndian.PutUint64(data, r.next())
	}
	for i := range data {
		data[i] = byte(r.next())
	}
}

// bind records the id under which the value of an operation is sent.
func (g *registry) bind(op int, id valueID) { g.byID[id] = op }

// cancel removes the last call, whose value was not submitted.
func (g *registry) cancel() { g.ops = g.ops[:len(g.ops)-1] }

// answer ends an operation that its client got an answer to.
func (g *registry) answer(op int) { g.ops[op].end, g.ops[op].answered = g.w.now, true }

// refuse notes that the caller of an operation was told that it never takes effect.
func (g *registry) refuse(op int) {
	if o := &g.ops[op]; !o.applied {
		o.refused = true
		return
	}
	g.w.suite.Fail("replica", "operation %d was applied, and its caller is told the contrary", op)
}

// deliver applies a value on one learner and returns its operation. known is false if nobody
// submitted the value or a checker has already reported a violation.
func (g *registry) deliver(id paxos.NodeID, d *paxos.Delivery) (op int, known bool) {
	op, known = g.byID[valueID{d.Client, d.Generation, d.Sequence}]
	if !known || g.w.suite.Violation() != nil {
		return op, false
	}
	state := g.at(id, d.Position)
	isFirst := d.Position >= uint64(len(g.order))
	if isFirst {
		g.w.delivered()
	}
	for uint64(len(g.order)) <= d.Position {
		g.order = append(g.order, noOperation)
	}
	if op != noOperation && !g.ops[op].endsAt(d.Position, isFirst) {
		op = noOperation
	}
	g.order[d.Position] = int32(op)
	state.next++
	if op == noOperation {
		return op, true
	}
	o := &g.ops[op]
	before := o.Apply(&state.states[o.Key])
	if o.refused {
		g.w.suite.Fail("replica", "operation %d is applied, and its caller was told the contrary",
			op)
	}
	if o.applied && o.before != before {
		g.w.suite.Fail("state", "operation %d, at position %d, returned %v on learner %d, and %v on another", op, d.Position,
			before, id, o.before)
	}
	o.before, o.applied = before, true
	return op, true
}

// endsAt reports whether the value at position completes the operation, which may span several
// values. isFirst says that no learner has delivered this value before.
func (o *operation) endsAt(position uint64, isFirst bool) bool {
	if o.parts == 0 {
		return true
	}
	if isFirst {
		o.came, o.last = o.came+1, position
	}
	return o.came == o.parts && o.last == position
}

// at returns a learner's registers and checks that they are at position. If the learner is allowed
// to skip values, at rebuilds its registers instead.
func (g *registry) at(id paxos.NodeID, position uint64) *registers {
	state := g.learners[id]
	if position != state.next {
		if !g.w.plan.gaps && !g.w.plan.plain.Has(id) {
			g.w.suite.Fail("state", "the application of learner %d, at position %d, has the state of %d",
				id, position, state.next)
		}
		g.restore(state, position)
	}
	return state
}

// read reads a register of a learner that has delivered so many values.
func (g *registry) read(id paxos.NodeID, values uint64, call int64) {
	if g.w.suite.Violation() != nil {
		return
	}
	o := check.Op{Kind: check.OpRead, Key: uint8(len(g.reads) % int(g.w.plan.keys))}
	g.reads = append(g.reads, check.Done{Op: o, Call: call, End: g.w.now,
		Before: g.at(id, values).states[o.Key]})
}

// restore rebuilds the registers from the values before a position.
func (g *registry) restore(state *registers, position uint64) {
	*state = registers{registry: g, next: position}
	for _, op := range g.order[:min(position, uint64(len(g.order)))] {
		if op != noOperation {
			o := &g.ops[op].Op
			o.Apply(&state.states[o.Key])
		}
	}
}

// checkedKeys is how many registers are checked at the end, in addition to the replicas' registers.
// Only measurement runs use more.
const checkedKeys = 8

// checkHistory checks that what clients and readers saw is linearizable.
func (g *registry) checkHistory() {
	history := g.reads
	for i := range g.ops {
		if o := &g.ops[i]; o.applied && (o.Key < checkedKeys || o.Key >= firstReplicaKey) {
			history = append(history, check.Done{Op: o.Op, Call: o.call, End: o.end,
				Before: o.before, Unanswered: !o.answered})
		}
	}
	g.w.suite.Linearizable(history)
}
