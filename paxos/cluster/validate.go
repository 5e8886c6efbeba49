package cluster

import (
	"errors"
	"fmt"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Validate returns the first error in the file. A file from Load, Parse or AddNode is valid; call
// it again after changing a field.
func (f *File) Validate() error {
	if f.Cluster == 0 && !f.bootstraps {
		return f.fault("cluster",
			`cluster is missing: write cluster = and the id that "wirepaxos cluster new" generates`)
	}
	if 0 < f.MTU && f.MTU < paxos.MinMTU {
		return f.fault("mtu", "mtu %d is too small for the protocol's headers: write 0, or at least %d",
			f.MTU, paxos.MinMTU)
	}
	for _, s := range f.settings() {
		if !s.valid {
			return f.fault(s.key, "%s %s is not allowed: write %s", s.key, s.value, s.allowed)
		}
	}
	for _, rule := range []func() error{f.checkTiming, f.checkSizes, f.checkGroups, f.checkNodes,
		f.checkCounts, f.checkEndpoints, f.checkOtherGroups} {
		if err := rule(); err != nil {
			return err
		}
	}
	if f.MTU == 0 {
		return nil // only the running process knows its interface's MTU
	}
	return f.CheckMTU(f.MTU)
}

// CheckMTU returns an error if the protocol cannot run with frames of mtu bytes.
func (f *File) CheckMTU(mtu int) error {
	if mtu < paxos.MinMTU {
		return f.fault("mtu", "frames of %d bytes are too small, the protocol needs %d: raise mtu, "+
			"or the interface's", mtu, paxos.MinMTU)
	}
	if minimum := int64(4 * mtu); f.ValueBytes < minimum {
		return f.fault("value_bytes", "value_bytes is %d, which is too little for frames of %d "+
			"bytes: want at least %d", f.ValueBytes, mtu, minimum)
	}
	// A leader sends all fragments of a value to all acceptors and learners in one step.
	all := len(f.Acceptors()) + len(f.Learners())
	if n := wire.AcceptFrames(mtu, int(f.MaxValue)); n*all > outbox.OutboxSize/2 {
		return f.fault("max_value", "a value of max_value %d is %d frames of %d bytes, to each of "+
			"%d acceptors and learners, and a step sends at most %d: lower max_value or raise mtu",
			f.MaxValue, n, mtu, all, outbox.OutboxSize/2)
	}
	return nil
}

// minHeartbeats is the minimum leader timeout, in heartbeats.
const minHeartbeats = 3

func (f *File) checkTiming() error {
	for _, t := range f.Timing.fields() {
		if *t.value < 10*time.Microsecond || *t.value > time.Hour {
			return f.fault("timing."+t.key, "%s %q is not allowed: write \"10us\" to \"1h\"", t.key,
				*t.value)
		}
	}
	if minimum := minHeartbeats * f.Timing.Heartbeat; f.Timing.LeaderTimeout < minimum {
		return f.fault("timing.leader_timeout",
			"leader_timeout %s is shorter than %d heartbeats of %s, so one lost frame could change "+
				"the leader: write at least %s, or a shorter heartbeat",
			f.Timing.LeaderTimeout, minHeartbeats, f.Timing.Heartbeat, minimum)
	}
	return nil
}

// checkSizes checks settings that depend on each other.
func (f *File) checkSizes() error {
	const headers = 44 // of a value and the timestamp before it: paxos/PROTOCOL.md
	ring := int64(1)   // holds four of the largest values
	for ring < 4*(f.MaxValue+headers) {
		ring *= 2
	}
	if f.ValueBytes < ring {
		return f.fault("value_bytes",
			"value_bytes %d is too small for values of %d bytes (max_value): write at least %d",
			f.ValueBytes, f.MaxValue, ring)
	}
	if f.Distance != 0 && f.Distance < f.Window {
		return f.fault("distance", "distance %d is less than window %d: write a smaller window; a "+
			"cluster that has run must keep its distance", f.Distance, f.Window)
	}
	if minimum := f.LeastIdle(); f.SessionIdle < minimum {
		return f.fault("session_idle",
			"session_idle %d is too small for %d sessions, whose renewals alone would use it up: "+
				"write at least %d", f.SessionIdle, f.Sessions, minimum)
	}
	return nil
}

// LeastIdle returns the minimum SessionIdle for the number of sessions. An idle session is renewed
// after a quarter of SessionIdle. Each renewal advances the log, up to four times if late answers
// cause retries. Below this minimum, renewals would trigger each other forever.
func (f *File) LeastIdle() int64 { return 4 * 4 * int64(f.Sessions) }

func (f *File) checkNodes() error {
	nodes, identities := make(map[uint16]Node), make(map[uint64]uint16)
	for _, n := range f.Nodes {
		if n.ID == 0 || n.ID >= paxos.MaxNodes {
			return f.NodeError(n, "id", "id is missing or out of range: write 1 to %d",
				paxos.MaxNodes-1)
		}
		if other, taken := nodes[n.ID]; taken {
			return f.NodeError(n, "id", "id is taken in line %d: give every node its own",
				f.lines[other.at])
		}
		nodes[n.ID] = n
		if other, taken := identities[n.Identity]; taken && n.Identity != 0 {
			return f.NodeError(n, "identity",
				"identity is that of node %d: run `wirepaxos acceptor init` once for each acceptor",
				other)
		}
		identities[n.Identity] = n.ID
		if key, err := f.checkNode(n); err != nil {
			return f.NodeError(n, key, "%v", err)
		}
	}
	return nil
}

// checkNode validates a node in isolation. It returns the first error and its key.
func (f *File) checkNode(n Node) (key string, err error) {
	if n.Roles == 0 || n.Roles&^(Replica|Client) != 0 {
		return "roles", errors.New(`roles are missing: write roles = ["acceptor"], ` +
			"or others of acceptor, proposer, learner, client, replica")
	}
	if n.Identity != 0 && !n.Roles.Has(Acceptor) {
		return "identity", fmt.Errorf("identity is for acceptors, and this is %s: "+
			"write it under the [[node]] that it was generated for", n.Roles)
	}
	if n.Spare && !n.Roles.Has(Acceptor) {
		return "spare", fmt.Errorf("spare is for acceptors, and this is %s: take it out", n.Roles)
	}
	settings := []setting{inRange("queue", n.Queue, 0, 1023, "")}
	if n.Core != dataplane.NoCore {
		settings = append(settings, inRange("core", n.Core, 0, 1023, "")) // the kernel's cpu_set_t
	}
	if n.Idle != "" {
		settings = append(settings,
			oneOf("idle", n.Idle, "", IdleAuto, IdleSpin, IdleYield, IdleBackoff, IdleBlock))
	}
	for _, s := range settings {
		if !s.valid {
			return s.key, fmt.Errorf("%s %s is not allowed: write %s", s.key, s.value, s.allowed)
		}
	}
	if err := checkInterface(n.Interface); err != nil {
		return "interface", err
	}
	if err := checkName("host", n.Host); err != nil {
		return "host", err
	}
	if err := checkName("endpoint", n.Endpoint); err != nil {
		return "endpoint", err
	}
	return f.checkAddress(n)
}

func (f *File) checkCounts() error {
	for _, limit := range []struct {
		role    Roles
		maximum int
	}{{Acceptor, paxos.MaxAcceptors}, {Proposer, MaxProposers}} {
		nodes := f.having(limit.role)
		switch {
		case len(nodes) == 0 && f.names != nil:
			return f.fault("node", "no line names a %s or a replica: add one", limit.role)
		case len(nodes) == 0:
			return f.fault("node", "no node has the role %s: add a [[node]] with roles = [%q]",
				limit.role, limit.role)
		case len(nodes) > limit.maximum:
			return f.NodeError(nodes[limit.maximum], "roles",
				"%s number %d: at most %d are supported, take the role from some", limit.role,
				limit.maximum+1, limit.maximum)
		}
	}
	if len(f.FirstAcceptors()) == 0 {
		return f.NodeError(f.Acceptors()[0], "spare",
			"all acceptors are spares: take spare from those that vote from the beginning")
	}
	return nil
}

// checkEndpoints checks that nodes of one endpoint, queue, NIC or host agree about it.
func (f *File) checkEndpoints() error {
	ends, err := f.endpoints()
	if err != nil || f.Transport == TransportMem {
		return err
	}
	for i, b := range ends {
		for _, a := range ends[:i] {
			n, other := b.Nodes[0], a.Nodes[0].ID
			sameNIC := !a.MAC.IsZero() && a.MAC == b.MAC
			switch {
			case sameNIC && a.Interface != "" && b.Interface != "" && a.Interface != b.Interface:
				return f.NodeError(n, "interface",
					"interface %s has the mac of node %d on %s: write the same interface, or its own mac",
					b.Interface, other, a.Interface)
			case f.Transport == TransportAFXDP && sameNIC && a.Queue == b.Queue:
				return f.NodeError(n, "queue",
					"queue %d of mac %s is taken by node %d with another ip: write another queue",
					b.Queue, b.MAC, other)
			case a.IP.IsValid() && a.IP == b.IP && !a.MAC.IsZero() && !b.MAC.IsZero() && !sameNIC:
				return f.NodeError(n, "mac",
					"mac %s has the ip of node %d with mac %s: write the same mac, or its own ip",
					b.MAC, other, a.MAC)
			}
		}
	}
	return nil
}
