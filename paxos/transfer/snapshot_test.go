package transfer

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// A tail is the same in memory, in its file and across both, also behind a part from the log. It
// needs no file while it is short.
func TestTailInMemoryAndFile(t *testing.T) {
	for _, fromLog := range []bool{false, true} {
		random, files := rand.New(rand.NewPCG(1, 2)), 0
		scratch := func() (Scratch, error) { files++; return OpenScratch(t.TempDir()) }
		o, want := &snapshot{}, []byte(nil)
		o.files[0].over, o.files[1].over = &o.over, &o.over
		if fromLog {
			o.log, want = &logPart{}, bytes.Repeat([]byte("log"), 100_000)
			_ = o.files[0].open(scratch)
			_, _ = o.files[0].Write(want)
			files = 0
		}
		o.files[0].whole.Store(true)
		for o.length < (keptChunks+2*spillChunks)*chunkBytes {
			if files > 0 && o.length < keptChunks*chunkBytes {
				t.Fatalf("a tail of %d bytes has a file", o.length)
			}
			more := bytes.Repeat([]byte{byte(random.Int()), 1, 2}, random.IntN(200_000))
			o.put(more)
			want = append(want, more...)
			from := []int{random.IntN(len(want)), len(want) - random.IntN(len(more)+1),
				max(0, len(want)-keptChunks*chunkBytes-burstBytes)}[random.IntN(3)]
			o.requests = append(o.requests,
				request{flag: wire.FlagTail, from: uint64(from), n: burstBytes})
			if o.prepareSpill() {
				_ = o.spill(scratch) // an answer shows a failure
			}
			o.prepare()
			end := min(from+burstBytes, len(want))
			if err := o.exchange(); err != nil || len(o.answers) != 1 ||
				!bytes.Equal(o.answers[0].data, want[from:end]) ||
				o.answers[0].last != (end == len(want)) {
				t.Fatalf("wrong answer for %d of %d bytes: %v", from, len(want), err)
			}
			o.answers = nil
		}
		if files != 1 || len(o.recent) > keptChunks+spillChunks+10 {
			t.Errorf("%d files, %d chunks in memory", files, len(o.recent))
		}
		_ = o.close()
	}
}

// A receiver that cannot deliver stops asking for more, and keeps the snapshot alive.
func TestBackloggedReceiver(t *testing.T) {
	r := newReceiver(t, link.State{Window: 1 << 20})
	r.step(0, partAt(0))
	r.receiver.tail(0)
	r.receiver.stage = restoring
	for offset := 0; offset <= maxBacklog; offset += part {
		m := partAt(offset)
		m.Flags = wire.FlagTail
		r.step(0, m)
	}
	asks := 0
	for range 100 {
		for _, m := range r.step(10 * ms) {
			if asks++; m.Total != 0 || m.Token != token {
				t.Fatalf("it sends %v", m)
			}
		}
	}
	if asks == 0 {
		t.Error("it is silent for half a lease")
	}
}

// A sender that delivers in every step still sends more than it delivers.
func TestSenderOutrunsItsDeliveries(t *testing.T) {
	r := newGiver(link.State{Window: 1 << 20})
	r.out.Log = []paxos.Record{{Data: make([]byte, 5*part)}}
	r.Step(r.at, r.l, nil, r.out, Disk{Saved: true})
	if len(r.out.Now) < 2*5 {
		t.Errorf("it delivers 5 parts, and sends %d", len(r.out.Now))
	}
}
