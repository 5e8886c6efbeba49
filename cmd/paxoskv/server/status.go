package server

import (
	"fmt"
	"time"

	"wirepaxos/cmd/paxoskv/store"
	"wirepaxos/paxos/control"
)

// glance is how long a question about the store waits while that works on a request.
const glance = 100 * time.Millisecond

// status adds to the replica's status what the store counts, and whether it can answer.
func (s *Server) status(to *control.Status) {
	select {
	case <-s.serving:
	default:
		to.Unready = append(to.Unready, errLoading.Error())
		return
	}
	to.Application = map[string]float64{
		"quorum": 1, "commands_total": float64(s.commands.Load()),
		"clients": float64(s.clients.count()), "blocked_clients": float64(s.waiters.count.Load()),
		"refused_clients_total": float64(s.refused.Load()),
	}
	if why := s.quorum.lost(); why != nil {
		to.Application["quorum"] = 0
		text := fmt.Sprintf("clients get no answer: %v", why)
		to.Trouble, to.Unready = append(to.Trouble, text), append(to.Unready, text)
	}
	var keys, bytes int
	var settings store.Settings
	if !s.peek(func() {
		bytes, settings = s.Store.Bytes(), s.Store.Settings()
		for i := range store.Databases {
			n, _ := s.Store.Keys(i)
			keys += n
		}
	}) {
		return
	}
	to.Application["keys"], to.Application["bytes"] = float64(keys), float64(bytes)
	most, limit := settings.MaxMemory(s.MaxMemory), "--max-memory"
	if most != s.MaxMemory {
		limit = "the maxmemory of CONFIG SET"
	}
	if most > 0 {
		to.Application["most_bytes"] = float64(most)
	}
	if most > 0 && uint64(bytes) >= most {
		to.Trouble = append(to.Trouble, fmt.Sprintf("the store is full: all keys have %s, and "+
			"%s is %s: commands that add to them are refused", human(bytes), limit,
			human(int(most))))
	}
}

// peek runs fn between two requests. It reports false if the store is in the middle of a long one:
// fn runs later then, and nobody may look at what it writes.
func (s *Server) peek(fn func()) bool {
	done := make(chan struct{})
	go func() {
		s.replica.Peek(fn)
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(glance):
		return false
	}
}
