package store

import "wirepaxos/cmd/paxoskv/internal/feature"

// A note is a control message that a server broadcasts through the log, from feature level 1 on. It
// does not change the store. It is the last command of a request, and its name is not in the
// command table, so clients and scripts cannot send one. Below level 1 it is an unknown command.
const noteCommand = "paxoskv:note"

// Note returns a control message to append to a request. It has no reply: see Store.Noted.
func Note(words ...[]byte) [][]byte { return append([][]byte{[]byte(noteCommand)}, words...) }

// takeNote removes the current request's control message and returns its arguments, or nil.
func (s *dataset) takeNote() [][]byte {
	all := s.request.Commands
	if s.level < feature.Notes || len(all) == 0 || string(all[len(all)-1][0]) != noteCommand {
		return nil
	}
	s.request.Commands = all[:len(all)-1]
	return all[len(all)-1][1:]
}

// FromClient reports whether the current request came from a client rather than a server. Only
// client requests have a Wall time. It is meant for the Publish callback.
//
//go:noinline
func (store *Store) FromClient() bool {
	s := datasetOf(store)
	return s.request.Wall != 0
}
