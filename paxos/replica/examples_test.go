package replica_test

import (
	"errors"
	"fmt"
	"testing"

	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/replica/replicatest"
)

func TestExamplesPassCheck(t *testing.T) {
	err := errors.Join(replicatest.Check(replicatest.Config{
		New:      func() replica.Machine { return &counter{} },
		Commands: []string{"\x02", "\x81\x01"},
		View:     func(m replica.Machine) string { return fmt.Sprint(m) },
	}), replicatest.Check(replicatest.Config{
		New: newLocks,
		Commands: []string{"acquire a ann 1s", "acquire a bob 1h", "acquire a bob 1h",
			"acquire b ann 1m", "acquire b ann 2m", "release a bob", "acquire a ann 1h"},
		Queries: []string{"a", "b"},
	}))
	if err != nil {
		t.Fatal(err)
	}
}
