package check

import (
	"cmp"
	"slices"

	"github.com/anishathalye/porcupine"
)

// OpKind is what an operation does to a register. Each kind returns the register's previous state.
type OpKind uint8

// The kinds of operation. OpRead takes no place in the log, so it does not count in Register.Ops.
const (
	OpGet OpKind = iota
	OpPut
	OpCompareAndSwap
	OpRead
)

var opNames = [...]string{"get", "put", "cas", "read"}

func (k OpKind) String() string { return opNames[k] }

// Register is the state of a register. Ops counts the operations on it, OpGet included: without it
// the search for a linearization may take exponential time.
type Register struct {
	Content uint32
	Ops     uint32
}

// Op is an operation on one of several registers.
type Op struct {
	Kind     OpKind
	Key      uint8
	Argument uint32 // put, compare-and-swap: the new content
	Expected uint32 // compare-and-swap: writes only if the register holds this
}

// Apply applies the operation to r and returns the previous state.
func (o *Op) Apply(r *Register) (before Register) {
	before = *r
	if o.Kind == OpRead {
		return before
	}
	if o.Kind == OpPut || o.Kind == OpCompareAndSwap && r.Content == o.Expected {
		r.Content = o.Argument
	}
	r.Ops++
	return before
}

// Done is an operation that took effect, as its client saw it. Times are on one clock.
type Done struct {
	Op
	Call, End  int64
	Before     Register // the result
	Unanswered bool     // the client never got the result; End is not set
}

// Linearizable checks that all operations can be put in one order in which each takes effect
// between its call and its end. (Herlihy, Wing, "Linearizability: A Correctness Condition for
// Concurrent Objects", 1990.) The history leaves out operations that were never delivered.
func (s *Suite) Linearizable(history []Done) {
	byKey := map[uint8][]Done{}
	var keys []uint8
	last := int64(0)
	for _, d := range history {
		last = max(last, d.End, d.Call)
	}
	for _, d := range history {
		if byKey[d.Key] == nil {
			keys = append(keys, d.Key)
		}
		if d.Unanswered {
			d.End = last + 1
		}
		byKey[d.Key] = append(byKey[d.Key], d)
	}
	for _, key := range keys {
		if !porcupine.CheckOperations(register, numbered(byKey[key])) {
			s.Fail("linearizable",
				"register %d: no order of its %d operations explains their results",
				key, len(byKey[key]))
		}
	}
}

// version is a state of a register, and how many OpRead have seen it.
type version struct {
	Register
	reads int
}

// numbered numbers the reads of each state by their calls. If any order explains the results, one
// with these numbers does, because such reads change nothing. So the search has nothing to choose.
func numbered(list []Done) (history []porcupine.Operation) {
	slices.SortStableFunc(list, func(a, b Done) int { return cmp.Compare(a.Call, b.Call) })
	reads := map[Register]int{}
	for _, d := range list {
		if d.Kind == OpRead {
			reads[d.Before]++
		}
	}
	seen := map[Register]int{}
	for _, d := range list {
		before := version{d.Before, reads[d.Before]}
		if d.Kind == OpRead {
			before.reads = seen[d.Before]
			seen[d.Before]++
		}
		history = append(history, porcupine.Operation{Input: d.Op, Call: d.Call, Output: before,
			Return: d.End})
	}
	return history
}

// register is porcupine's model of one register.
var register = porcupine.Model{
	Init: func() any { return version{} },
	Step: func(state, input, output any) (bool, any) {
		before, op := state.(version), input.(Op)
		after := before
		op.Apply(&after.Register)
		if op.Kind == OpRead {
			after.reads++
		} else {
			after.reads = 0
		}
		return before == output.(version), after
	},
}
