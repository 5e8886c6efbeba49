package server

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"wirepaxos/paxos/control"
)

// corrupt changes one byte in the state of a replica, behind the log's back.
func (c *trio) corrupt(i int, was, is string) {
	c.t.Helper()
	s := c.servers[i]
	if reply := c.dial(i).do("GET k"); !strings.Contains(reply, was) {
		c.t.Fatalf("GET k: %s", reply)
	}
	s.replica.Peek(func() {
		var state bytes.Buffer
		err := s.Store.Checkpoint()(&state)
		if err == nil {
			changed := strings.Replace(state.String(), was, is, 1)
			err = s.Store.Restore(strings.NewReader(changed))
		}
		if err != nil {
			c.t.Error(err)
		}
	})
}

// verify does what `wirepaxos admin verify` does, and returns the outcome for each replica.
func (c *trio) verify(i int, words string) (outcomes string) {
	c.t.Helper()
	var v control.Verification
	c.await(func() bool {
		if err := control.Ask(c.controls[i], "verify "+words, &v); err != nil {
			c.t.Fatal(err)
		}
		words = fmt.Sprint("after=", v.After)
		return v.Final
	})
	return fmt.Sprint(v.Learners[0].State, " ", v.Learners[1].State, " ", v.Learners[2].State)
}

func (c *trio) awaitReply(i int, line, want string) {
	c.t.Helper()
	client := c.dial(i)
	c.await(func() bool { return strings.Contains(client.do(line), want) })
}

// startVerified starts a trio with one key. No state is a copy, whichever replica started late.
func startVerified(t *testing.T) *trio {
	all := start(t, nil)
	all.dial(0).do("SET k precious")
	for i := range 3 {
		all.await(func() bool { return all.verify(i, "") == "matches matches matches" })
	}
	return all
}

// A wrong byte is found and repaired while the other replicas take writes, and none of these fails.
func TestWrongByteIsRepaired(t *testing.T) {
	all := startVerified(t)
	var load sync.WaitGroup
	var done atomic.Bool
	var writes atomic.Int64
	for i := range 2 {
		c := all.dial(i)
		load.Go(func() {
			for ; !done.Load(); writes.Add(1) {
				if reply := c.do("INCR n"); !strings.HasPrefix(reply, ":") {
					t.Errorf("replica %d: %s", i+1, reply)
				}
			}
		})
	}
	defer load.Wait()
	defer done.Store(true)
	all.await(func() bool { return writes.Load() > 100 })
	all.corrupt(2, "precious", "prEcious")
	if got := all.verify(0, ""); got != "matches matches differs" {
		t.Fatal(got)
	}
	all.awaitReply(2, "GET k", "precious")
	if got := all.verify(2, ""); got != "matches matches matches" {
		t.Error("after the repair: ", got)
	}
}

// Without a majority nobody is served, not even after READONLY, until the operator has chosen.
func TestDisputeStopsReads(t *testing.T) {
	all := startVerified(t)
	all.corrupt(1, "precious", "prEcious")
	all.corrupt(2, "precious", "preCious")
	if got := all.verify(0, ""); got != "disputed disputed disputed" {
		t.Fatal(got)
	}
	for i := range 3 {
		all.awaitReply(i, "GET k", "-CLUSTERDOWN")
		c := all.dial(i)
		c.do("READONLY")
		for _, line := range []string{"GET k", "SET k v", "PING"} {
			if reply := c.do(line); !strings.Contains(reply, "verify --keep NODE") {
				t.Errorf("replica %d, %s: %s", i+1, line, reply)
			}
		}
	}
	if got := all.verify(0, "keep=2"); got != "differs matches differs" {
		t.Fatal(got)
	}
	for i := range 3 {
		all.awaitReply(i, "GET k", "prEcious")
	}
}
