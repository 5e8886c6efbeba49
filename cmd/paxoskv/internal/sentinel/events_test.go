package sentinel

import (
	"io"
	"slices"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// subscribe returns a function that checks the events of a port since its last call.
func (s *fake) subscribe(dedicated bool) (expect func(want ...string)) {
	var got []string
	s.Publish = func(port bool, channel, message string) {
		if port == dedicated {
			got = append(got, channel+" "+message)
		}
	}
	return func(want ...string) {
		s.t.Helper()
		if !slices.Equal(got, want) {
			s.t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		got = nil
	}
}

// Order and format are those of a Sentinel of Redis 7.0.15 whose master hangs.
func TestEventsOfAFailover(t *testing.T) {
	s := idle(t)
	expect := s.subscribe(true)
	s.Claimed(store.Primary{Epoch: 1, Node: 2, Address: "b:2"}, 0)
	s.setHealth(2, isPrimary)
	expect()
	s.setHealth(2, down)
	expect("+sdown master mymaster b 2", "+sdown sentinel id2 b 12 @ mymaster b 2")
	s.Claimed(store.Primary{Epoch: 2, Node: 3, Address: "c:3"}, 0)
	expect("+odown master mymaster b 2 #quorum 2/2",
		"+switch-master mymaster b 2 c 3",
		"+slave slave b:22 b 22 @ mymaster c 3",
		"+slave slave a:21 a 21 @ mymaster c 3",
		"+sdown slave b:22 b 22 @ mymaster c 3")
	if !slices.Contains(s.reply(View.DescribeReplicas, true), "s-down-time") {
		t.Error("rueidis would take the replica that is down")
	}
	s.Hear(`ports 2 new "b:12" "b:22"`)
	expect("+reboot slave b:22 b 22 @ mymaster c 3")
	s.setHealth(2, up)
	expect("-sdown slave b:22 b 22 @ mymaster c 3", "-sdown sentinel new b 12 @ mymaster c 3")
	if slices.Contains(s.reply(View.DescribeReplicas, true), "s-down-time") {
		t.Error("rueidis would avoid a replica that is up")
	}
	for range 2 {
		s.Hear("4 d:4 ")
		s.Hear(`ports 4 id4 "d:14" "d:24"`)
	}
	expect("+slave slave d:24 d 24 @ mymaster c 3", "+sentinel sentinel id4 d 14 @ mymaster c 3")
}

// Without further ports a handover still ends with an event that node-redis hears.
func TestEventsOfTheMainPort(t *testing.T) {
	s := idle(t)
	s.ReadOnlyAddress = ""
	s.Hear(`ports 2 id2 "" ""`)
	expect := s.subscribe(false)
	s.Claimed(store.Primary{Epoch: 1, Node: 2, Address: "b:2"}, 0)
	s.Claimed(store.Primary{Epoch: 2, Node: 1, Address: "a:1"}, 0)
	expect("+switch-master mymaster b 2 a 1", "+slave slave b:2 b 2 @ mymaster a 1")
	s.lost = io.EOF
	s.setHealth(2, down)
	expect("+sdown master mymaster a 1", "+sdown sentinel id2 b 2 @ mymaster a 1")
	s.lost = nil
	s.ChoosePrimary()
	expect("-sdown master mymaster a 1")
}
