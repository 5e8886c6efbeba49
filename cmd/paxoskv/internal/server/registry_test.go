package server

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
)

const scriptPublishes = `EVAL "return redis.call('publish', 'news', 'hi')" 0`

func (c *trio) awaitRegistered() {
	for _, s := range c.servers {
		c.await(s.storeCountsAll)
	}
}

func startRegistered(t *testing.T) *trio {
	all := startRising(t, 0, nil)
	all.expectEachOther()
	all.awaitRegistered()
	return all
}

func TestCountsFollowTheClients(t *testing.T) {
	all := startRegistered(t)
	c := all.dial(0)
	one, two := all.subscriber(1, "SUBSCRIBE news"), all.dial(2)
	two.send("SUBSCRIBE news news\r\nPSUBSCRIBE n* x*\r\nPUNSUBSCRIBE x*\r\nPING")
	two.expectReply("*3…", "*3…", "*3…", "*3…", "*3…", "*2 $4 pong…")
	c.expect(scriptPublishes + " => :3")
	one.expectReply("*3 $7 message…")
	one.expect("UNSUBSCRIBE => *3 $11 unsubscribe…")
	c.expect(scriptPublishes + " => :2")
	one.expect("SUBSCRIBE news => *3 $9 subscribe…\nRESET => +RESET")
	c.expect(scriptPublishes + " => :2")
	two.Close()
	all.await(func() bool { return c.do(scriptPublishes) == ":0" })
}

// A PUBLISH and a burst of SUBSCRIBE take one entry each, and PUBSUB none.
func TestEntriesOfPubSub(t *testing.T) {
	all := startRegistered(t)
	const n = 200
	subscriber, c := all.dial(1), all.dial(0)
	before := all.applied.Load()
	var burst strings.Builder
	for i := range n {
		fmt.Fprintf(&burst, "SUBSCRIBE c%d\r\n", i)
	}
	subscriber.send(burst.String())
	for range n {
		subscriber.expectReply("*3 $9 subscribe…")
	}
	for range n {
		c.expect("PUBLISH c7 x => :1\nPUBSUB NUMSUB c7 => *2 $2 c7 :1")
	}
	if entries := all.applied.Load() - before; entries > n+n/2 {
		t.Errorf("they took %d entries", entries)
	}
}

func TestSubscriberGetsNoEarlierMessage(t *testing.T) {
	for _, level := range []uint32{feature.Subscribers - 1, feature.Subscribers} {
		all := startRisingTo(t, level, 0, nil)
		c, late := all.dial(0), all.subscriber(2, "SUBSCRIBE other")
		all.setTimeout(0, testTimeout/100)
		resume := all.stall(2)
		all.await(func() bool { return c.do("PUBLISH news before") == ":0" })
		commands := all.servers[2].stats.commands.Load()
		late.send("SUBSCRIBE news")
		all.await(func() bool { return all.servers[2].stats.commands.Load() > commands })
		resume()
		late.expectReply("*3 $9 subscribe…")
		c.do("PUBLISH news after")
		late.expectReply("*3 $7 message $4 news $5 after")
	}
}

func TestSubscribersOfADeadReplica(t *testing.T) {
	all := startRegistered(t)
	all.subscriber(1, "SUBSCRIBE news")
	all.subscriber(2, "SUBSCRIBE news")
	s, c := all.servers[0], all.dial(0)

	// Peers may take a live replica for dead. It then submits its counts again.
	s.registry.mu.Lock()
	drop := store.SubscriberUpdate{Node: 3, Previous: s.registry.nodes[3].Version}
	s.registry.mu.Unlock()
	if err := s.submitControl(drop.Request()); err != nil {
		t.Fatal(err)
	}
	all.await(func() bool { return c.do(scriptPublishes) == ":2" })

	all.setTimeout(0, answerTimeout)
	all.stop(2)
	all.await(func() bool { return c.do(scriptPublishes) == ":1" })
}

// A subscription waits for the quorum, except one to the Sentinel's events.
func TestSubscribeWithoutQuorum(t *testing.T) {
	all := startRegistered(t)
	s := all.servers[2]
	waiting, old := all.dial(2), all.subscriber(2, "SUBSCRIBE news")
	resume := all.stall(2) // so that no probe finds the quorum again
	s.quorum.lose(errors.New("alone"))
	waiting.send("SUBSCRIBE news")
	all.subscriber(2, "SUBSCRIBE +switch-master")
	old.expect("UNSUBSCRIBE => *3…\nPUBSUB NUMSUB news => -CLUSTERDOWN alone")
	gone := all.dial(2)
	gone.send("SUBSCRIBE news")
	gone.Close()
	waiting.send("PING")
	all.await(func() bool { return s.clients.count() == 3 })
	resume()
	waiting.expectReply("*3 $9 subscribe…", "*2 $4 pong…")
	c := all.dial(0)
	all.await(func() bool { return c.do(scriptPublishes) == ":1" })
	c.expect("PUBLISH +switch-master x => :1")
}

// More counts than one log entry takes are a chain of updates.
func TestManyTopics(t *testing.T) {
	all := startRegistered(t)
	subscriber, long := all.dial(1), strings.Repeat("x", maxUpdate)
	fmt.Fprintf(subscriber, "*4\r\n$9\r\nSUBSCRIBE\r\n$%[1]d\r\na%[2]s\r\n$%[1]d\r\nb%[2]s\r\n"+
		"$4\r\nnews\r\n", len(long)+1, long)
	subscriber.expectReply("*3…", "*3…", "*3…")
	all.dial(0).expect(scriptPublishes + " => :1")
	s := all.servers[0]
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	if topics := s.registry.nodes[2].Topics; topics != 3 {
		t.Errorf("the store has %d topics", topics)
	}
}

// A subscriber must learn that it has missed the messages that a snapshot skips.
func TestSnapshotDisconnectsSubscribers(t *testing.T) {
	all := startRegistered(t)
	s, subscriber := all.servers[2], all.subscriber(2, "SUBSCRIBE news")
	s.replica.Peek(func() {
		var snapshot bytes.Buffer
		err := errors.Join(s.Store.Checkpoint()(&snapshot), s.Store.Restore(&snapshot))
		if err != nil {
			t.Error(err)
		}
	})
	subscriber.expectReply("closed")
	c := all.dial(0)
	all.await(func() bool { return c.do(scriptPublishes) == ":0" })
}
