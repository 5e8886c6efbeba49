package intake

import (
	"testing"

	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// A value that counted as queued for ever could never be retried.
func TestEachValueOfABatchIsProposed(t *testing.T) {
	d, batch, size := NewDedup(), make([]byte, 16000), 0
	key := func(sequence uint64) ring.Key { return ring.SubmitKey(4, 9, sequence, 1) }
	for _, sequence := range []uint64{1, 3} {
		size = wire.PutValue(batch, size, &wire.Value{Client: 9, Sequence: sequence, Oldest: 1,
			Generation: 1, Node: 4, Data: make([]byte, 3000)})
		size = wire.PutNext(batch, size, []byte("small"))
		d.Queued(key(sequence))
	}
	d.Proposed(batch[:size], 7)
	for _, sequence := range []uint64{1, 3} {
		if i, ok := d.InstanceOf(key(sequence)); !ok || i != 7 {
			t.Errorf("value %d is in instance %d, %v", sequence, i, ok)
		}
	}
}
