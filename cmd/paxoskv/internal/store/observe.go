package store

import (
	"encoding/binary"
	"slices"
)

// Observer is notified of key reads and changes, for client-side caching. It cannot affect the
// store, and must not retain keys. client is Request.Client, or 0 for an expiry.
type Observer interface {
	// Begin precedes the commands of a request that has a Client.
	Begin(client uint64)
	// Read names a key that a read-only command of such a request looks up, also in a script.
	Read(client uint64, key []byte)
	// Changed names a key of any database that has a new version. The change may yet be undone.
	Changed(client uint64, key string)
	// Replaced says that any key may change: by a flush, a swap or a snapshot.
	Replaced()
}

// clientWord is a keyword in a server-to-server control message (see Note). The keyword and then
// Request.Client are the message's last two arguments. Older servers ignore both.
const clientWord = "client"

// withClient returns the request's commands with its Client in the control message.
func (r *Request) withClient() [][][]byte {
	all, note := r.Commands, Note()
	if n := len(all) - 1; n >= 0 && string(all[n][0]) == noteCommand {
		all, note = all[:n], slices.Clip(all[n])
	}
	note = append(note, []byte(clientWord), binary.BigEndian.AppendUint64(nil, r.Client))
	return append(slices.Clip(all), note)
}

// clientOf returns the Request.Client in a control message's arguments, or 0.
func clientOf(words [][]byte) uint64 {
	if n := len(words); n >= 2 && string(words[n-2]) == clientWord && len(words[n-1]) == 8 {
		return binary.BigEndian.Uint64(words[n-1])
	}
	return 0
}

func (s *dataset) notifyReplaced() {
	if s.Observer != nil {
		s.Observer.Replaced()
	}
}
