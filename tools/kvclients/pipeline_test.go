package kvclients

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"wirepaxos/internal/tier"
)

// go-redis writes a whole pipeline before it reads the first reply.
func TestLongPipeline(t *testing.T) {
	tier.Long(t)
	const commands = 1_000_000
	c := redis.NewClient(&redis.Options{Addr: startStore(t).replicas()[0].Addr, MaxRetries: -1,
		ReadTimeout: 5 * testTimeout})
	defer c.Close()
	replies, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for range commands {
			p.IncrBy(t.Context(), "a counter with a long name", 1e12)
		}
		return nil
	})
	if err != nil || len(replies) != commands {
		t.Fatalf("%d replies: %v", len(replies), err)
	}
	for i, reply := range replies {
		if got := reply.(*redis.IntCmd).Val(); got != int64(i+1)*1e12 {
			t.Fatalf("reply %d is %d", i, got)
		}
	}
}
