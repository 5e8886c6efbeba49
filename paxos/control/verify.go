package control

import "wirepaxos/paxos"

// VerifyStatus has the results of a replica's consistency checks.
type VerifyStatus struct {
	Diverged bool `json:"diverged"` // it differs from the majority, and waits for a snapshot
	Disputed bool `json:"disputed"` // states differ, and none has a majority
	Copied   bool `json:"copied"`   // it came by a snapshot, and no check has confirmed it yet

	Checks     uint64 `json:"checks"`     // digests of this replica
	Mismatches uint64 `json:"mismatches"` // checks in which any two replicas differed
	Repairs    uint64 `json:"repairs"`    // snapshots installed after it had diverged
}

// Verification is the answer to "verify": how far a check has come, as one learner sees it. A
// process without a learner has only Disks.
type Verification struct {
	Node      paxos.NodeID   `json:"node"`
	Watermark paxos.Instance `json:"watermark"`  // of its log
	HasDigest bool           `json:"has_digest"` // else only logs are compared
	After     uint64         `json:"after"`      // for the next request: "verify after=…"

	Instance paxos.Instance    `json:"instance"` // of the marker
	Final    bool              `json:"final"`    // no further digest is expected
	Differ   bool              `json:"differ"`   // not all digests are the same
	Learners []VerifiedLearner `json:"learners"`
	Trouble  []string          `json:"trouble,omitempty"` // why there will be no result

	Disks []DiskStatus `json:"disks,omitempty"` // of this process; "verify" starts a scrub of each
}

// VerifiedLearner is what a check has found of one learner.
type VerifiedLearner struct {
	ID     paxos.NodeID   `json:"id"`
	Agreed paxos.Instance `json:"agreed"` // its log is known to be the same below this instance
	State  VerifiedState  `json:"state"`
	Digest string         `json:"digest,omitempty"`
	Copied bool           `json:"copied"` // as in VerifyStatus: its digest is no independent vote
}

// VerifiedState is the outcome of a check for one learner.
type VerifiedState string

// The outcomes.
const (
	StateMatches     VerifiedState = "matches"
	StateDiffers     VerifiedState = "differs"      // from the majority
	StateDisputed    VerifiedState = "disputed"     // there is no majority
	StateMissing     VerifiedState = "missing"      // it sent no digest
	StateNotCompared VerifiedState = "not compared" // it is no replica, or has no digest
)
