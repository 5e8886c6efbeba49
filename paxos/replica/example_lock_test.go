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

// locks is a lock service. A lock ends by itself, since its owner may have died.
type locks struct{ held map[string]lock }

type lock struct {
	Owner string
	Until time.Duration // by the replicated clock
}

// Apply takes "acquire LOCK OWNER 30s" and "release LOCK OWNER".
func (s *locks) Apply(c replica.Command) []byte {
	words := strings.Fields(string(c.Data))
	name, owner := words[1], words[2]
	if l, ok := s.held[name]; ok && l.Owner != owner && c.Time <= l.Until {
		return []byte(l.Owner + " has it")
	}
	if words[0] == "release" {
		delete(s.held, name)
		return []byte("done")
	}
	ttl, err := time.ParseDuration(words[3])
	if err != nil {
		return []byte(err.Error())
	}
	s.held[name] = lock{owner, c.Time + ttl}
	return []byte("done")
}

func (s *locks) Checkpoint() func(io.Writer) error {
	frozen := maps.Clone(s.held)
	return func(w io.Writer) error { return gob.NewEncoder(w).Encode(frozen) }
}

func (s *locks) Restore(r io.Reader) error {
	s.held = map[string]lock{}
	return gob.NewDecoder(r).Decode(&s.held)
}

// Locks end by Command.Time, which is the same on every replica.
func Example_locks() {
	all, err := replica.Local(3, func() replica.Machine { return &locks{map[string]lock{}} })
	if err != nil {
		log.Fatal(err)
	}
	submit := func(i int, command string) string {
		result, err := all[i].Submit(context.Background(), []byte(command))
		if err != nil {
			log.Fatal(err)
		}
		return string(result)
	}
	for _, r := range all {
		defer r.Close()
	}
	fmt.Println("ann:", submit(0, "acquire door ann 1h"))
	fmt.Println("bob:", submit(1, "acquire door bob 1h"))
	fmt.Println("bob:", submit(1, "release door bob"))
	fmt.Println("ann:", submit(0, "acquire door ann 20ms"))
	for submit(1, "acquire door bob 1h") != "done" {
		time.Sleep(time.Millisecond)
	}
	fmt.Println("ann:", submit(2, "release door ann"))
	// Output:
	// ann: done
	// bob: ann has it
	// bob: ann has it
	// ann: done
	// ann: bob has it
}
