package store

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// update applies an update, and restores the store from a checkpoint.
func (c *client) update(node uint16, previous, next uint64, counts ...TopicCount) {
	u := SubscriberUpdate{Node: node, Previous: previous, Next: next, Counts: counts}
	c.request(*u.Request())
	c.restoreFrom(c.checkpointed())
}

func TestPublishCountsAllReplicas(t *testing.T) {
	c := newClient(t)
	c.dataset.Publish = func(bool, []byte, []byte) int { return 100 }
	news := Topic{ToChannel, "news"}
	c.update(1, 0, 1, TopicCount{news, 2}, TopicCount{Topic{ToShard, "news"}, 7})
	c.update(2, 0, 5, TopicCount{news, 1}, TopicCount{Topic{ToPattern, "n*"}, 10})
	c.play(`PUBLISH news x; SPUBLISH news x; PUBLISH none x; PUBLISH x x => :13 :7 :10 :0
		multi PUBLISH news x; EVAL return(redis.call('publish','news','x')) 0 => *2 :13 :13`)
	for _, step := range []struct {
		previous, next uint64
		clients, want  int
	}{
		{5, 6, 3, 15},
		{5, 7, 9, 15}, // late
		{5, 0, 0, 15}, // a replica that has written since is not dropped
		{6, 0, 0, 2},
		{6, 7, 3, 2},
		{0, 8, 4, 6},
		{8, 9, 0, 2},
	} {
		c.update(2, step.previous, step.next, TopicCount{news, step.clients})
		c.expect(fmt.Sprint("PUBLISH news x => :", step.want))
	}
}

// The index finds the same patterns as a search through all of them.
func TestReceiversOfPatterns(t *testing.T) {
	c, long := newClient(t), strings.Repeat("a", MaxIndexedPrefix)
	names := []string{"*", "a", "ab", "a*", "b*", "a?", "*b", "[ab]b", `a\b`, `a\*`, `a\`, "\xff*",
		long, long + "*", long + "b*", long + "c"}
	for i, name := range names {
		c.update(uint16(i), 0, 1, TopicCount{Topic{ToPattern, name}, 1})
	}
	for i := range names {
		for _, channel := range names {
			want := 0
			for _, name := range names[i:] {
				if match(name, channel, nil) {
					want++
				}
			}
			c.expect(fmt.Sprint("PUBLISH ", channel, " x => :", want))
		}
		c.update(uint16(i), 1, 0)
	}
}

func TestSearchForReceiversIsCharged(t *testing.T) {
	c, sent := newClient(t), false
	c.dataset.Publish = func(bool, []byte, []byte) int {
		sent = true
		return 0
	}
	c.update(1, 0, 1, TopicCount{Topic{ToPattern, "*" + strings.Repeat("?a", 200) + "b*"}, 1})
	c.budget.steps = 200_000
	if got := c.do("PUBLISH " + strings.Repeat("a", 20_000) + " x"); got[0] != '-' || sent {
		t.Errorf("got %s, and the message was sent: %v", got, sent)
	}
}

func TestNoSubscribersBelowTheLevel(t *testing.T) {
	c := atLevel(t, feature.Subscribers-1)
	c.update(1, 0, 1, TopicCount{Topic{ToChannel, "news"}, 1})
	if len(c.subscribers.nodes) != 0 {
		t.Error("the store has taken the update")
	}
}
