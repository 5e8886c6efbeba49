package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// onAccept refuses these Accepts. If it ever let one through, the acceptor would stop rather than
// vote.
func TestAcceptorChecksItsVote(t *testing.T) {
	promised := wire.MakeBallot(2, 4)
	for name, m := range map[string]Message{
		"below the promise": {Ballot: wire.MakeBallot(1, 4), Instance: 4},
		"below the window":  {Ballot: promised, Instance: 3},
		"beyond the window": {Ballot: promised, Instance: 4 + 16},
	} {
		t.Run(name, func(t *testing.T) {
			a := NewAcceptor(AcceptorConfig{ID: 1, Members: single, Window: 16, ValueBytes: 8192,
				MTU: 1500, Seat: FirstEpoch})
			a.promised = promised
			a.trim(4)
			defer func() {
				if recover() == nil || a.Counters.Accepts != 0 {
					t.Error("the acceptor went on")
				}
			}()
			a.accept(&m, NewOutbox())
		})
	}
}
