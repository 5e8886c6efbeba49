package control

import (
	"fmt"
	"slices"

	"wirepaxos/paxos"
)

// ClusterHealth is the state of the whole cluster, from the reports that its members send each
// other twice a second. Members that hear each other have the same one.
type ClusterHealth struct {
	Verdict Verdict      `json:"verdict"`
	Leader  paxos.NodeID `json:"leader"`  // 0: there is no quorum, or no member knows one
	Voters  int          `json:"voters"`  // of the membership
	Working int          `json:"working"` // voters that answer and can vote
	// MayFail is how many more machines may fail before the cluster stops. Only members in the
	// state "ok" count.
	MayFail int `json:"may_fail"`
	// Scarce is "proposers" or "learners" if MayFail is lower for them than for the voters.
	Scarce string `json:"scarce,omitempty"`

	Members []MemberHealth `json:"members"`
	// Causes say what is wrong with the members, and what to do. They leave out what the Trouble of
	// the same Status explains.
	Causes []string `json:"causes,omitempty"`
}

// MemberHealth is the state of one node that is not a client.
type MemberHealth struct {
	ID      paxos.NodeID `json:"id"`
	Address string       `json:"address"`
	Local   bool         `json:"local"` // it runs in the process that answers
	// Role is "leader", "voter", "joining", "spare", "proposer" or "learner".
	Role string `json:"role"`
	// State is "ok", or names the fault in a few words. docs/operations.md lists them.
	State   string         `json:"state"`
	Votes   bool           `json:"votes"`             // it is one of Working
	Heard   bool           `json:"heard"`             // ever, since this process started
	HeardS  float64        `json:"heard_s"`           // how long ago
	Behind  paxos.Instance `json:"behind"`            // instances that its learner lacks
	Learns  bool           `json:"learns"`            // it has a learner, and Behind is known
	Version string         `json:"version,omitempty"` // "": it has sent no report
}

// Verdict says whether a cluster is well. Its number is the exit status of `admin status --check`,
// and its JSON is its name.
type Verdict uint8

// The verdicts, from the best to the worst.
const (
	Well     Verdict = iota // it serves, and every member is in order
	Degraded                // it serves, but a member is down or cannot serve
	Down                    // it does not serve, as far as this node can tell
	Unknown                 // the process does not answer, is starting, or is of an older release
)

var verdictNames = []string{"well", "degraded", "down", "unknown"}

func (v Verdict) String() string { return verdictNames[min(v, Unknown)] }

// MarshalText implements encoding.TextMarshaler.
func (v Verdict) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (v *Verdict) UnmarshalText(text []byte) error {
	i := slices.Index(verdictNames, string(text))
	if i < 0 {
		return fmt.Errorf("%q is no verdict", text)
	}
	*v = Verdict(i)
	return nil
}
