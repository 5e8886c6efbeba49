package health

import "wirepaxos/paxos/internal/core/outbox"

// State is what is wrong with a member, if anything.
type State uint8

// The states that a node reports of itself. Their numbers are on the wire.
const (
	OK         State = iota
	Leaderless       // it has no fault but that it hears no leader
	Starting         // it waits for the others to confirm its log, or has sent no report yet
	Changing         // a change of the members does not hold yet
	CatchingUp       // it lacks a part of the state
	NoVote           // it is a voter, but its acceptor cannot vote
	Doubtful         // it may lack its last write
	DiskFull
	DiskHangs
	Stalled  // its state machine is busy with one command, or far behind
	Halted   // its learner has stopped delivering, or its state differs from the others'
	Excluded // it was removed, or is in a second cluster
	Stopped  // its process has shut down
	Unready  // it cannot write its state record, or has a state of a later release
)

// The states that others find.
const (
	CutOff       = Unready + 1 + iota // it is heard here, but not by all voters
	Older                             // it is heard, but sends this process no reports
	Silent                            // it is not heard
	Empty                             // it runs, but only asks to join
	OtherKey                          // its frames fail authentication
	OtherCluster                      // its frames are of another cluster
	OtherFile                         // its frames have other settings
	OlderLog                          // its log ends before a vote that was heard here
	OtherLog                          // its log lacks such a vote, and has gone on without it
)

// isAbsent reports whether a member takes no part in the cluster now.
func (s State) isAbsent() bool { return s == Stopped || s >= Silent }

// isRefused reports whether a member runs, but its log lacks a vote.
func (s State) isRefused() bool { return s == OlderLog || s == OtherLog }

// explains reports whether a state is a known fault, and not only the effect of one elsewhere.
func (s State) explains() bool { return s > Starting && s != Older }

// delivers reports whether a learner in this state can answer clients.
func (s State) delivers() bool {
	return !s.isAbsent() && s != Stalled && s != Halted && s != Excluded
}

const askThere = "`admin status` on that machine says why"

// texts has the name of each state, and its cause for one node and for several. A state without a
// cause follows from another, or has a health warning. So has each warned state of a local node.
var texts = [...]struct {
	name, one, several, advice string
	warned                     bool
}{
	OK:       {name: "ok"},
	Starting: {name: "starting"},
	Leaderless: {"no leader", "hears no leader", "hear no leader",
		"check the network between the members", false},
	Changing: {"changing", "waits for a change of the members", "wait for a change of the members",
		"restart no node until it has taken effect", false},
	CatchingUp: {"catching up", "is catching up", "are catching up",
		"restart no other node meanwhile; if `behind` keeps growing, check the link and the disk",
		false},
	NoVote: {"no vote", "does not vote", "do not vote", "a node that has lost its disk rejoins " +
		"by itself while a majority stays up; otherwise " + askThere, true},
	Doubtful: {"doubtful", "may lack its last write", "may lack their last writes",
		`that ends by itself once the cluster serves; until then start the voters that are down, ` +
			`or see "A doubtful last write" in the runbook`, true},
	DiskFull: {"disk full", "cannot extend its log", "cannot extend their logs",
		"free some disk space there; otherwise " + askThere, true},
	DiskHangs: {"disk hangs", "has a disk that does not answer", "have disks that do not answer",
		"check the kernel's log there", true},
	Stalled: {"stalled", "is slow to apply commands", "are slow to apply commands",
		`see "WirepaxosApplyStalled" in the runbook`, false},
	Halted:   {"halted", "has stopped delivering", "have stopped delivering", askThere, true},
	Excluded: {"excluded", "serves nothing", "serve nothing", askThere, true},
	Stopped:  {"stopped", "has shut down", "have shut down", restartAdvice, false},
	Unready:  {"not ready", "is not ready", "are not ready", askThere, true},
	CutOff: {"cut off", "is not heard by all voters", "are not heard by all voters",
		"check the network between the members, and their keys", false},
	Older: {"older", "does not report its state to this process",
		"do not report their state to this process", `another process may run as this node: see ` +
			`"WirepaxosDuplicateNode" in the runbook`, false},
	Silent: {"down", "does not answer", "do not answer", restartAdvice, false},
	Empty: {"no state", "runs without its state", "run without their state",
		"a quorum of the others must run to let such a node in again", false},
	OtherKey:     {name: "other key"},
	OtherCluster: {name: "other cluster"},
	OtherFile:    {name: "other settings"},
	OlderLog: {"older log", outbox.OlderLog,
		"have older logs than this node has heard of, as after a restore", outbox.RestoreAdvice,
		false},
	OtherLog: {"other log", outbox.OtherLog, "have logs of another history than this node knows",
		outbox.CopyAdvice, false},
}

// The advice for members that are down: in general, without a quorum, and for new ones.
const (
	restartAdvice = "start what is down, or use `admin members replace`"
	quorumAdvice  = "start what is down, or check the network of this node"
	joinAdvice    = "start what was added, or take it back with `admin members remove`"
)

// recoveryAdvice ends the advice for members whose loss has cost the quorum.
const recoveryAdvice = `Only if a majority is lost for good, see "A lost quorum" in the runbook`

func (s State) String() string { return texts[s].name }
