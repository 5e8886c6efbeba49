package node

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
)

// refuses waits until the leader refuses a request with a text.
func (s *site) refuses(at *started, leaves, joins, text string) {
	s.t.Helper()
	s.until("the leader says "+text, func() bool {
		answer, err := at.process.AnswerMembers([]string{leaves, joins})
		return (err != nil && strings.Contains(err.Error(), text)) ||
			(err == nil && strings.Contains(answer.(*control.MembersAnswer).Refused, text))
	})
}

// foundOne starts a cluster of one machine, and waits until it has a roster.
func (s *site) foundOne(spec Spec) *started {
	m := s.start(spec, false)
	s.serves(m)
	s.awaitVoters(m, "1", 1)
	return m
}

func TestAddRefusesWhatCannotWork(t *testing.T) {
	s, dns := newSite(t), newFakeDNS(t)
	dns.records.Store("alias.test", s.address(1).Addr())
	dns.records.Store("six.test", netip.IPv6Loopback())
	m := s.foundOne(s.spec(1, 1))
	for address, text := range map[string]string{
		"[::1]:7471":                        "another address family",
		"six.test":                          "another address family",
		fmt.Sprint("alias.test:", s.port+1): "the address of node 1",
		"192.0.2.1":                         "cannot reach",
	} {
		s.refuses(m, "0", address, text)
	}
	s.refuses(m, s.peer(3), "0", "is no member")
	s.refuses(m, s.peer(3), s.peer(2), "is no member")
	s.refuses(m, "2="+s.peer(1), "0", "is node 1, not node 2")
	s.awaitVoters(m, "1", 1)

	s.members(m, "0", "later.test") // it does not resolve yet
	s.members(m, "0", fmt.Sprint("alias.test:", s.port+2))
	s.members(m, "later.test", "0")
	s.members(m, "later.test", "0") // a request may be repeated
	s.refuses(m, "later.test", s.peer(4), "is no member")
}

// Earlier releases put any address on the roster. The cluster starts with those, and removes them.
func TestUnusableAddressesOnTheRoster(t *testing.T) {
	s, dns := newSite(t), newFakeDNS(t)
	dns.records.Store("alias.test", netip.MustParseAddr("127.0.0.2"))
	m := s.foundOne(s.spec(1, 1))
	unusable := []string{"[::1]:7471", fmt.Sprint("alias.test:", s.port),
		fmt.Sprint("127.0.0.2:", s.port), "02:00:00:00:00:01"}
	s.until("they are on disk", func() bool {
		m.process.command(func() {
			_, leader := m.process.node.leadingProposer()
			roster := m.process.node.roster.Roster()
			for i, a := range unusable {
				roster = roster.With(wire.Replica{Node: paxos.NodeID(i + 10), Since: 2, Address: a})
			}
			if roster.Version == 1 {
				leader.ChangeRoster(dataplane.Now(), roster)
			}
		})
		return m.hasRecorded(10)
	})
	m.stop()
	m = s.start(s.spec(1, 1), true)
	s.serves(m)
	s.until("all are listed", func() bool {
		return len(s.members(m, "0", "0").Acceptors) == 1+len(unusable)
	})
	s.members(m, unusable[0], "0")
	for i := range unusable {
		s.members(m, fmt.Sprint(i+10), "0")
	}
	s.awaitVoters(m, "1", 1)
}
