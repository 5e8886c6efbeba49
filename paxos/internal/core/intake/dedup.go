package intake

import (
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// Dedup remembers the values that a leader has queued or proposed recently. A client retries when a
// reply is late. A duplicate of a large value takes many frames and delays everything after it, so
// the leader drops it while the original is in progress. A later duplicate means that the reply was
// lost: the leader proposes it, and learners reply again.
//
// The table is bounded. A displaced value may be proposed twice; learners deliver it once.
type Dedup struct {
	names   []largeValue // by client and sequence
	waiting []smallValue // small values that were queued behind a backlog, indexed likewise
}

type largeValue struct {
	key      ring.Key
	instance wire.Instance // NoInstance: queued
}

const (
	dedupSize = 4096
)

func NewDedup() Dedup {
	return Dedup{names: make([]largeValue, dedupSize), waiting: make([]smallValue, dedupSize)}
}

// place returns the entry for a key. Consecutive values of a client do not collide.
func (r *Dedup) place(key ring.Key) *largeValue {
	return &r.names[indexOf(key)]
}

func (r *Dedup) find(key ring.Key) *largeValue {
	e := r.place(key)
	if e.key == key {
		return e
	}
	return nil
}

// InstanceOf returns the instance of a value in the table, or NoInstance while it is queued.
func (r *Dedup) InstanceOf(key ring.Key) (i wire.Instance, ok bool) {
	e := r.place(key)
	return e.instance, e.key == key && key != (ring.Key{})
}

// Forget removes a value that is in the table.
func (r *Dedup) Forget(key ring.Key) { *r.place(key) = largeValue{} }

// Queued adds a value.
func (r *Dedup) Queued(key ring.Key) {
	*r.place(key) = largeValue{key: key, instance: wire.NoInstance}
}

// Proposed notes the instance of the queued values in a valid batch. Those have full headers.
func (r *Dedup) Proposed(batch []byte, i wire.Instance) {
	for ; len(batch) > 0; batch = batch[wire.ValueSize(batch):] {
		if wire.HasShortHeader(batch) {
			continue
		}
		var v wire.Value
		wire.NextValue(batch, &v)
		if e := r.find(ring.SubmitKey(v.Node, v.Client, v.Sequence, v.Generation)); e != nil {
			e.instance = i
		}
	}
}

// ForgetProposed removes the values that an earlier ballot proposed. A value that no promise
// reports is lost, and only the client's retry brings it back.
func (r *Dedup) ForgetProposed() {
	for at := range r.names {
		if r.names[at].instance != wire.NoInstance {
			r.names[at] = largeValue{}
		}
	}
}

func (r *Dedup) Clear() {
	clear(r.names)
}

// smallValue is a queued value. While a slow link or learner blocks the queue, clients retry all
// that they have sent, which would double the backlog. Without a backlog small values are not
// tracked.
type smallValue struct {
	key ring.Key
	at  uint64 // queue offset of its batch
}

// NoteWaiting notes the values of the batch that was queued last.
func (r *Dedup) NoteWaiting(q *Queue, batch []byte) {
	at := q.added - uint64(len(batch))
	var v wire.Value
	for len(batch) > 0 {
		batch, _ = wire.NextValue(batch, &v)
		key := ring.SubmitKey(v.Node, v.Client, v.Sequence, v.Generation)
		if v.Kind == wire.ValueData {
			r.waiting[indexOf(key)] = smallValue{key, at}
		}
	}
}

// QueuedSince reports whether every value of a valid batch was queued at or after a queue offset.
func (r *Dedup) QueuedSince(oldest uint64, batch []byte) bool {
	var v wire.Value
	for len(batch) > 0 {
		batch, _ = wire.NextValue(batch, &v)
		key := ring.SubmitKey(v.Node, v.Client, v.Sequence, v.Generation)
		e := &r.waiting[indexOf(key)]
		if v.Kind != wire.ValueData || e.key != key || int64(e.at-oldest) < 0 {
			return false
		}
	}
	return true
}

func indexOf(key ring.Key) uint64 { return (key[0]*0x9fb21c651e98df25>>32 + key[1]) % dedupSize }
