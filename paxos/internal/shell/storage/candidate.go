package storage

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// reportCandidate updates the pre-vote answers among messages that have waited for the disk. A
// candidate cannot lead before its promises arrive, so the time that they wait is not its silence.
// An answer that leaves together with a promise therefore reports that ballot as heard just now.
// PROTOCOL.md, "Leader".
func reportCandidate(released []paxos.Message) {
	var candidate paxos.Ballot
	for i := range released {
		if released[i].Kind == wire.KindPromise {
			candidate = max(candidate, released[i].Ballot)
		}
	}
	if candidate == 0 {
		return
	}
	for i := range released {
		m := &released[i]
		if m.Kind != wire.KindProbed || m.Ballot > candidate {
			continue
		}
		hasLed := m.Ballot == candidate && m.Flags&wire.FlagCandidate == 0
		if hasLed {
			continue
		}
		m.Flags = wire.FlagCandidate
		m.Ballot = candidate
		m.Age = 0
	}
}
