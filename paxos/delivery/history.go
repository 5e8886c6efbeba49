package delivery

import (
	"errors"

	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos/cluster"
)

// A disaster recovery gives positions out again, and so does each new run of a cluster in memory.
// So a position has a meaning only in its history. LAYOUT.md, "Histories".

// ErrOtherHistory says that a position was given out by another cluster, or by another run of a
// cluster in memory.
var ErrOtherHistory = errors.New("the position is of another cluster or run: start over")

// MinHistory is below the id of any history. Ids have 53 bits, so they are exact as JSON numbers.
// Their lowest two bits are 10, so that no id is next to another.
const MinHistory = 1 << 52

// HistoryOf returns the id of a cluster's history. run is paxos.Learner.Run. The result is 0 for a
// cluster in memory whose run is not known.
func HistoryOf(f *cluster.File, run uint64) uint64 {
	if run == 0 && !isDurable(f) {
		return 0
	}
	id := splitmix.Mix(splitmix.Mix(f.Cluster) + uint64(f.Group))
	return MinHistory | splitmix.Mix(id+run)%MinHistory&^3 | 2
}

func isDurable(f *cluster.File) bool { return f.Storage == cluster.StorageWAL }

// Differ reports whether two histories are known, and not the same.
func Differ(a, b uint64) bool { return a != b && a != 0 && b != 0 }

// History returns the id of the history that the log's positions count in. It is the same on all
// learners, and changes with a disaster recovery and with each run of a cluster in memory. Store it
// with a position. It is 0 until a cluster in memory has delivered a value, and for a learner of
// release 0.10.0 or earlier.
func (l *Log) History() uint64 { return l.history.Load() }

// Expect makes Read return ErrOtherHistory if the log has another history. With 0 it takes any.
// Call it before the log is shared.
func (l *Log) Expect(history uint64) { l.expected = history }

func (l *Log) isUnexpected() bool { return l.expected != 0 && Differ(l.expected, l.History()) }

// name publishes the log's history. It must precede the first value.
func (o *output) name(history uint64) {
	o.memory.word64(atHistory).Swap(history)
	o.arrived.ring()
}

func (o *output) history() uint64 { return o.memory.word64(atHistory).Load() }
