package outbox

import (
	"errors"
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// EventKind is the kind of an Event.
type EventKind uint8

// The events. They are rare; the node prints them.
const (
	EventLeading         EventKind = 1 + iota // it leads with Ballot from Instance on
	EventPreempted                            // it lost Ballot to the higher ballot Other
	EventFollowing                            // another proposer leads with Ballot
	EventStopped                              // no quorum is left: Count acceptors lost their votes
	EventAmnesia                              // acceptor Node has lost its promises
	EventChanging                             // it replaces acceptor Count with acceptor Node
	EventMembers                              // membership Count holds from Instance on
	EventLetIn                                // membership Count admitted this acceptor
	EventStoreFull                            // acceptor Node has no space for Instance
	EventConflict                             // acceptor Node has another value at Ballot
	EventLeaseExpired                         // learner Node did not renew its registration
	EventRegistered                           // learner or client Node registered
	EventBehind                               // this learner is below the low watermark Instance
	EventNoState                              // no reachable learner has a snapshot for Instance
	EventMissed                               // this learner's application missed Count values
	EventRestored                             // it installed Node's snapshot at Instance
	EventRoundsUsedUp                         // it waits for more ballot rounds
	EventUnreadableBatch                      // the chosen batch of Instance cannot be read
	EventHeldBack                             // learner Node is Count instances behind
	EventLetGo                                // the leader evicted learner Node
	EventTakenBack                            // learner Node has caught up to Instance
	EventResigned                             // it gave up Ballot: see Leadership
	EventHandoverFailed                       // Node did not take over; this proposer still leads
	EventFewLearners                          // it cannot trim without Count more learners
	EventWentBack                             // Node revealed a rollback of this acceptor's WAL
	EventForgotten                            // no quorum remembers what learner Node delivered
	EventLevel                                // Level is in force after Instance
	EventOutdated                             // the log needs Level, which this learner lacks
	EventForked                               // learners' logs differ below Instance, as Node shows
	EventDiverged                             // its state at Instance is not that of the majority
	EventDisputed                             // states at Instance differ, and none has a majority
	EventServing                              // it serves again after a divergence or dispute
	EventGroupsLost                           // UDP segmentation to Node loses frames
	EventForeign                              // the listed peer Node belongs to another cluster
	EventFenced                               // it yields to the cluster of Node; 0: no longer
	EventCaughtUp                             // it took the log of Node up to Instance
	EventPeerLost                             // Node does not answer; Count 1: it never has
	EventPeerStopped                          // the member Node has shut down
	EventPeerKey                              // the frames of the member Node fail authentication
	EventPeerBack                             // Node answers again, after Count milliseconds
	EventPeerRestarted                        // Node has restarted before it was missed
	EventQuorumLost                           // Count voters are missing; Node led last, or is 0
	EventQuorumBack                           // Node leads, after Count milliseconds without quorum
	EventGivesWay                             // its links are narrow, so it hands over to Node
	EventPeerRefused                          // Node's log lacks a vote; Count 1: it has diverged
	EventRefused                              // likewise for its own log, as Node says
	NumEvents
)

var eventNames = [NumEvents]string{
	"none", "leading", "preempted", "following", "stopped", "amnesia", "changing", "members",
	"let-in", "store-full", "conflict", "lease-expired", "registered", "behind", "no-state",
	"missed", "restored", "rounds-used-up", "unreadable-batch", "held-back", "let-go", "taken-back",
	"resigned", "handover-failed", "few-learners", "went-back", "forgotten",
	"level", "outdated", "forked", "diverged", "disputed", "serving", "groups-lost",
	"foreign", "fenced", "caught-up", "peer-lost", "peer-stopped", "peer-key", "peer-back",
	"peer-restarted", "quorum-lost", "quorum-back", "gives-way", "peer-refused", "refused",
}

func (k EventKind) String() string {
	if k >= NumEvents {
		return "?"
	}
	return eventNames[k]
}

// Event is something that operators should know.
type Event struct {
	Kind     EventKind
	Node     wire.NodeID
	Ballot   wire.Ballot
	Other    wire.Ballot
	Instance wire.Instance
	Count    int

	Leadership Leadership
	Level      wire.Level

	cause cause
}

// lastResort is advice that can destroy data. Only a node that has seen a quorum lose its promises
// gives it, and after all other advice.
const lastResort = "force a new cluster with `wirepaxos cluster recover` " +
	`(RUNBOOK.md, "A lost quorum")`

// ForeignAdvice says what to do about a listed peer that belongs to another cluster.
const ForeignAdvice = "that node or this one has the wrong state directory, peers or cluster " +
	`file, or was left out of a disaster recovery: see RUNBOOK.md, "WirepaxosForeignPeer"`

func (e Event) String() string {
	if e.cause != unknownCause {
		return e.causeText()
	}
	return e.kindText()
}

func (e Event) kindText() string {
	switch e.Kind {
	case EventLeading:
		return fmt.Sprintf("leads by ballot %v from instance %d on", e.Ballot, e.Instance)
	case EventPreempted:
		return fmt.Sprintf("no longer leads by ballot %v: ballot %v of node %d is higher", e.Ballot,
			e.Other, e.Other.Proposer())
	case EventFollowing:
		return fmt.Sprintf("follows node %d, which leads by ballot %v",
			e.Ballot.Proposer(), e.Ballot)
	case EventStopped:
		return fmt.Sprintf("no quorum is left: %d acceptors do not vote; `wirepaxos status` of "+
			"each says why. Start them with their own state directories. Only if their promises "+
			"are lost for good, %s", e.Count, lastResort)
	case EventAmnesia:
		return fmt.Sprintf(
			"acceptor %d does not vote: its own status says why. After a restart it rejoins "+
				"automatically; a majority must stay up until then", e.Node)
	case EventChanging:
		return e.change()
	case EventMembers:
		return fmt.Sprintf("knows membership %d, which holds from instance %d on", e.Count,
			e.Instance)
	case EventLetIn:
		return fmt.Sprintf("votes: membership %d let it in", e.Count)
	case EventStoreFull:
		return fmt.Sprintf("acceptor %d has no room for instance %d, and the leader retries. If "+
			"this lasts, `wirepaxos admin status` names the slow learner or the full disk; if "+
			"neither, raise value_bytes", e.Node, e.Instance)
	case EventConflict:
		return fmt.Sprintf(
			"acceptor %d refused instance %d: another value came with the same ballot %v. Two "+
				"processes run under one id: stop one",
			e.Node, e.Instance, e.Ballot)
	case EventLeaseExpired:
		return fmt.Sprintf("node %d is gone: it did not renew its registration", e.Node)
	case EventRegistered:
		return fmt.Sprintf("node %d registered", e.Node)
	case EventBehind, EventCaughtUp, EventRestored:
		return e.transferText()
	case EventNoState:
		return fmt.Sprintf("delivery has stopped: this learner needs a snapshot at instance %d, "+
			"and no reachable node has one. Start the replicas that are down; it then resumes "+
			"automatically",
			e.Instance)
	case EventMissed:
		return fmt.Sprintf("delivery has stopped: %d values were trimmed before the application "+
			"got them; restart it with snapshots (node.Spec.States), or let it skip them "+
			"(node.Spec.AllowGaps)", e.Count)
	case EventRoundsUsedUp:
		return "waits for rounds to be reserved in the state directory"
	case EventHeldBack, EventFewLearners, EventLetGo, EventTakenBack:
		return e.slowText()
	case EventUnreadableBatch:
		return fmt.Sprintf("the batch chosen in instance %d cannot be read; its values are skipped on "+
			"every learner alike", e.Instance)
	case EventResigned:
		return fmt.Sprintf("no longer leads by ballot %v: %s", e.Ballot, e.Leadership.Why())
	case EventWentBack, EventForgotten, EventRefused:
		return e.backText()
	case EventLevel, EventOutdated:
		return e.levelText()
	case EventGivesWay, EventHandoverFailed:
		return e.handoverText()
	}
	return e.checkText()
}

// handoverText returns the text of an event about a handover.
func (e Event) handoverText() string {
	if e.Kind == EventGivesWay {
		return fmt.Sprintf("hands over to node %d, since values have been waiting for the links "+
			"of this node for seconds: check its network", e.Node)
	}
	return fmt.Sprintf("still leads by ballot %v: node %d did not take over in time; check "+
		"that it runs and follows this node", e.Ballot, e.Node)
}

// transferText returns the text of an event about a learner below the low watermark.
func (e Event) transferText() string {
	switch e.Kind {
	case EventBehind:
		return fmt.Sprintf("is behind the low watermark %d: fetches the log or a snapshot from "+
			"another learner; no action is needed", e.Instance)
	case EventCaughtUp:
		return fmt.Sprintf("took the log up to instance %d from learner %d", e.Instance, e.Node)
	}
	return fmt.Sprintf("took state up to instance %d from learner %d", e.Instance, e.Node)
}

// slowText returns the text of an event about learners that hold the leader back.
func (e Event) slowText() string {
	switch e.Kind {
	case EventHeldBack:
		return fmt.Sprintf("learner %d holds the cluster back: %d instances behind",
			e.Node, e.Count)
	case EventFewLearners:
		return fmt.Sprintf(
			"the log is full, and learners are missing: %d more must have delivered it before it is trimmed; start those that are down, or wait until they have caught up",
			e.Count)
	case EventLetGo:
		return fmt.Sprintf(
			"learner %d no longer holds the cluster back: it was evicted, %d instances behind",
			e.Node, e.Count)
	case EventTakenBack:
		return fmt.Sprintf("learner %d has caught up to instance %d and counts again",
			e.Node, e.Instance)
	}
	return "?"
}

// backText returns the text of an event about a disk rollback.
func (e *Event) backText() string {
	if e.Kind == EventForgotten {
		return "does not lead: " + ForgottenText(e.Node, e.Instance)
	}
	if e.Kind == EventRefused && e.Count != 0 {
		return "does not vote: " + DivergedText
	}
	if e.Kind == EventRefused {
		return "does not vote: " + BehindText
	}
	return "does not vote: " + RollbackText(e.Node)
}

// levelText returns the text of an event about the feature level.
func (e *Event) levelText() string {
	if e.Kind == EventOutdated {
		return OutdatedError(e.Level).Error()
	}
	return fmt.Sprintf("applies the log at level %v after instance %d", e.Level, e.Instance)
}

// checkText returns the text of an event from a consistency or link check.
func (e *Event) checkText() string {
	switch e.Kind {
	case EventForked:
		return e.forkText()
	case EventDiverged:
		return fmt.Sprintf("does not serve: its state at instance %d differs from that of the "+
			"majority; it installs a snapshot from one of those replicas", e.Instance)
	case EventDisputed:
		return fmt.Sprintf("does not serve: the replicas' states at instance %d differ, and none has "+
			"a majority; start the replicas that are down, or choose one with `wirepaxos admin "+
			"verify --keep NODE` (RUNBOOK.md, \"WirepaxosReplicasDiffer\")", e.Instance)
	case EventServing:
		return "serves again, with the state of the other replicas"
	case EventForeign:
		return fmt.Sprintf("node %d belongs to another cluster: %s", e.Node, ForeignAdvice)
	case EventFenced:
		if e.Node == 0 {
			return "votes again: no other cluster has a quorum among the listed nodes"
		}
		return fmt.Sprintf("does not vote: a cluster with the same past runs at the address of "+
			"node %d, and has a quorum too. `admin status` says which machines to stop", e.Node)
	case EventGroupsLost:
		return fmt.Sprintf("turns UDP segmentation off: groups of frames do not reach node %d, and "+
			"single frames do; write `udp_segment = \"off\"` to start that way", e.Node)
	}
	return e.outageText()
}

// outageText returns the text of an event about a member or the quorum that is lost or back.
func (e *Event) outageText() string {
	took := fmt.Sprintf("%.1fs", float64(e.Count)/1e3)
	switch e.Kind {
	case EventPeerLost:
		if e.Count != 0 {
			return fmt.Sprintf("node %d does not answer, and never has: start it, or check the "+
				"network, and that both have the same --transport and --link", e.Node)
		}
		return fmt.Sprintf("node %d does not answer: it is down, or cut off from this node", e.Node)
	case EventPeerStopped:
		return fmt.Sprintf("node %d has shut down", e.Node)
	case EventPeerKey:
		return fmt.Sprintf("node %d has another key than this node, or only one of them has a "+
			"key, so its frames are dropped: give all nodes the same key file", e.Node)
	case EventPeerRefused:
		if e.Count != 0 {
			return fmt.Sprintf("node %d %s: %s", e.Node, OtherLog, CopyAdvice)
		}
		return fmt.Sprintf("node %d %s: %s", e.Node, OlderLog, RestoreAdvice)
	case EventPeerBack:
		return fmt.Sprintf("node %d is back after %v", e.Node, took)
	case EventPeerRestarted:
		return fmt.Sprintf("node %d has restarted", e.Node)
	case EventQuorumLost:
		return e.quorumText()
	case EventQuorumBack:
		return fmt.Sprintf("the quorum is back after %v, and node %d leads", took, e.Node)
	}
	return "?"
}

func (e *Event) quorumText() string {
	what := "the quorum is lost"
	if e.Node == 0 {
		what = "there is no quorum yet"
	}
	switch e.Count {
	case 0:
		return what + ", since this node hears no leader: `admin status` says why"
	case 1:
		return what + ": clients get no answer until 1 more voter answers and votes"
	}
	return fmt.Sprintf("%s: clients get no answer until %d more voters answer and vote", what,
		e.Count)
}

// change says what EventChanging changes.
func (e *Event) change() string {
	switch {
	case e.Node == 0:
		return fmt.Sprintf("removes acceptor %d from the voters", e.Count)
	case e.Count == 0:
		return fmt.Sprintf("lets acceptor %d in", e.Node)
	case int(e.Node) == e.Count:
		return fmt.Sprintf("lets acceptor %d back in", e.Node)
	}
	return fmt.Sprintf("lets acceptor %d in, in place of acceptor %d", e.Node, e.Count)
}

// RollbackText explains a WAL rollback that a node has revealed.
func RollbackText(by wire.NodeID) string {
	return fmt.Sprintf("its log is older than what node %d heard of it, as after a restore "+
		"from a backup. It rejoins automatically; a majority must stay up until then", by)
}

// ForgottenText says what to do when a quorum has forgotten what a learner delivered.
func ForgottenText(learner wire.NodeID, i wire.Instance) string {
	return fmt.Sprintf("learner %d has delivered everything below instance %d, and a quorum of the "+
		"acceptors does not remember that, as if snapshots or backups of several machines had been "+
		"restored. Start the nodes that are down. Only if that does not help, %s", learner, i,
		lastResort)
}

// OutdatedError explains that the log needs an unsupported feature level.
func OutdatedError(needs wire.Level) error {
	return errors.New("delivery has stopped: the log needs level " + needs.String() +
		", and this program is too old for that: install the release of the other nodes, and " +
		"restart it")
}

func (e *Event) forkText() string {
	other := "another learner's snapshot"
	if e.Node != 0 {
		other = fmt.Sprintf("learner %d", e.Node)
	}
	return fmt.Sprintf("delivery has stopped: the log has forked below instance %d, as %s shows. "+
		"Restored backups cause this. If this process is a test copy, stop only the copies. "+
		"Otherwise both histories are kept: stop all nodes, and "+
		"choose one with `wirepaxos cluster recover` (RUNBOOK.md, \"A lost quorum\")",
		e.Instance, other)
}
