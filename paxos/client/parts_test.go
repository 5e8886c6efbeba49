package client

import (
	"testing"

	"wirepaxos/paxos"
)

// A learner's word on the leader counts when it changes, or after the client has guessed.
func TestRouteFollowsNews(t *testing.T) {
	r := route{nodes: []paxos.NodeID{1, 2, 3}}
	for _, c := range []struct {
		leader                  paxos.NodeID
		relist, follow, changed bool
	}{{2, false, true, true}, {2, false, false, false}, {2, true, true, false}} {
		if c.relist {
			r.relist([]paxos.NodeID{2, 1})
		}
		if follow, changed := r.announce(c.leader); follow != c.follow || changed != c.changed {
			t.Errorf("%+v: it follows: %v, changed: %v", c, follow, changed)
		}
	}
	if r.node() != 1 || r.next() != 2 || r.isOther(3) {
		t.Errorf("after a new list it is %+v", r)
	}
}

// A silent learner is asked again before it is given up.
func TestLeaseGivesASecondChance(t *testing.T) {
	l := lease{nodes: []paxos.NodeID{1, 2}, length: 4000}
	if l.sent(0, 40); l.nextHi != 10 || l.confirm() || l.nextHi != 1000 {
		t.Fatalf("after its registration it is %+v", l)
	}
	if l.isDead(500, 40) || l.nextHi != 500 || l.isDead(579, 40) || !l.isDead(580, 40) {
		t.Errorf("after silence it is %+v", l)
	}
}
