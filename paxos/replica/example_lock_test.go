package replica_test

import (
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"log"
	"maps"
	"strings"
	"time"

	"wirepaxos/paxos/replica"
)

// locks is a lock service. Each lock is a lease: it ends by itself, since its owner may have died.
type locks struct{ held map[string]lock }

type lock struct {
	Owner string
	Token uint64        // the fencing token, which grows with each new holder
	Until time.Duration // by the replicated clock
}

func newLocks() replica.Machine { return &locks{held: map[string]lock{}} }

var _ replica.DeadlineMachine = (*locks)(nil)

// Apply takes "acquire LOCK OWNER 30s", which also renews, and "release LOCK OWNER".
func (s *locks) Apply(c replica.Command) []byte {
	var words [4]string // missing ones stay empty
	copy(words[:], strings.Fields(string(c.Data)))
	verb := words[0]
	name := words[1]
	owner := words[2]
	ttl, _ := time.ParseDuration(words[3])
	l, held := s.held[name]
	switch {
	case held && l.Owner != owner:
		return []byte("busy")
	case verb == "release":
		delete(s.held, name)
		return []byte("released")
	case verb != "acquire" || ttl <= 0 || ttl > 24*time.Hour:
		return []byte("bad command")
	case !held:
		l = lock{Owner: owner, Token: c.Position + 1}
	}
	l.Until = max(l.Until, c.Time+ttl)
	s.held[name] = l
	return fmt.Append(nil, "token ", l.Token)
}

// Deadline returns the end of the first lease. A service with many locks would keep a heap.
func (s *locks) Deadline() (first time.Duration, ok bool) {
	for _, l := range s.held {
		if !ok || l.Until < first {
			first, ok = l.Until, true
		}
	}
	return first, ok
}

// Expire ends the leases whose time has passed.
func (s *locks) Expire(t replica.Tick) {
	maps.DeleteFunc(s.held, func(_ string, l lock) bool { return t.Passed(l.Until) })
}

// Query returns the owner of a lock, or nothing.
func (s *locks) Query(name []byte) []byte { return []byte(s.held[string(name)].Owner) }

func (s *locks) Checkpoint() func(io.Writer) error {
	frozen := maps.Clone(s.held)
	return func(w io.Writer) error { return gob.NewEncoder(w).Encode(frozen) }
}

func (s *locks) Restore(r io.Reader) error {
	s.held = map[string]lock{}
	return gob.NewDecoder(r).Decode(&s.held)
}

// A lease ends although nobody submits a command. The next holder gets a higher fencing token.
func Example_locks() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	show := func(result []byte, err error) {
		check(err)
		fmt.Printf("%q\n", result)
	}
	all, config, err := replica.LocalWithClients(3,
		func(c *replica.Config) { c.Machine = newLocks() })
	check(err)
	for _, r := range all {
		defer r.Close()
	}
	ctx := context.Background()
	client, err := replica.Dial(ctx, config)
	check(err)
	defer client.Close()

	show(client.Submit(ctx, []byte("acquire door ann 1h")))
	show(client.Submit(ctx, []byte("acquire door bob 1h")))
	show(client.Query(ctx, []byte("door")))
	check(all[0].AdvanceClock(ctx, time.Hour))
	show(client.Query(ctx, []byte("door")))
	show(client.Submit(ctx, []byte("acquire door bob 1h")))
	// Output:
	// "token 1"
	// "busy"
	// "ann"
	// ""
	// "token 3"
}
