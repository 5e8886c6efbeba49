package rig

import (
	"encoding/json"
	"maps"
	"slices"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// trace adds the hooks that follow one value in every so many through the roles of the loop.
func (l *hostLoop) trace(every uint) (err error) {
	s := &l.Spec
	l.notes, err = bench.NewStageNotes(int(every), paxos.Quorum(len(s.File.FirstAcceptors())))
	if err != nil {
		return err
	}
	s.Observe = l.observe
	s.Left = func(id paxos.NodeID, held []paxos.Message) {
		l.notes.Voted(dataplane.Now(), id, held)
	}
	s.Trace = func(query []byte) json.RawMessage {
		answer, _ := json.Marshal(bench.AnswerQuery(l.stages(), query)) // it has only integers
		return answer
	}
	if l.client != nil {
		l.client.notes = l.stages
		l.client.load.Notes = l.notes
	}
	return nil
}

// observe traces a step. A client's records have the same times as its latencies.
func (l *hostLoop) observe(t node.Stepped) {
	// All steps of a cycle may have the same Now, but none begins before the last has ended.
	step := bench.Step{Began: max(t.Now, l.stepEnded), Ended: dataplane.Now(), Node: t.Node,
		Role: t.Role, In: t.In, Out: t.Out, Held: t.Held}
	l.stepEnded = step.Ended
	if t.Role == cluster.Client && l.client != nil {
		step.Ended = l.client.now
	}
	l.notes.Observe(&step)
}

// breakDown asks the servers where the time of the ended load went. It returns nil without tracing.
func (l *clientLoop) breakDown() *bench.Breakdown {
	if l.notes == nil {
		return nil
	}
	var from paxos.Time
	l.process.Inspect(func() { from = l.load.Phase().From })
	return bench.BreakDown(l.notes(), from, func(query []byte) (all []bench.StageNote) {
		var nodes paxos.NodeSet
		for id := range l.after.answers {
			nodes |= paxos.SetOf(id)
		}
		answers := l.process.Trace(nodes, query)
		for _, id := range slices.Sorted(maps.Keys(answers)) {
			var notes []bench.StageNote
			if json.Unmarshal(answers[id].Trace, &notes) == nil { // else it does not trace
				all = append(all, notes...)
			}
		}
		return all
	})
}
