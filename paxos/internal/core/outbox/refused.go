package outbox

// The log and the status say the same of a node whose log lacks a vote (PROTOCOL.md, D2 and D3).
const (
	OlderLog      = "has an older log than this node has heard of, as after a restore"
	RestoreAdvice = "such a node rejoins by itself once a majority of intact nodes runs. " +
		"Otherwise " + seeRefused

	// RecoveryAdvice follows the other advice in the status of a cluster that may have no quorum.
	RecoveryAdvice = ". If a majority was restored or lost, the cluster waits for " +
		"`wirepaxos cluster recover`"

	OtherLog   = "has a log of another history than this node knows"
	CopyAdvice = "this node ignores such a process. If it is a test copy, stop it, and start its " +
		"original if that is down. If it was restored from a backup, " + seeRefused

	// These say why an acceptor is silent.
	BehindText = "its log is older than another node has recorded, as after a restore: " +
		RestoreAdvice
	MarkedText = "an earlier start has found that its log lacks votes that another node has " +
		"heard. Start the other nodes, which decide whether it may rejoin: " + seeRefused
	DivergedText = "another node has heard votes that its log lacks, and may know nothing of " +
		"this log. If this process is a test copy, stop it. Otherwise it does not rejoin by " +
		"itself: " + seeRefused

	seeRefused = `see "A node that is refused" in the runbook`
)
