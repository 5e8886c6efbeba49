package control

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/portcap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// Status is the state of a process, which its control socket returns as JSON.
type Status struct {
	PID         int     `json:"pid"`
	UptimeS     float64 `json:"uptime_s"`
	Cluster     string  `json:"cluster"`
	Group       uint16  `json:"group"`
	Incarnation uint64  `json:"incarnation"`
	Transport   string  `json:"transport"`
	Batch       string  `json:"batch"`
	Multicast   bool    `json:"multicast"` // whether it sends multicast; it always receives it
	Encrypted   bool    `json:"encrypted"` // whether it encrypts its frames to other hosts

	Casting cluster.Casting `json:"casting,omitempty"` // multicast policy
	Reached []paxos.NodeID  `json:"reached,omitempty"` // with "auto": nodes that multicast reaches

	MTU        int                 `json:"mtu"`
	Idle       string              `json:"idle"`
	Core       int                 `json:"core"` // as it is now; -1: not pinned
	Ports      []PortStatus        `json:"ports"`
	Acceptors  []AcceptorStatus    `json:"acceptors,omitempty"`
	Proposers  []ProposerStatus    `json:"proposers,omitempty"`
	Learners   []LearnerStatus     `json:"learners,omitempty"`
	Clients    []ClientStatus      `json:"clients,omitempty"`
	Disks      []DiskStatus        `json:"disks,omitempty"`
	Border     Counters            `json:"border"`
	Dropped    map[string]uint64   `json:"dropped,omitempty"` // Border.Dropped by name
	Senders    []SenderStatus      `json:"senders,omitempty"`
	Peers      []PeerStatus        `json:"peers,omitempty"`
	Keys       []string            `json:"keys,omitempty"`  // how Seals names the keys in use
	Seals      []SealStatus        `json:"seals,omitempty"` // authentication, by remote node
	Loop       dataplane.LoopStats `json:"loop"`
	Quiet      Quietness           `json:"quiet"`
	GC         GCStatus            `json:"gc"`
	Usage      Usage               `json:"usage"`
	HeapAllocs uint64              `json:"heap_allocs"` // objects, by the whole process

	// Callers counts the remote clients (replica.Dial) of the last minute, by their line of Keys.
	Callers map[string]int `json:"callers,omitempty"`

	// Events is nil unless the process is a replica that keeps events.
	Events *EventsStatus `json:"events,omitempty"`

	// LogLinesDropped counts the lines that the process's log did not take, since it was closed,
	// full or too slow.
	LogLinesDropped uint64 `json:"log_lines_dropped"`

	// Application has the application's metrics. Names that end in _total are counters.
	Application map[string]float64 `json:"application,omitempty"`

	// IgnoredValues counts the delivered values that the state machine of package replica dropped
	// because no replica submitted them, such as those of package client.
	IgnoredValues uint64 `json:"ignored_values,omitempty"`

	// Stalled is nil unless a command has been applying for over a second. If that command holds up
	// the loop or the start, the status has no roles and no counters.
	Stalled *StallStatus `json:"stalled,omitempty"`

	// Health is the state of the whole cluster. It is nil for a process that has only clients.
	Health *ClusterHealth `json:"health,omitempty"`

	Trouble []string `json:"trouble,omitempty"` // health warnings, with cause and advice
	// Effects are those of Trouble that only follow from the state of a member in Health.
	Effects []string `json:"effects,omitempty"`

	// Unready says why the process cannot serve. While it is empty on all processes, a cluster of
	// three or more replicas keeps its quorum when one is restarted.
	Unready []string `json:"unready,omitempty"`
}

// StallStatus names a command that a replica has been applying for over a second.
type StallStatus struct {
	Instance paxos.Instance `json:"instance"` // of the command, or of its last part
	ForS     float64        `json:"for_s"`
}

// GCStatus is how the garbage collector is set, and how often it ran since the process started.
type GCStatus struct {
	Percent    int64  `json:"percent"`               // GOGC; -1: off
	LimitBytes int64  `json:"limit_bytes,omitempty"` // GOMEMLIMIT; 0: none
	Cycles     uint64 `json:"cycles"`
}

// PortStatus is the state of a port.
type PortStatus struct {
	dataplane.Info
	dataplane.Counters
	Health *afxdp.Health `json:"health,omitempty"` // of the interface; nil: the port has none
	// Rings says how full the port's rings or socket buffers were at the moment of the answer.
	Rings portcap.Levels `json:"rings,omitzero"`
}

// AcceptorStatus is the state of an acceptor.
type AcceptorStatus struct {
	ID       paxos.NodeID   `json:"id"`
	Promised string         `json:"promised"`
	Low      paxos.Instance `json:"low"`
	High     paxos.Instance `json:"high"`
	Hears    string         `json:"hears"`   // ballot of the leader heard last; "0.0": none
	HeardS   float64        `json:"heard_s"` // how long ago
	Learners int            `json:"learners"`
	Votes    bool           `json:"votes"`
	Why      string         `json:"why,omitempty"` // why it does not vote, and what happens next
	Epoch    paxos.Epoch    `json:"epoch"`         // of the latest membership that it knows
	Seat     paxos.Epoch    `json:"seat"`          // join epoch; 0: none
	Log      *LogStatus     `json:"log,omitempty"`

	Fragments paxos.FragmentCounters `json:"fragments"`
	Counters  paxos.AcceptorCounters `json:"counters"`
}

// LogStatus is the state of an acceptor's log, or of a learner's journal.
type LogStatus struct {
	wal.Stats
	Held     int            `json:"held,omitempty"`      // promises and votes that wait for it
	HeldLost uint64         `json:"held_lost,omitempty"` // dropped because that queue was full
	Saved    paxos.Instance `json:"saved,omitempty"`     // a learner's: everything below is on disk
}

// DiskStatus has the results of scrubbing a node's log and checkpoint, and the damage that its
// start found. The counters begin with the process.
type DiskStatus struct {
	ID            paxos.NodeID `json:"id"`
	Scrubbing     bool         `json:"scrubbing"` // a scrub is requested, reads or heals
	Scrubs        uint64       `json:"scrubs"`    // completed
	ScrubbedBytes uint64       `json:"scrubbed_bytes"`
	ScrubAgeS     float64      `json:"scrub_age_s"` // since the last one ended, or since the start
	DamagesFound  uint64       `json:"damages_found"`
	DamagesHealed uint64       `json:"damages_healed"`
	Damages       []Damage     `json:"damages,omitempty"` // unhealed and recent ones, oldest first
}

// Damage is a damaged or missing file of a node.
type Damage struct {
	What    string `json:"what"`             // names file and offset
	Found   string `json:"found"`            // the time, as in RFC 3339
	AtStart bool   `json:"at_start"`         // else a scrub found it
	Healed  string `json:"healed,omitempty"` // how; "": not yet
}

// ProposerStatus is the state of a proposer.
type ProposerStatus struct {
	ID      paxos.NodeID   `json:"id"`
	Leads   bool           `json:"leads"`
	Leader  paxos.NodeID   `json:"leader"` // 0: it knows of none
	Ballot  string         `json:"ballot"`
	Low     paxos.Instance `json:"low"`
	Chosen  paxos.Instance `json:"chosen_below"`
	Next    paxos.Instance `json:"next"`
	Stopped bool           `json:"stopped"`
	Members *MembersStatus `json:"members"`
	Slow    paxos.NodeID   `json:"slow,omitempty"`   // the learner that holds this leader back
	LetGo   []paxos.NodeID `json:"let_go,omitempty"` // evicted learners

	Level     paxos.Level    `json:"level"`                // feature level, as far as known
	LevelLags []paxos.NodeID `json:"level_lags,omitempty"` // learners that block its upgrade

	// Took is a histogram of the time from proposing an instance until it is chosen. Key k counts
	// the times from k/2 up to k nanoseconds.
	Took    map[uint64]uint64 `json:"took,omitempty"`
	TookSum paxos.Time        `json:"took_sum"` // of all these times, in nanoseconds

	Submitted paxos.FragmentCounters `json:"submitted_fragments"`
	Fetched   paxos.FragmentCounters `json:"fetched_fragments"`
	Counters  paxos.ProposerCounters `json:"counters"`

	SinceS     float64            `json:"since_s"` // how long Leader has led, or nobody has
	Cause      string             `json:"cause"`   // of the last change: a paxos.Cause
	Why        string             `json:"why"`     // the cause in a sentence
	HandoverTo paxos.NodeID       `json:"handover_to,omitempty"`
	Changes    []LeadershipChange `json:"changes,omitempty"` // the latest last
	Causes     map[string]uint64  `json:"causes,omitempty"`  // of all changes

	// LeaderTimeoutS is the leader timeout in force: the file's, or more on a slow path.
	LeaderTimeoutS float64 `json:"leader_timeout_s"`
}

// LeadershipChange is a change of leader, as a proposer saw it.
type LeadershipChange struct {
	Leader paxos.NodeID `json:"leader"` // 0: nobody
	Ballot string       `json:"ballot"`
	AgoS   float64      `json:"ago_s"`
	Cause  string       `json:"cause"`
	Why    string       `json:"why"`

	SinceNs paxos.Time `json:"since_ns"` // when, on CLOCK_MONOTONIC of the proposer's host
}

// LearnerStatus is the state of a learner. Learners with the same Watermark have the same Delivered
// and Hash.
type LearnerStatus struct {
	ID        paxos.NodeID           `json:"id"`
	Watermark paxos.Instance         `json:"watermark"`
	High      paxos.Instance         `json:"high"`
	Delivered uint64                 `json:"delivered"`
	Hash      uint64                 `json:"hash"`
	Sessions  int                    `json:"sessions"`
	Level     paxos.Level            `json:"level"`  // feature level in force
	Behind    bool                   `json:"behind"` // it needs a snapshot
	Taken     uint64                 `json:"taken"`  // snapshot bytes so far; 0 when done
	Stuck     bool                   `json:"stuck"`  // delivery has stopped: Trouble says why
	Log       *LogStatus             `json:"log,omitempty"`
	Fragments paxos.FragmentCounters `json:"fragments"`
	Counters  paxos.LearnerCounters  `json:"counters"`

	Forked bool          `json:"forked"`           // learners have delivered different logs
	Verify *VerifyStatus `json:"verify,omitempty"` // nil: its application has no digest
}

// ClientStatus is the state of a client.
type ClientStatus struct {
	ID       paxos.NodeID    `json:"id"`
	Proposer paxos.NodeID    `json:"proposer"`
	Learner  paxos.NodeID    `json:"learner"`
	Stopped  bool            `json:"stopped"`
	Counters client.Counters `json:"counters"`
}

// DescribePort describes a port's effective configuration.
func DescribePort(p *PortStatus) string {
	line := p.Transport
	if p.Mode != "" {
		line += " " + p.Mode + " mode"
	}
	if p.Link != "" {
		line += ", link " + p.Link
	}
	if p.Interface != "" {
		line += ", " + p.Interface
	}
	if p.Interface != "" && p.Transport == "afxdp" {
		line += fmt.Sprintf(" queue %d, UMEM chunks of %d bytes in %s pages", p.Queue, p.Cell,
			p.Pages)
		if p.Node != "" {
			line += " on NUMA node " + p.Node
		}
	}
	if p.BusyPoll == "prefer" {
		line += ", busy-polled"
	}
	if p.Note != "" {
		line += " (" + p.Note + ")"
	}
	return line
}
