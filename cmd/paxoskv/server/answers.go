package server

import (
	"bytes"
	"slices"

	"wirepaxos/cmd/paxoskv/store"
)

// part does a command for the clients of one replica, and returns the items of that replica's
// answer. asker is nil on the others: the asker's replica has checked the arguments.
type part func(s *Server, asker *conn, args [][]byte) ([]string, error)

// parts has the commands that cover all replicas. Their question is the command itself.
var parts = map[string]part{
	"pubsub|channels": channelsHere(ordinary), "pubsub|shardchannels": channelsHere(sharded),
	"pubsub|numsub": subscribersHere(ordinary), "pubsub|shardnumsub": subscribersHere(sharded),
	"pubsub|numpat": channelsHere(pattern),
	"client|list":   listHere, "client|kill": killHere, "client|unblock": unblockHere,
	"client|pause": pauseHere, "client|unpause": unpauseHere,
}

// everywhere returns the row of a command in parts. write makes one reply of the answers.
func everywhere(name string, arity int,
	write func(out *store.Replies, args [][]byte, answers [][]string)) command {
	return row(name, arity, 0, func(c *conn, args [][]byte) error {
		here, err := parts[name](c.Server, c, args)
		if err == nil {
			write(&c.out, args, append(c.ask(args...), here))
		}
		return err
	})
}

// request is a question of another replica.
type request struct {
	asker  uint16
	number uint64
	args   [][]byte // of a command in parts; nil: heard is the answer
	heard  []int
}

// mostAsked is how many questions may wait for their answers. More get none.
const mostAsked = 1 << 14

// takeQuestion runs between two requests.
func (s *Server) takeQuestion(asker uint16, number uint64, words [][]byte, heard []int) {
	if len(words) == 0 {
		return
	}
	r := request{asker: asker, number: number}
	switch string(words[0]) {
	case rollCall:
		s.others.mu.Lock()
		s.others.living[asker] = s.nextNumber()
		s.others.rolled[asker], s.others.quiet[asker] = number, false
		s.others.mu.Unlock()
	case heardQuestion:
		for len(heard) > 0 && heard[len(heard)-1] == 0 {
			heard = heard[:len(heard)-1]
		}
		r.heard = slices.Clone(heard)
	default:
		for _, word := range words {
			r.args = append(r.args, bytes.Clone(word))
		}
	}
	// A replica that starts or returns applies old questions. They are not about today's clients.
	if s.quorum.lost() == nil {
		select {
		case s.others.asked <- r:
		default:
		}
	}
}

// answerOthers answers questions until the server ends. Those that wait share a note.
func (s *Server) answerOthers() {
	s.running.Go(s.announce)
	for {
		note, size := store.Note([]byte(noteAnswer), decimal(s.Node)), 0
		for size == 0 || size < largestBurst && len(s.others.asked) > 0 {
			select {
			case r := <-s.others.asked:
				for _, word := range s.answer(r) {
					note, size = append(note, word), size+len(word)+1
				}
			case <-s.ended.Done():
				return
			}
		}
		s.tell(append(note, s.sayQuiet()...))
	}
}

// sayQuiet returns the words by which this replica says that it has no subscriber, if that is so.
func (s *Server) sayQuiet() [][]byte {
	o := &s.others
	if !o.calling.TryLock() { // it says the opposite just now
		return nil
	}
	defer o.calling.Unlock()
	if !s.hub.isEmpty() {
		return nil
	}
	o.called = nil
	o.mu.Lock()
	defer o.mu.Unlock()
	return [][]byte{decimal(0), decimal(s.nextNumber()), decimal(0)}
}

// answer returns the words of the answer to a question.
func (s *Server) answer(r request) [][]byte {
	words := [][]byte{decimal(r.asker), decimal(r.number), nil}
	for _, n := range r.heard {
		words = append(words, decimal(n))
	}
	if r.args != nil {
		// A later version may ask what this one does not know. The answer is empty then.
		if own, err := lookup(r.args); own != nil && err == nil && parts[own.Name] != nil {
			items, _ := parts[own.Name](s, nil, r.args)
			for _, item := range items {
				words = append(words, []byte(item))
			}
		}
	}
	words[2] = decimal(len(words) - 3)
	return words
}
