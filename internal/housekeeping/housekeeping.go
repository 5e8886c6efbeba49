// Package housekeeping tells the replicas' own entries of a log from those of clients, for disaster
// recovery. It copies the encodings of package replica and of the store, and tests compare them.
package housekeeping

import "bytes"

// Is reports whether a value is one that replicas submit for themselves, also while no
// client is connected. These encodings are in the logs of every release, so they do not change.
func Is(value []byte) bool {
	const (
		read   = "\x02" // a read of package replica: it changes nothing
		marker = 4      // starts a consistency check; a node id follows
		// Prefix of a paxoskv request without a wall-clock time, which no client has sent.
		ownRequest = "\x01\x08\x00\x00\x00\x00"
	)
	isMarker := len(value) == 2 && value[0] == marker
	if isMarker || string(value) == read {
		return true
	}
	commands, isOwn := bytes.CutPrefix(value, []byte(ownRequest))
	// The store's Sentinel master elections, control messages and address broadcasts all contain
	// "paxoskv". Another application's command would not.
	return isOwn && (len(commands) == 0 || bytes.Contains(commands, []byte("paxoskv")))
}
