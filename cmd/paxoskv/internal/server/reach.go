package server

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/control"
)

// A replica that does not answer may be dead, or may still have clients. So a command that acts on
// clients fails if such a replica may have one of them. CLIENT LIST does not: RQ's workers call it
// when they start, and must start while a replica is down.

// onAllClients is clusterWide for a command that acts on clients.
func onAllClients(name string, arity int,
	write func(out *store.Replies, args [][]byte, answers [][]string)) command {
	return row(name, arity, 0, func(c *conn, args [][]byte) error {
		needs, err := c.server.replicasFor(args)
		if err != nil {
			return err
		}
		here, err := localHandlers[name](c.server, c, args)
		if err != nil {
			return err
		}
		answers, silent := c.server.askAll(needs, args)
		answers = append(answers, here)
		_, hasAddress := clientFilter(args, "addr")
		isFound := hasAddress && sums(answers)[0] > 0
		if len(silent) > 0 && !isFound {
			return errSilent(silent)
		}
		write(&c.out, args, answers)
		return nil
	})
}

func errSilent(nodes []uint16) error {
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ", ")
	return fmt.Errorf("ERR no answer from replica %s: the command has taken effect on the other "+
		"replicas, but may have missed clients there", list)
}

// clientFilter returns the "id" or the "addr" by which CLIENT KILL or UNBLOCK names one client.
func clientFilter(args [][]byte, name string) (value string, ok bool) {
	switch sub := word(args[1]); {
	case sub == "unblock":
		return string(args[2]), name == "id"
	case sub != "kill":
		return "", false
	case len(args) == 3: // the old form
		return string(args[2]), name == "addr"
	}
	for i := 2; i+1 < len(args); i += 2 {
		if word(args[i]) == name {
			return string(args[i+1]), true
		}
	}
	return "", false
}

// replicasFor returns the other replicas whose clients a command may concern.
func (s *Server) replicasFor(args [][]byte) (nodes []uint16, err error) {
	if s.level.Load() < feature.Notes && s.quorum.lost() == nil {
		return nil, nil // no replica can be asked
	}
	text, hasID := clientFilter(args, "id")
	id, _ := strconv.ParseUint(text, 10, 64) // the handler refuses a malformed one
	owner := uint16(id)                      // see clients.add
	if hasID && owner == s.Node {
		return nil, nil
	}
	status, err := s.replica.Status()
	if err != nil || status.Health == nil {
		return nil, errors.New("ERR this replica is too busy to list the other replicas: try again")
	}
	for _, m := range status.Health.Members {
		isConcerned := !hasID || uint16(m.ID) == owner
		if isConcerned && !m.Local && mayHaveClients(m) {
			nodes = append(nodes, uint16(m.ID))
		}
	}
	return nodes, nil
}

// mayHaveClients reports whether a node may be a store that serves.
func mayHaveClients(m control.MemberHealth) bool {
	switch m.Role {
	case "leader", "voter":
		return m.Learns || m.Version == "" // without a report its roles are unknown
	case "joining", "spare":
		return m.Learns && m.State == "ok"
	}
	return false
}

// askAll is ask for a query that needs the answers of some replicas. It also returns those of them
// that have not answered.
func (s *Server) askAll(needs []uint16, words [][]byte) (answers [][]string, silent []uint16) {
	q, note := s.newQuery(words...)
	defer s.others.forget(q)
	q.needs = needs
	if !s.broadcast(note) || !s.others.enabled.Load() {
		return nil, needs
	}
	answers = s.awaitAnswers(q)
	return answers, q.unanswered()
}

// unanswered returns the needed replicas that have not answered. While the query is open, the
// caller holds others.mu.
func (q *query) unanswered() []uint16 {
	return slices.DeleteFunc(slices.Clone(q.needs), func(node uint16) bool {
		_, ok := q.answers[node]
		return ok
	})
}
