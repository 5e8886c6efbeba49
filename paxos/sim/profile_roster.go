package sim

import (
	"fmt"
	"io"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// The profile "roster" is "deployed" with the members in the log (PROTOCOL.md, "The roster"). An
// operator adds, replaces and removes replicas, and each machine starts with the roster that its
// own disk has. Some starts have a clock that is far ahead.

// rosterFaults is the state of that operator.
type rosterFaults struct {
	latest wire.Roster // that any learner has delivered
	goal   wire.Change // that the leader was asked to reach by itself; zero: none
}

func rosterAddress(id paxos.NodeID) string { return fmt.Sprintf("r%d:7471", id) }

// placeRoster gives the replicas addresses, and adds machines up to the limit.
func (c *plan) placeRoster() {
	f := c.file
	for k := len(f.Nodes); k < paxos.MaxAcceptors; k++ {
		f.Nodes = append(f.Nodes, cluster.NewNode(uint16(firstAcceptor+k), f.Nodes[0].Roles))
		f.Nodes[k].Spare = true
	}
	for k := range f.Nodes {
		n := &f.Nodes[k]
		n.Endpoint, n.Address, n.Spare = "", fmt.Sprint("r", n.ID), n.Spare || k >= 5
	}
}

// listedFile returns the file that node.Found would give the machine. An empty disk gets the latest
// roster, as from the answers of the members.
func (m *machine) listedFile() *cluster.File {
	f := m.w.plan.file
	first := bootstrap.Status{Phase: bootstrap.Begun, ID: m.ids[0], Identity: 1,
		Charter: bootstrap.Charter{Cluster: f.Cluster, Servers: config.Servers(f)}}
	for i, n := range f.Acceptors() {
		first.Servers[i].Identity = n.Identity
	}
	if m.joined.ID == 0 || m.diskLost {
		m.joined = first
		if latest := m.w.faults.latestRoster(); latest.Version != 0 {
			m.joined = first.Adopt(latest)
		}
	}
	s := m.joined
	state, _ := m.state(m.ids[0]) // it never fails
	if pin, err := state.Open("pin"); err == nil {
		text, _ := io.ReadAll(pin) // it is in memory
		if kept, err := bootstrap.Parse(text); err == nil {
			s = kept
		}
	}
	listed, err := config.Relist(f, first.Charter, s)
	if err != nil {
		panic(err)
	}
	return listed
}

// startTime returns what the wall clock shows at a start.
func (m *machine) startTime() uint64 {
	if m.w.profile.roster && m.random.percent(25) {
		m.w.faults.tally["starts with a clock ahead"]++
		return uint64(m.w.now/ms + m.random.between(1e5, 1e6))
	}
	return uint64(m.w.now / ms)
}

func (f *faults) latestRoster() wire.Roster {
	for _, l := range rolesOf[*paxos.Learner](f.w.machines...) {
		if r := l.role.Roster(); r.Version > f.roster.latest.Version {
			f.roster.latest = r
		}
	}
	return f.roster.latest
}

// beginRoster starts the operator. After the faults it lists every machine that is left.
func (f *faults) beginRoster() {
	r := newRandom(f.seed, "roster")
	var again func()
	again = func() {
		p, ok := f.awakeLeader()
		if ok && f.latestRoster().Version != 0 && !p.role.Changing() {
			f.editRoster(p, roleOf[*paxos.Learner](p.m, p.id).Roster(), &r)
		}
		f.w.events.Add(f.w.now+r.below(16*ms)+1, again)
	}
	again()
}

func (f *faults) editRoster(p running[*paxos.Proposer], roster wire.Roster, r *random) {
	voters, goal := p.role.Members(), &f.roster.goal
	if voters.Has(goal.In) && roster.Of(goal.In).Goal == wire.GoalNone {
		*goal = wire.Change{}
		f.tally["replicas that joined by themselves"]++
	}
	id, other := f.pickAcceptor(r), f.pickAcceptor(r)
	e := roster.Of(id)
	switch {
	case goal.In != 0 && roster.Of(goal.In).Goal != wire.GoalVote: // the request was lost
		e = wire.Replica{Node: goal.In, Goal: wire.GoalVote, Replaces: goal.Out}
	case f.ended:
		i := slices.IndexFunc(f.w.machines,
			func(m *machine) bool { return !m.isGone && !roster.Has(m.replicaID()) })
		if i < 0 {
			return
		}
		e = wire.Replica{Node: f.w.machines[i].replicaID()}
	case goal.In != 0 || len(f.asked) > 0 && f.asked[len(f.asked)-1].Epoch == voters.Epoch &&
		r.percent(90):
		return
	case voters.Has(id):
		if voters.Size() > 3 {
			f.askChange(id, 0)
		}
		return
	case e.Node != 0 && r.percent(70):
		e.Goal = wire.GoalLeave
		f.tally["spares that were removed"]++
	default:
		e = wire.Replica{Node: id, Goal: wire.GoalVote}
		if voters.Has(other) {
			e.Replaces = other
		}
		if !f.mayPursue(&voters, wire.Change{Out: e.Replaces, In: id}) {
			return
		}
		*goal = wire.Change{Out: e.Replaces, In: id}
	}
	e.Address, e.Since = rosterAddress(e.Node), roster.Of(e.Node).Since
	if e.Since == 0 {
		e.Since = roster.Version + 1
	}
	if p.role.ChangeRoster(p.m.clock.local(f.w.now), roster.With(e)) {
		f.w.trace.event(p.m, "proposer %d is asked to list %+v", p.id, e)
		p.m.wake(f.w.now)
	}
}

// mayPursue reports whether a majority would still vote after a change, also if an earlier request
// is chosen first.
func (f *faults) mayPursue(voters *paxos.Membership, c wire.Change) bool {
	return f.staysPossible(voters, c.Out, c.In) &&
		!slices.ContainsFunc(f.asked, func(c wire.Change) bool { return c.Epoch == voters.Epoch })
}
