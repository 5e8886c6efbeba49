package group

import (
	"testing"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

func TestLedgerAnswersFromAnEarlierRun(t *testing.T) {
	earlier := Ledger{Durable: true, Recorded: new(Positions)}
	hear := func(v *Ledger, by wire.Incarnation, sequence uint64) {
		m := wire.Message{Kind: wire.KindAccepted, From: 3, FromIncarnation: by, FromSeat: 2}
		wire.SetWALPosition(&m, sequence)
		v.Admit(0, &m, nil)
	}
	hear(&earlier, 11, 40)
	hear(&earlier, 12, 50)
	earlier.Recorded.Changed = false
	hear(&earlier, 12, 50)
	if earlier.Recorded.Changed {
		t.Error("a repeated position has to be written")
	}
	b := make([]byte, MaxPositionBytes)
	v := Ledger{Durable: true, Recorded: new(Positions)}
	v.Recorded.Decode(b[:earlier.Recorded.Encode(b)])

	expect := func(why string, asker wire.Incarnation, flags uint8, want uint64, wantFlag uint8) {
		t.Helper()
		out := outbox.NewOutboxIn(1, 0, nil)
		v.Answer(0, &wire.Message{From: 3, FromIncarnation: asker, Flags: flags}, out)
		w := &out.Now[0]
		if wire.WALPosition(w) != want || w.Flags&wire.FlagRecorded != wantFlag {
			t.Errorf("%s: position %d with flags %b", why, wire.WALPosition(w), w.Flags)
		}
	}
	expect("a new start", 13, wire.FlagRecorded, 50, wire.FlagRecorded)
	expect("a start that has gone on running", 12, wire.FlagRecorded, 40, wire.FlagRecorded)
	expect("an older release", 13, 0, 0, 0)
	hear(&v, 13, 50)
	expect("a position of this run", 14, wire.FlagRecorded, 50, 0)
}
