package node

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"wirepaxos/internal/sys"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/loopsurvey"
)

// A client asks the servers for the figures that explain a measurement. PROTOCOL.md, "Surveys".

const (
	surveyTries = 10                    // each waits for relayRetry
	surveyPause = 10 * time.Millisecond // between two answers: clients cannot keep a loop busy
)

// Survey returns the figures of the processes that run some nodes, this one included. It leaves out
// those that do not answer within about a second, as releases before 0.7 never do. It holds each
// loop up for some ten microseconds, and returns early when the local loop ends.
func (p *Process) Survey(nodes paxos.NodeSet) map[paxos.NodeID]*loopsurvey.Survey {
	return p.Trace(nodes, nil)
}

// Trace is Survey with a query that fits one frame. Processes with a Spec.Trace add their answer.
func (p *Process) Trace(nodes paxos.NodeSet, query []byte) map[paxos.NodeID]*loopsurvey.Survey {
	n := p.node
	n.admin.asking.Lock()
	defer n.admin.asking.Unlock()
	all := map[paxos.NodeID]*loopsurvey.Survey{}
	if own := nodes & n.here; own != 0 {
		if s := p.readSurvey(own.Least()); s != nil {
			s.Trace = p.answerQuery(query)
			all[own.Least()] = s
		}
	}
	// The token names the node that was asked, since another node of its process may answer.
	token, texts := sys.Random(), map[paxos.NodeID]string{}
	retry := time.NewTimer(0)
	defer retry.Stop()
	for missing, tries := nodes&^n.here, 0; missing != 0; {
		select {
		case <-retry.C:
			tries++
			ask := func() { n.askSurveys(missing, token, string(query)) }
			if tries > surveyTries || p.loop.Inspect(ask) != nil {
				return all
			}
			retry.Reset(relayRetry)
		case m := <-n.admin.answers:
			id := paxos.NodeID(m.token - token)
			if m.token-token >= paxos.MaxNodes || m.sequence != uint64(len(texts[id])) {
				continue
			}
			texts[id] += m.text
			s := &loopsurvey.Survey{}
			if m.flags&wire.FlagLast != 0 && json.Unmarshal([]byte(texts[id]), s) == nil {
				all[id], missing = s, missing&^paxos.SetOf(id)
			}
		}
	}
	return all
}

// serveSurveys answers requests until ctx ends.
func (p *Process) serveSurveys(ctx context.Context) {
	var last [paxos.MaxNodes]adminMessage // the answer to each node, for its retries
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-p.node.admin.surveys:
			if last[m.from].token != m.token {
				s := p.readSurvey(m.from)
				if s == nil {
					continue
				}
				s.Trace = p.answerQuery([]byte(m.text))
				text, _ := json.Marshal(s) // it has only integers, strings and JSON
				last[m.from] = adminMessage{token: m.token, text: string(text)}
			}
			_ = p.loop.Inspect(func() { p.node.sendAnswer(m.from, last[m.from]) }) // it asks again
			_ = wait.Sleep(ctx, surveyPause)
		}
	}
}

func (p *Process) answerQuery(query []byte) json.RawMessage {
	if len(query) == 0 || p.spec.Trace == nil {
		return nil
	}
	return p.spec.Trace(query)
}

// readSurvey reads the figures of this process for a node. It returns nil if the loop does not run.
func (p *Process) readSurvey(asker paxos.NodeID) *loopsurvey.Survey {
	s := &loopsurvey.Survey{Incarnation: uint64(p.node.incarnation),
		Setup: loopsurvey.Setup{Core: p.loop.Core(), Idle: p.idle.String()}}
	p.checkPrograms()
	var links control.Status
	if p.loop.Inspect(func() {
		s.ReadLoop(p.loop, p.ports...)
		p.node.readActivity(&s.Activity, &links, asker)
		p.node.readProtocol(s)
	}) != nil {
		return nil
	}
	f, to := p.spec.File, &s.Setup
	to.Batch, to.Multicast = string(f.Batch), f.MulticastText()
	to.HeartbeatNs, to.LeaderTimeoutNs = int64(f.Timing.Heartbeat), int64(f.Timing.LeaderTimeout)
	if slices.ContainsFunc(p.endpoint.Nodes, isAcceptor) {
		to.Storage = f.Storage.In(p.spec.StateDir)
	}
	to.ReadMachine()
	s.ReadCounters()
	s.Activity.Loopback = loopbackFrames(p.file(), p.endpoint, &links)
	return s
}

func isAcceptor(n cluster.Node) bool { return n.Roles.Has(cluster.Acceptor) }
