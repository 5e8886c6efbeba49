//go:build linux

// Package loopsurvey describes how a process is set up and what it did, for measurements. It serves
// only this module.
package loopsurvey

import (
	"encoding/json"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/netlist"
	"wirepaxos/internal/portcap"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/version"
)

// Survey is the part of a process's status that explains a measurement. Any client may read it, so
// it has no data, addresses or keys. PROTOCOL.md, "Surveys".
type Survey struct {
	Incarnation uint64   `json:"incarnation"`
	Setup       Setup    `json:"setup"`
	Activity    Activity `json:"activity"`
	Ballot      uint64   `json:"ballot,omitempty"` // with which a proposer of the loop leads, or 0
	// Delivered is the number of values in the log of the loop's learner, or 0.
	Delivered uint64 `json:"delivered,omitempty"`
	// Trace answers the query of a request, in a process that traces values for a measurement.
	Trace json.RawMessage `json:"trace,omitempty"`
}

// Values of Setup.Key.
const (
	KeyNone          = "none"
	KeyAuthenticates = "authenticated"
	KeyEncrypts      = "encrypted"
)

// Setup is what a loop and its network port really got.
type Setup struct {
	Version string `json:"version"`
	Kernel  string `json:"kernel"`
	Core    int    `json:"core"` // -1: not pinned
	Idle    string `json:"idle"`

	NotQuiet string `json:"not_quiet,omitempty"` // as in dataplane.LoopStats

	// These are as in dataplane.Info.
	Transport string `json:"transport"`
	Interface string `json:"interface"`
	Queue     int    `json:"queue"`
	Mode      string `json:"mode,omitempty"`
	BusyPoll  string `json:"busy_poll,omitempty"`
	Note      string `json:"note,omitempty"`

	Driver      string `json:"driver"`        // "": unknown
	HasZeroCopy bool   `json:"has_zero_copy"` // the kernel says that the driver has it
	DeferralNs  int64  `json:"deferral_ns"`   // of the queue's interrupts; 0: none; -1: unknown

	// The settings of the protocol. Releases before 0.8 report none of them.
	Batch           string `json:"batch,omitempty"`
	Storage         string `json:"storage,omitempty"`   // of its acceptors, as cluster.Storage.In
	Key             string `json:"key,omitempty"`       // what protects its frames
	Multicast       string `json:"multicast,omitempty"` // as cluster.File.MulticastText
	Nice            int    `json:"nice,omitempty"`
	HeartbeatNs     int64  `json:"heartbeat_ns,omitempty"`
	LeaderTimeoutNs int64  `json:"leader_timeout_ns,omitempty"`
}

// Activity has the counters of a loop and its ports. Only their differences have a meaning.
type Activity struct {
	Ns        int64 `json:"ns"`         // on the loop's clock
	BusyNs    int64 `json:"busy_ns"`    // in cycles that found work
	OthersNs  int64 `json:"others_ns"`  // other threads had its core
	HostNs    int64 `json:"host_ns"`    // at least, in stalls by the hypervisor
	RuntimeNs int64 `json:"runtime_ns"` // at least, in stalls by Go's runtime or page faults
	// LongestPauseNs is the longest time between two cycles since the same client's last survey,
	// without the planned part of a sleep.
	LongestPauseNs int64 `json:"longest_pause_ns"`

	Frames uint64 `json:"frames"`      // received
	Slow   uint64 `json:"slow_frames"` // of those, on the slow path
	Drops  uint64 `json:"drops"`       // as in Usage

	// Of Frames, these came from other processes of the machine, and not from the NIC.
	Shared   uint64 `json:"shared_memory_frames,omitempty"`
	Loopback uint64 `json:"loopback_frames,omitempty"`
	// Forwarded counts the frames that it passed on to another process behind the same NIC.
	Forwarded uint64 `json:"forwarded_frames,omitempty"`

	// Retransmissions counts the Accepts and values sent again, the ranges that learners asked for
	// again, and the frames that links found lost.
	Retransmissions uint64 `json:"retransmissions"`
	IgnoredVotes    uint64 `json:"ignored_votes"` // of acceptors that had lost their promises

	// The CPU time of the whole machine, and the part of it that a hypervisor gave to others.
	Ticks      uint64 `json:"ticks,omitempty"`
	StealTicks uint64 `json:"steal_ticks,omitempty"`

	// NIC has the counters of netdev.ReadFaults, which are of the whole interface. It is nil if
	// they are unknown.
	NIC map[string]uint64 `json:"nic,omitzero"`
}

// ReadLoop reads a loop and its ports, of which the first is the network's. Call it on the loop.
func (s *Survey) ReadLoop(loop *dataplane.Loop, ports ...dataplane.Port) {
	times, stats := loop.TakeTimes(), loop.ReadStats()
	away := stats.Away
	s.Setup.Nice = stats.Nice
	s.Setup.NotQuiet = stats.NotQuiet
	s.Activity = Activity{Ns: dataplane.Now(), BusyNs: times.BusyNs, OthersNs: times.CoreWaitNs,
		HostNs: minStalledNs(away.Host), RuntimeNs: minStalledNs(away.Runtime),
		LongestPauseNs: max(times.LongestGapNs, times.OversleptNs)}
	if times.CoreWaitNs == 0 {
		s.Activity.OthersNs = minStalledNs(away.Others)
	}
	for _, port := range ports {
		if r, ok := port.(portcap.Refresher); ok {
			_ = r.RefreshDriverCounters() // on an error the last ones stay
		}
		c := port.Counters()
		s.Activity.Frames += c.RxFrames
		s.Activity.Slow += c.RxSlow
		if _, isRing := port.(*mem.Port); isRing {
			s.Activity.Shared += c.RxFrames
		}
		s.Activity.Drops += c.RxDropped + c.RxMalformed + c.TxErrors
	}
	if len(ports) > 0 {
		i, to := ports[0].Info(), &s.Setup
		to.Transport, to.Interface, to.Queue, to.Mode = i.Transport, i.Interface, i.Queue, i.Mode
		to.BusyPoll, to.Note = i.BusyPoll, i.Note
	}
}

func minStalledNs(l dataplane.Lengths) int64 {
	return int64(l[0]*1e5 + l[1]*1e6 + l[2]*1e7 + l[3]*1e8)
}

// ReadCounters reads the machine's CPU times and the counters of the NIC. Call it after ReadLoop.
// It may block.
func (s *Survey) ReadCounters() {
	a := &s.Activity
	a.Ticks, a.StealTicks = sys.CPUTicks()
	a.NIC, _ = netdev.ReadFaults(s.Setup.Interface) // a ring in memory has none
}

// ReadMachine asks the kernel about itself, and about Interface and Queue. It may block.
func (s *Setup) ReadMachine() {
	s.Version, s.Kernel, s.DeferralNs = version.Library(), sys.KernelRelease(), -1
	link, err := netlist.ByName(s.Interface)
	if err != nil { // a ring in memory
		return
	}
	s.Driver, _ = ethtool.DriverName(link.Name) // the loopback interface has none
	features, _, err := netdev.XDP(link.Index)
	s.HasZeroCopy = err == nil && features.ZeroCopy() && quirk.ZeroCopyBug(s.Driver) == ""
	queue := s.Queue
	if s.Transport == "udp" {
		queue = netdev.AnyQueue
	}
	s.DeferralNs = int64(netdev.ReadDeferral(link.Name, queue))
}

// Since returns the activity since an earlier survey of the same incarnation.
func (a Activity) Since(b Activity) Activity {
	return Activity{Ns: a.Ns - b.Ns, BusyNs: a.BusyNs - b.BusyNs, OthersNs: a.OthersNs - b.OthersNs,
		HostNs: a.HostNs - b.HostNs, RuntimeNs: a.RuntimeNs - b.RuntimeNs,
		LongestPauseNs: a.LongestPauseNs, Frames: rise(a.Frames, b.Frames),
		Slow: rise(a.Slow, b.Slow), Drops: rise(a.Drops, b.Drops),
		Retransmissions: rise(a.Retransmissions, b.Retransmissions),
		IgnoredVotes:    rise(a.IgnoredVotes, b.IgnoredVotes),
		Ticks:           rise(a.Ticks, b.Ticks), StealTicks: rise(a.StealTicks, b.StealTicks),
		Shared: rise(a.Shared, b.Shared), Loopback: rise(a.Loopback, b.Loopback),
		Forwarded: rise(a.Forwarded, b.Forwarded), NIC: rises(a.NIC, b.NIC)}
}

// rise returns 0 for a counter that has fallen, as when a member leaves together with its link, or
// when a driver resets its NIC.
func rise(now, before uint64) uint64 { return now - min(now, before) }

// rises returns the counters that have risen, or nil if one of the readings is unknown.
func rises(now, before map[string]uint64) map[string]uint64 {
	if now == nil || before == nil {
		return nil
	}
	risen := map[string]uint64{}
	for name, n := range now {
		if n > before[name] {
			risen[name] = n - before[name]
		}
	}
	return risen
}
