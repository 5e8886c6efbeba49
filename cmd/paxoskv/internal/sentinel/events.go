package sentinel

import (
	"fmt"
	"net"
	"slices"
)

// Each client library listens for other events. Most follow +switch-master. node-redis does not,
// and asks again after +sdown, -sdown, +odown, +slave or +sentinel. rueidis chooses its replica
// again after +sdown, -sdown, +slave or +reboot. Lettuce returns to a Sentinel after its -sdown.
//
// The events are the difference between two topologies. Their order and format are those of a Redis
// Sentinel that does not lead the failover.

// SwitchChannel announces a new master.
const SwitchChannel = "+switch-master"

// IsEvent reports whether a channel is one of those on which the Sentinel publishes.
func IsEvent(channel string) bool {
	switch channel {
	case SwitchChannel, "+odown", "+sdown", "-sdown", "+slave", "+sentinel", "+reboot":
		return true
	}
	return false
}

// topology is the servers that the clients of one port know of.
type topology struct {
	primary             peer
	replicas, sentinels []peer
}

// publishChanges publishes the events since its last call. The caller holds primary.mu, so a client
// that asks after an event gets the new state.
func (s *Sentinel) publishChanges() {
	p := &s.primary
	if p.address == "" {
		return
	}
	self := s.selfUnder(p.agreed)
	primary := self
	if p.node != s.Node {
		primary = s.peers.get(p.node)
	}
	primary.address = p.address
	if p.down {
		primary.health = down
	}
	replicas := readOnlyPorts(append(s.peers.known(), self), primary.node)
	for i, dedicated := range []bool{false, true} {
		now := topology{primary, replicas, s.sentinelPorts(dedicated)}
		if p.published[i].primary.address != "" {
			publisher{s, dedicated}.changes(p.published[i], now)
		}
		p.published[i] = now
	}
}

// publisher publishes events on one port.
type publisher struct {
	*Sentinel
	dedicated bool // as in View
}

func (p publisher) event(channel, message string) { p.Publish(p.dedicated, channel, message) }

func (p publisher) changes(before, now topology) {
	if before.primary.address == now.primary.address {
		p.serverChanges("master", before.primary, now.primary, now.primary)
	} else {
		p.failover(before.primary, now.primary)
		before.replicas = nil // they all have a new master
	}
	p.listChanges("slave", before.replicas, now.replicas, now.primary)
	p.listChanges("sentinel", before.sentinels, now.sentinels, now.primary)
}

func (p publisher) failover(old, primary peer) {
	if old.health == down {
		votes := fmt.Sprintf(" #quorum %d/%[1]d", p.Quorum())
		p.event("+odown", p.details("master", old, old)+votes)
	}
	p.event(SwitchChannel, p.Name+" "+spaced(old.address)+" "+spaced(primary.address))
	if old.readOnly == "" { // it is not listed, but node-redis needs an event after the switch
		p.event("+slave", p.details("slave", old, primary))
	}
	p.serverChanges("master", peer{}, primary, primary)
}

// listChanges publishes the new servers of a role, and then the changes of each server.
func (p publisher) listChanges(role string, before, now []peer, primary peer) {
	earlier := make([]peer, len(now))
	for i, server := range now {
		at := slices.IndexFunc(before, func(b peer) bool {
			return b.node == server.node && b.address == server.address
		})
		if at < 0 {
			p.event("+"+role, p.details(role, server, primary))
		} else {
			earlier[i] = before[at]
		}
	}
	for i, server := range now {
		p.serverChanges(role, earlier[i], server, primary)
	}
}

// serverChanges publishes that a server has restarted, gone down or come back.
func (p publisher) serverChanges(role string, before, now, primary peer) {
	restarted := before.runID != "" && before.runID != now.runID
	if restarted && role != "sentinel" {
		p.event("+reboot", p.details(role, now, primary))
	}
	switch {
	case before.health != down && now.health == down:
		p.event("+sdown", p.details(role, now, primary))
	case before.health == down && now.health != down:
		p.event("-sdown", p.details(role, now, primary))
	}
}

// details returns "ROLE NAME HOST PORT", and for other roles than master "@ NAME HOST PORT" of the
// master. Clients read the words by position.
func (p publisher) details(role string, server, primary peer) string {
	ofPrimary := p.Name + " " + spaced(primary.address)
	name := server.address
	switch role {
	case "master":
		return "master " + ofPrimary
	case "sentinel":
		name = server.id()
	}
	return fmt.Sprintf("%s %s %s @ %s", role, name, spaced(server.address), ofPrimary)
}

// spaced returns the host and port of an address as Sentinel writes them.
func spaced(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return host + " " + port
}
