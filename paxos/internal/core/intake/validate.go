package intake

import "wirepaxos/paxos/internal/core/wire"

// CountValues returns the number of values in a batch. ok reports whether all are well-formed, are
// of a kind that clients may send, name the sender's node, and have at most maximum bytes.
func CountValues(batch []byte, from wire.NodeID, maximum int) (n int, ok bool) {
	var v wire.Value
	for ; len(batch) > 0; n++ {
		batch, ok = wire.NextValue(batch, &v)
		if !ok || len(v.Data) > maximum || v.Kind > wire.ValueClose ||
			v.Node != from {
			return n, false
		}
	}
	return n, true
}

// InOwnSessions reports whether the sender opened the sessions of all values in a valid batch.
func InOwnSessions(batch []byte, from wire.NodeID) bool {
	var v wire.Value
	for len(batch) > 0 {
		batch, _ = wire.NextValue(batch, &v)
		if v.Client.Node() != from {
			return false
		}
	}
	return true
}
