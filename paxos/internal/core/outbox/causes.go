package outbox

import (
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// A node may know more about an event than the role or the link that found it. The event then
// names that cause and its cure, in place of the general advice.

// cause refines the text of an event.
type cause uint8

const (
	unknownCause cause = iota
	peerInExperiment
	selfInExperiment
	onlyLearner
)

// Experiment says which of two nodes of one cluster file runs with --experiment; "": neither or
// both do, or their files differ.
type Experiment string

// The values of control.PeerStatus.Experiment.
const (
	ExperimentAtPeer Experiment = "peer"
	ExperimentAtSelf Experiment = "self"
)

// Foreign returns the event for a listed peer that belongs to another cluster.
func Foreign(peer wire.NodeID, who Experiment) Event {
	e := Event{Kind: EventForeign, Node: peer}
	switch who {
	case ExperimentAtPeer:
		e.cause = peerInExperiment
	case ExperimentAtSelf:
		e.cause = selfInExperiment
	}
	return e
}

// NoState returns the event for a learner that needs a snapshot at an instance, and gets none.
func NoState(at wire.Instance, isOnlyLearner bool) Event {
	e := Event{Kind: EventNoState, Instance: at}
	if isOnlyLearner {
		e.cause = onlyLearner
	}
	return e
}

func (e Event) causeText() string {
	const giveToAll = "give --experiment to all nodes, clients too, or to none"
	switch e.cause {
	case peerInExperiment:
		return fmt.Sprintf("node %d runs with --experiment, and this node without: %s", e.Node,
			giveToAll)
	case selfInExperiment:
		return fmt.Sprintf("node %d runs without --experiment, and this node with it: %s", e.Node,
			giveToAll)
	}
	return fmt.Sprintf("delivery has stopped: this learner needs a snapshot at instance %d, and "+
		"the cluster has no other learner. With --experiment, stop all nodes and start them again. "+
		`Otherwise see RUNBOOK.md, "The only learner"`, e.Instance)
}
