package node

import (
	"errors"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/node/internal/roster"
)

// requestRoster passes the request of a replica that joins or has moved on to the leader. The
// replica repeats it until it sees the result.
func (p *Process) requestRoster(request string) {
	words := strings.Fields(request)
	if !p.node.roster.View().Heeds(words) {
		return
	}
	answered, err := p.relay(request, new(any), membersRelayWait)
	if !answered {
		_, err = p.execute(words)
	}
	if err != nil && err.Error() != p.refused {
		p.refused = err.Error()
		p.spec.warn("the request %q of a replica is refused: %v", request, err)
	}
}

// joinHere handles "join GOAL ID=ADDRESS".
func (p *Process) joinHere(args []string) (any, error) {
	if len(args) != 2 {
		return nil, errors.New("join takes a goal and an address")
	}
	t, err := p.node.parseTarget(args[1])
	if err == nil {
		err = p.checkNewAddress(t)
	}
	if err == nil && t.Address != "" {
		p.command(func() { err = p.node.roster.Join(dataplane.Now(), args[0], t) })
	}
	return nil, err
}

// moveHere handles "move ID=ADDRESS".
func (p *Process) moveHere(args []string) (any, error) {
	if len(args) != 1 {
		return nil, errors.New("move takes an address")
	}
	t, err := p.node.parseTarget(args[0])
	if err == nil && t.Address != "" {
		p.command(func() { err = p.node.roster.Move(dataplane.Now(), t) })
	}
	return nil, err
}

// addLookupTimeout lets the answer reach a process that has relayed the request.
const addLookupTimeout = membersRelayWait / 2

// checkNewAddress returns why a target cannot be a new member, or nil. It looks names up.
func (p *Process) checkNewAddress(t roster.Target) error {
	if p.node.roster == nil {
		return nil
	}
	v := p.node.roster.View()
	return v.CheckNewcomer(t, func(address string, members []bootstrap.Server) error {
		if p.names == nil {
			return nil
		}
		return p.names.CheckNewcomer(address, members, addLookupTimeout)
	})
}
