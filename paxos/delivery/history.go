package delivery

import (
	"errors"

	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos/cluster"
)

// A disaster recovery gives positions out again, and so do a restore of all nodes and each new run
// of a cluster in memory. So a position has a meaning only in its history. LAYOUT.md, "Histories".

// ErrOtherHistory says that a position was given out by another cluster, by another run of a
// cluster in memory, or before a restore that has lost it.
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

// History returns the id of the history of the log's latest value, which proves all earlier
// positions too. It changes whenever all nodes have been down, so get it anew for each position
// that you store, or take Value.History. It is 0 until a cluster in memory has delivered a value,
// and for a learner of release 0.10.0 or earlier.
func (l *Log) History() uint64 {
	_, next := l.Bounds()
	return l.HistoryBefore(next)
}

// HistoryBefore returns the history that proves the positions below an end.
func (l *Log) HistoryBefore(end uint64) uint64 { return l.cache.of(&l.view).Before(end) }

// Expect says that the position of the next Read is of a history. Read returns ErrOtherHistory
// unless the log continues that. With 0 it takes any. Call it before the log is shared.
func (l *Log) Expect(history uint64) {
	l.proof.end.Store(0)
	l.proof.history.Store(history)
}

// name publishes the log's history. It must precede the first value.
func (o *output) name(history uint64) {
	o.memory.word64(atHistory).Swap(history)
	o.arrived.ring()
}

func (o *output) history() uint64 { return o.memory.word64(atHistory).Load() }
