package server

import (
	"maps"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// subscriptionChange is one subscription that a client begins or ends.
type subscriptionChange struct {
	store.Topic
	begins bool
}

// apply makes a client's changes take effect. counted says that the store knows of them.
func (h *hub) apply(c *conn, changes []subscriptionChange, counted bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, change := range changes {
		if change.begins {
			h.add(c, change.Kind, change.Name)
		} else {
			h.remove(c, change.Kind, change.Name)
		}
		if !counted && h.uncounted != nil {
			h.uncounted[change.Topic] = 0
			wait.Wake(h.changed)
		}
	}
}

// takeCounts returns the counts that some enrolments will lead to, with those that have changed
// since the last call, or with all others.
func (h *hub) takeCounts(all bool, enrolments []*enrolment) []store.TopicCount {
	h.mu.Lock()
	defer h.mu.Unlock()
	added := h.uncounted
	h.uncounted = map[store.Topic]int{}
	if all {
		added = map[store.Topic]int{}
		for kind, names := range h.names {
			for name := range names {
				added[store.Topic{Kind: kind, Name: name}] = 0
			}
		}
	}
	for _, e := range enrolments {
		for _, change := range e.changes {
			if change.begins {
				added[change.Topic]++
			} else {
				added[change.Topic]--
			}
		}
	}
	counts := make([]store.TopicCount, 0, len(added))
	for t, n := range added {
		clients := len(h.names[t.Kind][t.Name]) + n
		counts = append(counts, store.TopicCount{Topic: t, Clients: clients})
	}
	return counts
}

// stopRecording ends the recording of changes, until takeCounts has returned all counts.
func (h *hub) stopRecording() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.uncounted = nil
}

// disconnectAll closes the connections of all subscribers.
func (h *hub) disconnectAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[*conn]struct{}{}
	for _, names := range h.names {
		for _, conns := range names {
			maps.Copy(all, conns)
		}
	}
	for c := range all {
		c.outbox.close(c)
	}
}
