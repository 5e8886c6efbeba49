package storedtest

import (
	"fmt"

	"wirepaxos/paxos/control"
)

// ShortDistance is the setting that lets a change of the members take effect after few instances.
const ShortDistance = "window=64"

// Members returns the membership that a replica knows, without the addresses.
func Members(s *control.Status) string {
	m := s.Proposers[0].Members
	text := fmt.Sprintf("epoch %d from instance %d\n", m.Epoch, m.From)
	for _, a := range m.Acceptors {
		text += fmt.Sprintf("member %d since epoch %d\n", a.ID, a.Seat)
	}
	return text
}
