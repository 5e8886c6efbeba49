package intake

import (
	"fmt"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// shortBatch has runs of values of several clients; all but the first of each run have short
// headers.
func shortBatch(runs ...int) (batch []byte, want []string) {
	for client, n := range runs {
		var last wire.Value
		for i := range n {
			v := wire.Value{Client: wire.ClientID(client + 1), Sequence: uint64(10 + i), Oldest: 7,
				Generation: 3, Node: 5, Data: fmt.Appendf(nil, "%d", i*i)}
			at := len(batch)
			batch = append(batch, make([]byte, wire.ValueOverhead+len(v.Data))...)
			if v.Follows(&last) {
				batch = batch[:wire.PutNext(batch, at, v.Data)]
			} else {
				wire.PutValue(batch, at, &v)
			}
			last = v
			want = append(want, valueText(&v))
		}
	}
	return batch, want
}

func valueText(v *wire.Value) string {
	return fmt.Sprintf("%d:%d-%d/%d@%d %s", v.Client, v.Sequence, v.Oldest, v.Generation,
		v.Node, v.Data)
}

// peek gives one value at least and keeps to its limits. put moves what waits only when that is
// less than half of the queue.
func TestQueueLimits(t *testing.T) {
	q := NewQueue(make([]byte, 200))
	batch := make([]byte, 2*(wire.ValueOverhead+3))
	v := wire.Value{Client: 9, Sequence: 1, Oldest: 1, Generation: 1, Node: 50, Data: []byte("abc")}
	first := batch[:wire.PutValue(batch, 0, &v)]
	v.Sequence, v.Data = 2, []byte("def")
	wire.PutValue(batch, len(first), &v)
	for i := range 4 {
		if q.Put(batch) != (i < 3) {
			t.Fatal("three batches of 54 bytes fit 200 bytes, four do not")
		}
	}
	if got := string(q.Peek(60, true)); got != string(batch) {
		t.Error(got)
	}
	if got := string(q.Peek(10, true)); got != string(first) {
		t.Error("one value at least: ", got)
	}
	if got := string(q.Peek(200, false)); got != string(first) {
		t.Error("one value at most: ", got)
	}
	q.Remove(54)
	if q.Put(batch) {
		t.Error("more than half waits, and was moved for a batch")
	}
	q.Remove(54)
	if !q.Put(batch) || q.tail != 0 {
		t.Error("less than half waits, and there was no room")
	}
	q.Remove(54)
	q.Remove(54)
	if !q.Empty() || q.head != 0 {
		t.Error("not empty")
	}
}

// Every batch that the queue gives can be read by itself, wherever it cuts a run of values with
// short headers, and nothing that was put in is lost.
func TestQueueGivesWholeBatches(t *testing.T) {
	batch, want := shortBatch(1, 5, 1, 9, 2)
	if full := len(want) * wire.ValueOverhead; len(batch) > full {
		t.Errorf("%d bytes for %d values: more than their full headers alone take",
			len(batch), len(want))
	}
	for limit := 1; limit <= len(batch)+1; limit++ {
		for _, several := range []bool{true, false} {
			q := NewQueue(make([]byte, 4*len(batch)))
			for range 2 {
				if !q.Put(batch) {
					t.Fatal("no room")
				}
			}
			var got []string
			for !q.Empty() {
				batch := q.Peek(limit, several)
				var v wire.Value
				for rest := batch; len(rest) > 0; {
					var ok bool
					if rest, ok = wire.NextValue(rest, &v); !ok {
						t.Fatalf("batches of %d bytes: one cannot be read after %v", limit, got)
					}
					got = append(got, valueText(&v))
				}
				q.Remove(len(batch))
			}
			if fmt.Sprint(got) != fmt.Sprint(append(want, want...)) {
				t.Fatalf("batches of %d bytes:\n%v, want twice\n%v", limit, got, want)
			}
		}
	}
}

// A short header is valid only after a value whose successor it can be.
func TestShortHeaderNeedsAValueBefore(t *testing.T) {
	short := make([]byte, wire.ShortHeaderSize+1)
	wire.PutNext(short, 0, []byte("x"))
	for name, v := range map[string]wire.Value{
		"nothing": {},
		"an open": {Client: 1, Node: 5, Kind: wire.ValueOpen},
		"the last sequence": {Client: 1, Node: 5, Generation: 1, Sequence: wire.MaxSequence,
			Oldest: wire.MaxSequence},
		"the end of its span": {Client: 1, Node: 5, Generation: 1,
			Sequence: wire.SessionSpan, Oldest: 1},
	} {
		if _, ok := wire.NextValue(short, &v); ok {
			t.Errorf("after %s a short header was read", name)
		}
	}
	v := wire.Value{Client: 1, Node: 5, Generation: 1, Sequence: 8, Oldest: 3}
	if rest, ok := wire.NextValue(short, &v); !ok || len(rest) != 0 || v.Sequence != 9 ||
		v.Oldest != 3 || string(v.Data) != "x" {
		t.Errorf("after a value: %v, %+v", ok, v)
	}
}
