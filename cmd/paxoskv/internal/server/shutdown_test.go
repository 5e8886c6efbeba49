package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/replica"
)

// A server that stops answers the write that it has read. Idle and blocked clients do not delay it.
func TestShutdownAnswersCommandsInFlight(t *testing.T) {
	all := startAsking(t)
	s := all.servers[0]
	s.quorum.timeout.Store(int64(2 * testTimeout))
	idle, blocked, writer, other := all.dial(0), all.dial(0), all.dial(0), all.dial(1)
	for range 10 { // it moves to the loop
		idle.do("GET n")
	}
	blocked.send("BLPOP list 0")
	all.await(func() bool { return s.waiters.count.Load() == 1 })
	all.await(func() bool { return strings.Contains(other.do("CLIENT LIST"), "flags=b") })
	all.await(func() bool {
		return other.do("CLIENT PAUSE 600000 WRITE") == "+OK" && s.pause.Load() != nil
	})
	before := s.stats.commands.Load()
	writer.send("INCR n")
	all.await(func() bool { return s.stats.commands.Load() > before })
	go s.shutDown()
	if a, b := idle.reply(), blocked.reply(); a != "closed" || b != "closed" {
		t.Errorf("an idle client gets %q, and a blocked one %q", a, b)
	}
	other.do("CLIENT UNPAUSE")
	if a, b := writer.reply(), writer.reply(); a != ":1" || b != "closed" {
		t.Errorf("the writer gets %q, then %q", a, b)
	}
	all.await(func() bool { return s.ended.Err() != nil })
}

// What a Sentinel calls the quorum is a majority of the present acceptors.
func TestSentinelQuorumFollowsTheMembership(t *testing.T) {
	t.Parallel()
	all := start(t, nil)
	all.awaitReply(0, "SENTINEL MASTER mymaster", "quorum $1 2")
	for _, id := range []int{3, 2} {
		all.await(func() bool {
			var a control.MembersAnswer
			for _, socket := range all.controls {
				err := control.Ask(socket, fmt.Sprintf("members %d 0", id), &a)
				if err == nil && a.Leads && a.Refused+a.Waits == "" {
					return true
				}
			}
			return false
		})
	}
	all.awaitReply(0, "SENTINEL MASTER mymaster", "quorum $1 1")
}

// After a signal, Run waits for an orderly end, however long that takes. It waits neither for a
// replay nor for a command that stalls.
func TestSupervise(t *testing.T) {
	orderly, stall := errors.New("it has ended"), errors.New("it stalls")
	for name, c := range map[string]struct {
		serves      bool
		stall, want error
	}{
		"serving":          {true, nil, orderly},
		"replaying":        {false, nil, nil},
		"stalled":          {true, stall, stall},
		"stalled in start": {false, stall, stall},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := New(Config{})
			s.setStalled(c.stall)
			if c.serves {
				close(s.serving)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			err := s.supervise(ctx, func() error {
				time.Sleep(time.Hour)
				return orderly
			})
			took := time.Since(began)
			if err != c.want || took < time.Minute ||
				err != orderly && took > time.Minute+peekTimeout {
				t.Errorf("%s: it ends after %v with %v, want %v", name, took, err, c.want)
			}
			time.Sleep(time.Hour)
		})
	}
}

// Once a slow command has ended, PING does not get BUSY, and a signal leads to an orderly end.
func TestStallEndsBeforeTheReply(t *testing.T) {
	s := New(Config{})
	s.setStalled(errors.New("it stalls"))
	r := store.Request{Protocol: 2, Commands: [][][]byte{{[]byte("INCR"), []byte("n")}}}
	reply := s.gcScheduler.Apply(replica.Command{Data: r.Append(nil)})
	if !strings.Contains(string(reply), ":1") || s.stalled() != nil {
		t.Errorf("the reply is %q, and the stall %v", reply, s.stalled())
	}
}
