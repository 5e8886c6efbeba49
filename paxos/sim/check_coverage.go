package sim

import (
	"wirepaxos/paxos"
)

// Features name the parts of the protocol that a run exercised. Faults are counted separately.
const (
	fewSessions      = "few sessions" // the session table is nearly full
	sessionsResumed  = "sessions resumed"
	sessionsCopied   = "sessions copied to another client"
	sessionFenced    = "sessions fenced"
	sessionTaken     = "sessions taken"
	sessionExpired   = "sessions expired"
	sessionNoRoom    = "no room for a session"
	sessionReopened  = "sessions reopened"
	sessionRenewed   = "sessions renewed"
	unknownFates     = "values with unknown fate"
	largeValues      = "values in fragments"
	valuesTorn       = "values torn by a change of the leader"
	valuesTornAlike  = "values torn by others of the same size"
	gapsTold         = "gaps told to a leader"
	gapsInFlight     = "gaps told to a leader with values in flight"
	longSessions     = "sessions longer than their bitmap"
	emptyValues      = "empty values"
	mayDropLearners  = "slow learners may be dropped"
	heldBack         = "held back by a slow learner"
	learnersDropped  = "learners dropped"
	handoversAsked   = "handovers asked for"
	handoversRefused = "handovers refused"
	handoversDone    = "handovers done"
	handoversFailed  = "handovers failed"
	leadersGaveWay   = "leaders that gave way"
	changesAsked     = "changes of the acceptors asked for"
	changesRefused   = "changes of the acceptors refused"
	multicastFrames  = "frames to a group"
	framesToHost     = "frames for several nodes of a host"
	framesForwarded  = "frames forwarded"
	framesJoined     = "long frames joined"
	framesShared     = "frames with a shared part"
	framesGathered   = "frames gathered"
	blocksFreed      = "pool blocks freed"
	singleCrash      = "one crash while all is well"
	quorumLost       = "quorum lost in the end"
	statesTaken      = "states taken from another learner"
	learnersTaken    = "states taken without the application's"
	caughtUp         = "catch-ups from another learner's log"
	caughtUpAlone    = "catch-ups from the learner's own log"
	shortTails       = "tails that end before the present"
	shortAbsences    = "short absences without a snapshot"
	votesKept        = "votes kept on a damaged disk"
	readsRun         = "reads"
	replicaCommands  = "commands of replicas"
	replicaReads     = "reads of replicas"
	replicaUnknown   = "commands of replicas with unknown fate"
	replicaOnLoop    = "commands that replicas applied on the loop"
	remoteWrites     = "remote commands"
	remoteQueries    = "remote queries"
	staleQueries     = "stale remote queries"
	followedEvents   = "followed events"
	statesRepaired   = "replicas that differed from a majority"
	statesDisputed   = "replicas that differed without a majority"
	replicaParts     = "commands of replicas in parts"
	replicaRestored  = "replicas that took a state"
	replicaCallers   = "replicas that took a state while callers waited"
	idleHeartbeats   = "pauses announced"
	idleInFaults     = "pauses announced during faults"
	leadersWoken     = "requests to end a pause"
	idleCrash        = "one crash after a lull"
	levelsRaised     = "levels raised"
	learnersOutdated = "learners that stop for a higher level"
)

// lostSession names the feature of a session that a client lost.
var lostSession = map[paxos.Status]string{
	paxos.StatusFenced: sessionFenced, paxos.StatusTaken: sessionTaken,
	paxos.StatusUnknown: sessionExpired, paxos.StatusNoRoom: sessionNoRoom,
}

// eventFeature names the features that roles report as events.
var eventFeature = map[paxos.EventKind]string{
	paxos.EventHeldBack: heldBack, paxos.EventLetGo: learnersDropped,
	paxos.EventHandoverFailed: handoversFailed, paxos.EventRestored: statesTaken,
	paxos.EventLevel: levelsRaised, paxos.EventOutdated: learnersOutdated,
	paxos.EventGivesWay: leadersGaveWay,
}

// countDelivered updates the coverage counters for a delivered value.
func (w *world) countDelivered(d *paxos.Delivery) {
	if len(d.Data) == 0 {
		w.features[emptyValues]++
	} else if len(d.Data) > paxos.MaxValue(w.plan.file.MTU) {
		w.features[largeValues]++
	}
	if d.Sequence > paxos.SessionSpan {
		w.features[longSessions]++
	}
}
