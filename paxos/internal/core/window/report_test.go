package window

import (
	"testing"

	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// Whichever rounds three acceptors report, and so in any order, the value of the highest is kept
// ("Paxos Made Simple", section 2.2, P2c). A value's length is its round.
func TestHighestReportedBallotWins(t *testing.T) {
	const instance = 8
	for n := range uint32(27) {
		rounds := []uint32{1 + n%3, 1 + n/3%3, 1 + n/9}
		w := New(instance, 4, 1500, 8, ring.New(4096))
		w.Restart(wire.MakeBallot(9, 1))
		var highest uint32
		for k, round := range rounds {
			w.Report(k, wire.PromiseEntry{Instance: instance, Length: round,
				Ballot: wire.MakeBallot(uint64(round), 2)})
			highest = max(highest, round)
		}
		s := w.Slot(instance)
		if s.length != highest {
			t.Errorf("of the rounds %v it keeps the value of %d", rounds, s.length)
		}
		for k, round := range rounds {
			if holds := s.holders>>k&1 != 0; holds != (round == highest) {
				t.Errorf("of the rounds %v the holders are %03b", rounds, s.holders)
			}
		}
	}
}
