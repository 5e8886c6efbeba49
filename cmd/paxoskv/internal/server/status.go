package server

import (
	"fmt"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/control"
)

// peekTimeout is how long peek waits for a busy store.
const peekTimeout = 100 * time.Millisecond

// status adds the store's metrics and readiness to the replica's status.
func (s *Server) status(to *control.Status) {
	select {
	case <-s.serving:
	default:
		to.Unready = append(to.Unready, errLoading.Error())
		return
	}
	to.Application = map[string]float64{
		"quorum": 1, "commands_total": float64(s.stats.commands.Load()),
		"clients": float64(s.clients.count()), "blocked_clients": float64(s.waiters.count.Load()),
		"refused_clients_total": float64(s.stats.refused.Load()),
		"most_clients":          float64(s.maxClients(&s.endpoint)),
		"client_input_bytes":    float64(s.buffers.input.Load()),
		"client_output_bytes":   float64(s.buffers.output.Load()),
	}
	if why := s.whyRefusing(); why != "" {
		degrade(to, why)
	}
	if s.secrets != nil {
		s.secrets.certificate.Load().report(to)
	}
	for reason := range s.stats.evicted {
		to.Application["evicted_clients_total"] += float64(s.stats.evicted[reason].Load())
	}
	if limit := s.buffers.limit.Load(); limit > 0 {
		to.Application["most_client_bytes"] = float64(limit)
	}
	if why := s.quorum.lost(); why != nil {
		to.Application["quorum"] = 0
		text := fmt.Sprintf("clients get no answer: %v", why)
		to.Trouble, to.Unready = append(to.Trouble, text), append(to.Unready, text)
		if to.Health != nil && to.Health.Verdict == control.Down {
			to.Effects = append(to.Effects, text)
		}
	}
	if why := s.clock.unpaid.Load(); why != nil && s.clock.debt.isOwed() {
		to.Trouble = append(to.Trouble, *why)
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
	maxBytes := settings.MaxMemory(s.defaultMaxMemory())
	if maxBytes > 0 {
		to.Application["most_bytes"] = float64(maxBytes)
	}
	if maxBytes > 0 && uint64(bytes) >= maxBytes {
		to.Trouble = append(to.Trouble, fmt.Sprintf("the store is full: its keys take %s, and "+
			"%s is %s: commands that add to them are refused", human(bytes),
			s.nameMaxMemory(maxBytes), human(int(maxBytes))))
	}
}

// degrade adds a warning that also lowers the verdict. The replica stays ready.
func degrade(to *control.Status, why string) {
	to.Trouble = append(to.Trouble, why)
	if h := to.Health; h != nil {
		h.Verdict = max(h.Verdict, control.Degraded)
		h.Causes = append(h.Causes, why)
	}
}

// peek runs fn under the store's lock. It reports false on timeout: fn still runs later, so the
// caller must not read what fn writes.
func (s *Server) peek(fn func()) bool {
	done := make(chan struct{})
	go func() {
		s.replica.Peek(fn)
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(peekTimeout):
		return false
	}
}
