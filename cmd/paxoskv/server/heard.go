package server

import (
	"fmt"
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
func (s *Server) runCounting(r store.Request) (store.Result, error) {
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
	if err != nil || result.Len() == 0 {
		return result, err
	}
	heard := sums(s.awaitAnswers(q))
	total := store.Result{Database: result.Database, Unfinished: result.Unfinished,
		Level: result.Level, Replies: make([]byte, 0, len(result.Replies)+8*len(heard))}
	if r.Atomic {
		total.Add(result.Take(1))
	}
	for _, args := range commands[:result.Len()] {
		reply := result.Take(1)
		if len(heard) > 0 && isPublish(args) && reply[0] != '-' {
			reply, heard = fmt.Appendf(nil, ":%d\r\n", heard[0]), heard[1:]
		}
		total.Add(reply)
	}
	return total, nil
}

// countOwn adds this replica's subscribers to the answers, if its question is about them.
func (s *Server) countOwn(number uint64, heard []int) {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	if q := s.others.open[number]; q != nil {
		for _, n := range heard {
			q.answers[s.Node] = append(q.answers[s.Node], strconv.Itoa(n))
		}
	}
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
