package bench

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/dataplane"
)

// Report holds the results of a run. Scripts read it as JSON, so fields may be added but never
// removed or renamed.
//
// Latencies are microseconds. Values, rates and latencies are without the warm-up.
type Report struct {
	Transport string `json:"transport"` // "afxdp", "udp", "mem", or "relay" via a relay
	// of AF_XDP: "zerocopy", "copy" or "generic", the worst of all sockets
	Mode      string `json:"mode"`
	Link      string `json:"link"` // "ethernet", "udp4", or "" without a link layer
	Layout    string `json:"layout"`
	Batch     string `json:"batch"`               // "instance", "frame" or "off"
	Multicast string `json:"multicast,omitempty"` // "on" or ""
	Idle      string `json:"idle"`
	Storage   string `json:"storage"` // "memory", "wal", or "wal on tmpfs", which is not durable
	Nice      int    `json:"nice"`    // the highest of all loops
	// These three are as in loopsurvey.Setup, and missing unless the nodes were surveyed.
	Key       string `json:"key,omitempty"`
	BusyPoll  string `json:"busy_poll,omitempty"`
	Driver    string `json:"driver,omitempty"`
	Acceptors int    `json:"acceptors"`
	// Voting is how many acceptors vote at the end; missing if no leader was asked.
	Voting    int `json:"voting,omitempty"`
	Proposers int `json:"proposers"`
	// LearnerNodes is how many learners the cluster has; Learners has only those that were asked.
	LearnerNodes int     `json:"learner_nodes"`
	DropRate     float64 `json:"drop_rate"` // of the lab's switch
	DupRate      float64 `json:"dup_rate"`

	ValueSize   int     `json:"value_size"`
	Load        string  `json:"load"`        // "closed" or "open" loop
	Outstanding int     `json:"outstanding"` // per client; a limit in an open loop
	Clients     int     `json:"clients"`
	NoSession   int     `json:"no_session"` // clients that never got one, and so did nothing
	DurationS   float64 `json:"duration_s"`
	Values      uint64  `json:"values"`
	ValuesPerS  float64 `json:"values_per_s"`
	MbitPerS    float64 `json:"mbit_per_s"` // of the values' bytes, without any headers
	Instances   uint64  `json:"instances"`
	Failed      uint64  `json:"failed"`     // answered as not delivered
	Unanswered  uint64  `json:"unanswered"` // at the end of the drain
	// values were given up, or had waited for a second when the run was interrupted
	Outage bool `json:"outage,omitempty"`

	// measured from the submission in a closed loop, from the due time in an open loop; unanswered
	// and unsent values count with their age at the end of the run
	LatencyUs           Latency `json:"latency_us"`
	LatencyCorrectedUs  Latency `json:"latency_corrected_us"`  // corrected for coordinated omission
	CorrectedIntervalUs float64 `json:"corrected_interval_us"` // with this expected interval
	// answers that a release up to 0.10 counted as one minute, although they came later
	LatencyClamped uint64 `json:"latency_clamped"`
	// of LatencyUs, as in ClientResult; set by WriteJSON
	HistogramV2 string `json:"histogram,omitempty"`

	// Of an open loop.
	RatePerS float64 `json:"rate_per_s"` // values that were due
	Arrivals string  `json:"arrivals"`   // "poisson" or "constant"
	// values due in the measurement and never submitted: latencies are then a lower bound
	Behind uint64 `json:"behind"`
	// values that were due while every session was full, and submitted later
	Waited uint64 `json:"waited"`
	// from due to submitted
	LateSubmitUs Latency `json:"late_submit_us"`

	// network hops from a value's submission to its reply
	WireHops     float64 `json:"wire_hops"`
	WireHopsNote string  `json:"wire_hops_note"`
	LoopHops     int     `json:"-"` // the same, also over memory
	// missing if no echo was measured
	Wire           *Wire   `json:"wire,omitempty"`
	FramesPerValue float64 `json:"frames_per_value"` // sent by all nodes
	Retries        uint64  `json:"retries"`
	Drops          uint64  `json:"drops"`    // frames that ports or roles dropped
	Syscalls       uint64  `json:"syscalls"` // on the hot path, of all ports
	// by the links' count. A link may repeat them itself, so that no client retries
	LostFrames uint64 `json:"lost_frames,omitempty"`

	// nil if the run lost processes, or saw only one of several
	Costs *Costs `json:"costs,omitempty"`

	// missing if no value was sampled. The last stage is end to end, client to client
	Stages []Stage `json:"stages,omitempty"`
	// of a client with --stages that loaded a running cluster
	Breakdown *Breakdown `json:"breakdown,omitempty"`

	HeartbeatMs     float64 `json:"heartbeat_ms"`
	LeaderTimeoutMs float64 `json:"leader_timeout_ms"`
	ClientRetryMs   float64 `json:"client_retry_ms"`

	Kills      int           `json:"kills"`       // of leading proposers, with -9
	Pauses     int           `json:"pauses"`      // of leading proposers, by SIGSTOP
	Restarts   int           `json:"restarts"`    // of all that were killed
	LeadsMs    FailoverTimes `json:"leads_ms"`    // from the signal until another proposer leads
	FailoverMs FailoverTimes `json:"failover_ms"` // to the next delivered value
	// to the end of the longest time without an answer; if no leader was killed or paused on
	// purpose, the lengths of the Timeline's pauses
	OutageMs  FailoverTimes `json:"outage_ms"`
	Failovers []Failover    `json:"failovers"`

	AcceptorKills   int           `json:"acceptor_kills"`    // with -9
	AllKills        int           `json:"all_kills"`         // of all servers at once
	AcceptorVotesMs FailoverTimes `json:"acceptor_votes_ms"` // from the signal until it votes again
	AcceptorStallMs FailoverTimes `json:"acceptor_stall_ms"` // longest time without an answer

	DiskHangs   int           `json:"disk_hangs"`    // of one acceptor or learner
	DiskStallMs FailoverTimes `json:"disk_stall_ms"` // longest time without an answer

	Hostile *Hostile `json:"hostile,omitempty"` // nil without an attacker

	Lost       uint64       `json:"lost"`
	Duplicated uint64       `json:"duplicated"`
	Reordered  uint64       `json:"reordered"`
	Equal      bool         `json:"equal"`
	Learners   []LearnerEnd `json:"learners"`
	Problems   []string     `json:"problems"`
	Notes      []string     `json:"notes"`

	Machine
	Cores   []CoreUse   `json:"cores"`
	Sockets []SocketUse `json:"sockets"`
	Nodes   []Node      `json:"nodes,omitempty"` // of a client that loaded a running cluster

	Group uint16 `json:"group,omitempty"` // set in the reports in Groups
	// one for each of several groups; the rest of this report is then of all together
	Groups []*Report `json:"groups,omitempty"`

	// missing for several groups, which each have their own, and for loads of other systems
	Timeline *Timeline `json:"timeline,omitempty"`

	measured  *hdrhistogram.Histogram
	corrected *hdrhistogram.Histogram
	failover  *hdrhistogram.Histogram
}

// CoreUse says where a loop ran.
type CoreUse struct {
	Group uint16 `json:"group,omitempty"` // set if the run has several groups
	Core  int    `json:"core"`            // -1: wherever the kernel put it
	Runs  string `json:"runs"`            // "client 7, learner 5"

	// stalls of the loop since its start
	Away          dataplane.Away `json:"away"`
	LongestAwayUs float64        `json:"longest_away_us"`

	// as in control.Quietness, at the end of the run
	SwitchesPerS float64 `json:"switches_per_s"`
	SyscallsPerS float64 `json:"syscalls_per_s"`
	NotQuiet     string  `json:"not_quiet,omitempty"`
	// why its own process, such as Go's scheduler, takes the core from a pinned loop
	Preempted string `json:"preempted,omitempty"`
}

// SocketUse says what a port got from the kernel.
type SocketUse struct {
	Group     uint16   `json:"group,omitempty"` // set if the run has several groups
	Nodes     []uint16 `json:"nodes"`
	Interface string   `json:"interface"`
	Queue     int      `json:"queue"`
	Transport string   `json:"transport"`
	Mode      string   `json:"mode"`
	Link      string   `json:"link"`
	Note      string   `json:"note"`
}

// TakeClients fills in the results of the clients.
func (r *Report) TakeClients(m *Merged) {
	r.ValueSize, r.Outstanding, r.Clients = m.Size, m.Outstanding, m.Clients
	r.NoSession, r.DurationS, r.Outage = m.NoSession, float64(m.DurationNs)/1e9, m.Outage
	r.Values, r.Failed, r.Unanswered, r.Retries = m.Values, m.Failed, m.Unanswered, m.Retries
	if m.DurationNs > 0 {
		r.ValuesPerS = float64(m.Values) / r.DurationS
		r.MbitPerS = float64(m.Bytes) * 8 / 1e6 / r.DurationS
	}
	r.Load, r.RatePerS, r.Arrivals, r.Behind, r.Waited = "closed", m.RatePerS, m.Arrivals,
		m.Behind, m.Waited
	if m.Arrivals != "" {
		r.Load = "open"
		r.LateSubmitUs = latencyOf(m.Late)
	}
	r.LatencyUs, r.LatencyCorrectedUs = latencyOf(m.Measured), latencyOf(m.Corrected)
	r.CorrectedIntervalUs = microseconds(float64(m.IntervalNs))
	r.Timeline = m.Timeline
	if m.Timeline != nil {
		r.OutageMs = m.Timeline.PauseMs
	}
	r.measured, r.corrected = m.Measured, m.Corrected
}

// TakeVerdict fills in the result of the check.
func (r *Report) TakeVerdict(v *Verdict, learners []LearnerEnd) {
	r.Lost, r.Duplicated, r.Reordered, r.Equal = v.Lost, v.Duplicated, v.Reordered, v.Equal
	r.Problems, r.Notes, r.Learners = v.Problems, v.Notes, learners
}

// WriteJSON writes the report to a file atomically. Empty lists are [], not null.
func (r *Report) WriteJSON(path string) (err error) {
	whole := r.withLists()
	if r.measured != nil {
		whole.HistogramV2, err = encodeHistogram(r.measured)
		if err != nil {
			return err
		}
	}
	return WriteJSON(path, struct {
		Kind string `json:"kind"`
		*Report
	}{kindRun, whole})
}

// withLists returns the report with empty lists in place of nil.
func (r *Report) withLists() *Report {
	whole := *r
	whole.Learners, whole.Problems, whole.Notes = orEmpty(r.Learners), orEmpty(r.Problems),
		orEmpty(r.Notes)
	whole.Cores, whole.Sockets, whole.Failovers = orEmpty(r.Cores), orEmpty(r.Sockets),
		orEmpty(r.Failovers)
	whole.Groups = nil
	for _, one := range r.Groups {
		whole.Groups = append(whole.Groups, one.withLists())
	}
	return &whole
}

func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// WriteJSON writes v to a file atomically, as indented JSON.
func WriteJSON(path string, v any) error {
	return writeAtomically(path, func(w io.Writer) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(v)
	})
}

// WriteHgrm writes the measured latencies to a file in HdrHistogram's percentile format, in
// microseconds.
func (r *Report) WriteHgrm(path string) error { return writeHgrm(path, r.measured) }

// WriteCSV writes the measured latencies to a file, a line each: percentile, microseconds, count.
func (r *Report) WriteCSV(path string) error { return writeCSV(path, r.measured) }

func writeCSV(path string, h *hdrhistogram.Histogram) error {
	return writeAtomically(path, func(w io.Writer) error {
		b := bufio.NewWriter(w)
		fmt.Fprintln(b, "percentile,value_us,count")
		below := int64(0)
		if h != nil {
			for _, bar := range h.Distribution() {
				if bar.Count > 0 {
					below += bar.Count
					fmt.Fprintf(b, "%.6f,%.3f,%d\n", 100*float64(below)/float64(h.TotalCount()),
						float64(bar.To)/1e3, bar.Count)
				}
			}
		}
		return b.Flush()
	})
}

// WriteCorrectedHgrm is WriteHgrm for the latencies corrected for coordinated omission.
func (r *Report) WriteCorrectedHgrm(path string) error { return writeHgrm(path, r.corrected) }

func writeHgrm(path string, h *hdrhistogram.Histogram) error {
	if h == nil {
		h = newHistogram()
	}
	return writeAtomically(path, func(w io.Writer) error {
		const ticksPerHalf, nsPerUs = 5, 1000
		_, err := h.PercentilesPrint(w, ticksPerHalf, nsPerUs)
		return err
	})
}
