package transfer

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// A log whose hole was filled has its instances out of order, so a tail may end before an instance
// that the log has. Only an empty tail shows that the instance is missing.
func TestLogIsReadAgainAfterAShortTail(t *testing.T) {
	const receiver, end = 2, 13
	for position, want := range map[paxos.Instance]bool{end - 2: true, end: false} {
		o := &snapshot{position: position, log: &logPart{reached: end}}
		o.files[0].whole.Store(true)
		o.log.final.Store(true)
		g := sender{snapshot: o,
			history: func(paxos.Instance) (*wal.History, bool) { return &wal.History{}, true }}
		g.noteEnd(receiver)
		ask := paxos.Message{From: receiver, Instance: end, Flags: wire.FlagLog}
		if got := g.prefersLog(&ask, false); got != want {
			t.Errorf("after a tail from %d to %d it reads its log: %v, want %v", position, end, got,
				want)
		}
	}
}
