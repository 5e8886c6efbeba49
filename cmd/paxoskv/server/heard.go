package server

import (
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/store"
)

// isPublish reports whether the reply to a command counts subscribers.
func isPublish(args [][]byte) bool {
	var name [len("spublish")]byte
	if len(args[0]) > len(name) {
		return false
	}
	lowered := string(lower(name[:0], args[0]))
	return lowered == "publish" || lowered == "spublish"
}

// heardQuestion asks how many subscribers have heard each message of the request that it is in.
const heardQuestion = "heard"

// runCounting is run for a request that writes. The replies to its PUBLISH commands count the
// subscribers of all replicas. One question serves all of them.
func (s *Server) runCounting(r store.Request) ([]byte, error) {
	commands := r.Commands
	publishes := slices.ContainsFunc(commands, isPublish)
	if publishes && !s.others.inForce.Load() {
		s.tell(store.Note([]byte(noteAnswer))) // finds out whether the level has risen
	}
	if !publishes || !s.others.inForce.Load() {
		return s.run(&r, writes)
	}
	q, note := s.newQuestion([]byte(heardQuestion))
	defer s.others.forget(q)
	r.Commands = append(slices.Clip(commands), note)
	result, err := s.run(&r, writes)
	if err != nil || r.Atomic && (result[1] != '*' || result[2] == '-') {
		return result, err
	}
	heard := sums(s.awaitAnswers(q))
	at := 1 // behind the database
	if r.Atomic {
		at += slices.Index(result[at:], '\n') + 1
	}
	out := store.Replies{Buffer: slices.Clone(result[:at])}
	for i := 0; len(heard) > 0 && i < len(commands); i++ {
		reply := result[at:][:replySize(result[at:])]
		at += len(reply)
		if reply[0] == ':' && isPublish(commands[i]) {
			out.Int(int64(number(reply[1:len(reply)-2])) + heard[0])
			heard = heard[1:]
		} else {
			out.Buffer = append(out.Buffer, reply...)
		}
	}
	return append(out.Buffer, result[at:]...), nil
}

// sums adds answers that are lists of numbers, place by place.
func sums(answers [][]string) (all []int64) {
	for _, items := range answers {
		for i, item := range items {
			if i == len(all) {
				all = append(all, 0)
			}
			n, _ := strconv.ParseInt(item, 10, 64)
			all[i] += n
		}
	}
	return all
}
