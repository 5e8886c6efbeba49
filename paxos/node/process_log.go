package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/node/internal/transport"
)

// defaultDropInterval is the interval at which dropped frames are logged, and faults sampled.
const defaultDropInterval = 10 * time.Second

// report logs events and disk faults until the loop ends. With Spec.Log it logs dropped frames too.
func (p *Process) report() {
	drops := time.NewTicker(p.dropInterval)
	defer drops.Stop()
	tell := p.eventSink()
	var disks <-chan time.Time
	if len(p.node.roles.withLog) > 0 {
		t := time.NewTicker(diskCheckInterval)
		defer t.Stop()
		disks = t.C
	}
	for {
		select {
		case n, ok := <-p.notices:
			if !ok {
				p.logDrops(func(read func()) error { read(); return nil }) // the loop has ended
				return
			}
			tell(n)
		case <-drops.C:
			p.sampleFaults(p.loop.Inspect)
			p.logDrops(p.loop.Inspect)
		case <-disks:
			p.reportDisks()
		}
	}
}

// eventSink returns where events go. This is the ranking that Spec.Log describes; logs.Warner has
// that of warnings.
func (p *Process) eventSink() func(Notice) {
	s := &p.spec
	if s.Log != nil {
		return func(n Notice) { logNotice(s.Log, &n) }
	}
	var told toldChanges
	return func(n Notice) {
		if s.Info != nil {
			p.tellChange(&n, &told)
		}
		switch {
		case s.Notice != nil:
			s.Notice(n)
		case slices.Contains(availabilityEvents, n.Event.Kind):
			s.warn("%v %d: %v", n.Role, n.Node, n.Event)
		}
	}
}

// logNoVote logs why an acceptor starts without a vote. For a new member that is no warning.
func (p *Process) logNoVote(id paxos.NodeID, reason string) {
	line := fmt.Sprintf("node %d is catching up, and will vote afterwards", id)
	s := &p.spec
	switch {
	case reason != bootstrap.NewMember:
		s.warn("acceptor %d does not vote: %s", id, reason)
	case s.Log != nil:
		s.Log.Info(line)
	case s.Info != nil:
		s.Info(line)
	}
}

// toldChanges is what Spec.Info was told last.
type toldChanges struct {
	leader paxos.NodeID
	voters []paxos.NodeID
}

// tellChange tells Spec.Info of another leader, of other voters, and of outages. Their beginnings
// are warnings. A new ballot alone is no news.
func (p *Process) tellChange(n *Notice, told *toldChanges) {
	switch e := &n.Event; e.Kind {
	case paxos.EventLeading, paxos.EventFollowing:
		if leader := e.Ballot.Proposer(); leader != told.leader {
			told.leader = leader
			p.spec.Info(fmt.Sprintf("node %d leads", leader))
		}
	case paxos.EventGivesWay, paxos.EventWentBack, paxos.EventRefused:
		p.spec.warn("node %d %v", n.Node, e)
	case paxos.EventPeerLost, paxos.EventPeerKey, paxos.EventPeerRefused, paxos.EventQuorumLost:
		p.spec.warn("%v", e)
	case paxos.EventPeerStopped, paxos.EventPeerBack, paxos.EventPeerRestarted:
		p.spec.Info(e.String())
	case paxos.EventQuorumBack:
		told.leader = e.Node
		p.spec.Info(e.String())
	case paxos.EventMembers:
		var voters []paxos.NodeID
		_ = p.loop.Inspect(func() { // a loop that does not answer has worse to report
			for _, r := range p.node.roles.proposers {
				m := r.Members()
				for id := range paxos.NodeID(paxos.MaxNodes) {
					if r.node == n.Node && m.Has(id) {
						voters = append(voters, id)
					}
				}
			}
		})
		if voters != nil && !slices.Equal(voters, told.voters) {
			told.voters = voters
			p.spec.Info(fmt.Sprintf("the voters are the nodes %v", voters))
		}
	}
}

// warningEvents lists the events that may need an operator's action.
var warningEvents = []paxos.EventKind{
	paxos.EventStopped, paxos.EventAmnesia, paxos.EventStoreFull, paxos.EventConflict,
	paxos.EventLeaseExpired, paxos.EventNoState, paxos.EventMissed, paxos.EventUnreadableBatch,
	paxos.EventHeldBack, paxos.EventLetGo, paxos.EventHandoverFailed, paxos.EventFewLearners,
	paxos.EventWentBack, paxos.EventForgotten, paxos.EventOutdated, paxos.EventForked,
	paxos.EventDiverged, paxos.EventDisputed, paxos.EventGroupsLost, paxos.EventForeign,
	paxos.EventFenced, paxos.EventPeerLost, paxos.EventPeerKey, paxos.EventQuorumLost,
	paxos.EventGivesWay, paxos.EventPeerRefused, paxos.EventRefused,
}

// availabilityEvents lists the events after which an application cannot serve, or can again.
var availabilityEvents = []paxos.EventKind{paxos.EventNoState, paxos.EventMissed,
	paxos.EventOutdated, paxos.EventForeign, paxos.EventFenced,
	paxos.EventForked, paxos.EventDiverged, paxos.EventDisputed, paxos.EventServing}

// logNotice writes an event as a record, without the fields that are 0.
func logNotice(l *slog.Logger, n *Notice) {
	e := &n.Event
	level := slog.LevelInfo
	count := "count"
	if slices.Contains(warningEvents, e.Kind) {
		level = slog.LevelWarn
	}
	switch e.Kind {
	case paxos.EventRegistered: // every role reports every peer
		level = slog.LevelDebug
	case paxos.EventLeaseExpired:
		if n.Role == cluster.Learner { // the client may only have moved to another learner
			level = slog.LevelDebug
		}
	case paxos.EventMembers, paxos.EventLetIn:
		count = "epoch"
	case paxos.EventPeerLost:
		count = "never_heard"
	case paxos.EventPeerRefused, paxos.EventRefused:
		count = "diverged"
	case paxos.EventChanging:
		count = "replaces"
	case paxos.EventPeerBack, paxos.EventQuorumBack:
		count = "duration_ms"
	}
	fields := []any{"node", n.Node, "role", n.Role.String(), "event", e.Kind.String()}
	for _, f := range []struct {
		name  string
		known bool
		value any
	}{
		{"peer", e.Node != 0, e.Node},
		{"ballot", e.Ballot != 0, e.Ballot.String()},
		{"other_ballot", e.Other != 0, e.Other.String()},
		{"instance", e.Instance != 0, e.Instance},
		{count, e.Count != 0, e.Count},
		{"reason", e.Leadership.Cause != 0, e.Leadership.Cause.String()},
		{"feature_level", e.Level != paxos.Level{}, e.Level.String()},
	} {
		if f.known {
			fields = append(fields, f.name, f.value)
		}
	}
	l.Log(context.Background(), level, recordMessage(e), fields...)
}

// recordMessage returns the message of an event's record. Many texts of events have no subject,
// since they are written to follow the name of a role. In a record that name is only a field.
func recordMessage(e *paxos.Event) string {
	switch e.Kind {
	case paxos.EventLeading:
		return "this node became leader"
	case paxos.EventLetIn:
		return "this node became a voter"
	case paxos.EventMembers:
		return "the membership changed"
	case paxos.EventPreempted, paxos.EventFollowing, paxos.EventResigned, paxos.EventGivesWay,
		paxos.EventHandoverFailed, paxos.EventRoundsUsedUp, paxos.EventChanging, paxos.EventLevel,
		paxos.EventBehind, paxos.EventCaughtUp, paxos.EventRestored, paxos.EventWentBack,
		paxos.EventForgotten, paxos.EventDiverged, paxos.EventDisputed, paxos.EventServing,
		paxos.EventFenced, paxos.EventGroupsLost, paxos.EventRefused:
		return "this node " + e.String()
	}
	return e.String()
}

// logDrops logs the frames dropped since the last call. inspect runs a function on the loop.
func (p *Process) logDrops(inspect func(read func()) error) {
	var list []transport.Drops
	if p.spec.Log == nil || inspect(func() { list = p.node.net.TakeDrops() }) != nil {
		return // the loop hangs; the next call retries
	}
	for _, d := range list {
		fields := []any{"node", paxos.NodeID(p.endpoint.Nodes[0].ID), "reason", d.Why,
			"count", d.Count}
		if d.ByPort {
			fields = append(fields, "interface", d.Port.Interface, "queue", d.Port.Queue)
			if d.Unknown {
				fields = append(fields, "address", d.Port.Stranger)
			}
		} else {
			address, peers := p.addressOfAll(d.Nodes)
			if d.Unknown {
				address = d.Port.Stranger
			}
			fields = append(fields, "address", address, "peers", peers)
		}
		p.spec.Log.Warn("frames were dropped", fields...)
	}
}

// addressOfAll returns the addresses of some nodes as the cluster file has them, and their ids.
func (p *Process) addressOfAll(set paxos.NodeSet) (address string, nodes []paxos.NodeID) {
	var keys []string
	for _, e := range p.file().Endpoints() {
		if !set.Has(paxos.NodeID(e.Nodes[0].ID)) {
			continue
		}
		keys = append(keys, e.Key)
		for _, n := range e.Nodes {
			nodes = append(nodes, paxos.NodeID(n.ID))
		}
	}
	return strings.Join(keys, " "), nodes
}
