package store

// A note is what one server tells all servers through the log, from level 1 on. It changes nothing
// in the store. It is the last command of a request, under a name that is in no table, so neither
// clients nor scripts can send one. To a store below level 1 it is an unknown command.
const noteCommand = "paxoskv:note"

// Note returns a note, to be the last of a request's commands. It has no reply: see Store.Noted.
func Note(words ...[]byte) [][]byte { return append([][]byte{[]byte(noteCommand)}, words...) }

// takeNote removes the note from the present request and returns its words, or nil if it has none.
func (s *Store) takeNote() [][]byte {
	all := s.request.Commands
	if s.level < 1 || len(all) == 0 || string(all[len(all)-1][0]) != noteCommand {
		return nil
	}
	s.request.Commands = all[:len(all)-1]
	return all[len(all)-1][1:]
}

// FromClient reports whether a client has sent the request that runs, and not a server for itself:
// only requests of clients have a Wall. It is for Publish.
func (s *Store) FromClient() bool { return s.request.Wall != 0 }
