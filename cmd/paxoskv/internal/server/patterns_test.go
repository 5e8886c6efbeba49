package server

import (
	"net"
	"strings"
	"testing"
)

// The matching for one log entry is bounded. Only the subscriber of a costly pattern is closed, and
// only if the entry as a whole takes too long.
func TestCostlyPatternIsDropped(t *testing.T) {
	const limit = 1_000_000
	s := New(Config{})
	s.hub.patterns.maxSteps = limit
	subscriber := func(glob string) *conn {
		here, there := net.Pipe()
		t.Cleanup(func() { here.Close() })
		c := &conn{server: s, endpoint: new(endpoint), protocol: 2, Conn: there}
		s.hub.add(c, pattern, glob)
		return c
	}
	costly := subscriber("*" + strings.Repeat("?", 100) + "b*")
	others := []*conn{subscriber("a*"), subscriber("*" + strings.Repeat("a", 100) + "b*")}
	channel := []byte(strings.Repeat("a", 1000))
	for range 10 {
		s.hub.publish(ordinary, channel, nil, &s.cork)
		s.cork.flush()
	}
	if costly.evicted.Load() != nil {
		t.Fatal("a subscriber was closed for the work of several entries")
	}
	for range 100 {
		if n := s.hub.publish(ordinary, channel, nil, &s.cork); n != 1 {
			t.Fatalf("a message has %d receivers", n)
		}
	}
	if steps := s.hub.patterns.steps; steps > 2*limit || costly.evicted.Load() == nil {
		t.Errorf("after %d steps the subscriber is evicted for %v", steps, costly.evicted.Load())
	}
	for _, c := range others {
		if c.evicted.Load() != nil {
			t.Error("the subscriber of a cheap pattern was closed")
		}
	}
}
