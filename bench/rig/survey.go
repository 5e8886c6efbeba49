package rig

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"sync"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/loopsurvey"
)

// A client surveys all nodes at the end of the warm-up, and again after the last answer. Its load
// stays in the warm-up until the first survey is complete, so no survey falls into the measurement.

// survey has the answers of one round, by the keys of namesOf.
type survey struct {
	answers   map[paxos.NodeID]*loopsurvey.Survey
	delivered uint64 // values of the client when the round began
	submitted uint64 // likewise
}

// namesOf names this process, and the others that have a server. The key is a node of each.
func namesOf(f *cluster.File, client paxos.NodeID) map[paxos.NodeID]string {
	names := map[paxos.NodeID]string{}
	for _, e := range f.Endpoints() {
		id := paxos.NodeID(e.Nodes[0].ID)
		if e.Has(uint16(client)) {
			id = client
		}
		if name := nameOf(&e, client); name != "" {
			names[id] = name
		}
	}
	return names
}

// nameOf lists the servers of an endpoint, and the client if it is there: "proposer 4 + client 6".
func nameOf(e *cluster.Endpoint, client paxos.NodeID) string {
	var list []string
	for _, n := range e.Nodes {
		roles := n.Roles & cluster.Replica
		if n.ID == uint16(client) {
			roles = n.Roles
		}
		if roles != 0 {
			list = append(list, fmt.Sprintf("%v %d", roles, n.ID))
		}
	}
	return strings.Join(list, " + ")
}

// survey asks all processes, or the second time those that answered the first.
func (l *clientLoop) survey() (s survey) {
	var nodes paxos.NodeSet
	for id := range l.names {
		if l.before.answers == nil || l.before.answers[id] != nil {
			nodes |= paxos.SetOf(id)
		}
	}
	l.process.Inspect(func() {
		c := &l.process.Clients()[0].Counters
		s.delivered, s.submitted = c.Delivered, c.Submitted
	})
	s.answers = l.process.Survey(nodes)
	return s
}

// logLength returns the number of values in the log of the learner that is furthest ahead.
func (s *survey) logLength() (values uint64) {
	for _, answer := range s.answers {
		values = max(values, answer.Delivered)
	}
	return values
}

// growth returns by how many values the log has grown between the surveys, or 0 if that is unknown.
func (l *clientLoop) growth() uint64 {
	before, after := l.before.logLength(), l.after.logLength()
	if before < l.before.delivered { // the client's learner did not answer, or is of release 0.10
		return 0
	}
	return after - min(after, before)
}

// surveyBefore ends the warm-up of all groups once each has had its time, or has ended.
func (c *clients) surveyBefore() {
	for _, l := range c.loops {
		warm := l.began != 0 && dataplane.Now() >= l.began+int64(c.cfg.Load.Warmup)
		if !c.held || !warm && !l.over {
			return
		}
	}
	c.eachBegun(func(l *clientLoop) { l.before = l.survey() })
	c.held, c.cpu = false, bench.ReadCPUTimes()
	for _, l := range c.loops {
		l.process.Inspect(func() { l.load.Release(dataplane.Now()) })
		l.process.Prompt()
	}
}

// eachBegun calls do for all groups whose cluster has answered, concurrently.
func (c *clients) eachBegun(do func(*clientLoop)) {
	var all sync.WaitGroup
	for _, l := range c.loops {
		if l.began != 0 {
			all.Go(func() { do(l) })
		}
	}
	all.Wait()
}

// nodes describes the processes of the run, or returns nil if there was no survey.
func (l *clientLoop) nodes() (nodes []bench.Node) {
	for id := range paxos.NodeID(paxos.MaxNodes) {
		name := l.names[id]
		if name == "" || l.before.answers == nil {
			continue
		}
		before, after := l.before.answers[id], l.after.answers[id]
		n := bench.NewNode(name, before, after, l.after.delivered-l.before.delivered)
		if l.after.answers != nil { // else the run was interrupted
			n.Since(cmp.Or(l.earlier[id], before), after)
			n.CountOtherValues(l.growth(), l.after.submitted-l.before.delivered)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// forgetSurveys prepares the next step of a sweep. It keeps the last answer of each node.
func (l *clientLoop) forgetSurveys() {
	maps.Copy(l.earlier, l.before.answers)
	maps.Copy(l.earlier, l.after.answers)
	l.before, l.after = survey{}, survey{}
	l.breakdown = nil
}
