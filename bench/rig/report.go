package rig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// outcome holds the final reports of a run's processes.
type outcome struct {
	file     *cluster.File
	plan     *Plan // nil where only one process is known
	stateDir string
	results  []bench.ClientResult
	statuses []*control.Status
	nodes    []bench.Node // nil without surveys
	tallies  map[paxos.NodeID]bench.TallyReport
	cpu      bench.CPUTimes // when it began
	costs    *bench.Costs   // nil: not taken
	stages   []bench.Stage  // empty without tracing

	breakdown *bench.Breakdown // nil without tracing or surveys

	earlier   []bench.SessionAcks // of clients that were killed
	failovers []bench.Failover
	restarts  int
}

// outcomes holds the outcome of every group of a run.
type outcomes struct {
	groups []*outcome
	costs  *bench.Costs // of all together; nil: not taken

	hostile *bench.Hostile // nil: there was no attacker
}

// report returns the report of a single group, or a combined report that includes each group's.
func (o *outcomes) report() (*bench.Report, error) {
	if len(o.groups) == 1 {
		o.groups[0].costs = o.costs
		r, err := o.groups[0].report()
		if err == nil {
			r.Hostile = o.hostile
		}
		return r, err
	}
	var ends []bench.GroupEnd
	for _, in := range o.groups {
		r, err := in.report()
		if err != nil {
			return nil, err
		}
		ends = append(ends, bench.GroupEnd{Group: in.file.Group, Report: r, Results: in.results,
			Tallies: in.tallies})
	}
	r, err := bench.JoinGroups(ends)
	if err == nil {
		r.Costs = o.costs
	}
	return r, err
}

// report builds the report of one group.
func (o *outcome) report() (*bench.Report, error) {
	merged, err := bench.Merge(o.results)
	if err != nil {
		return nil, err
	}
	r := &bench.Report{
		Transport: string(o.file.Transport), Link: string(o.file.LinkLayer()),
		Batch:     string(o.file.Batch),
		Acceptors: len(o.file.FirstAcceptors()), Proposers: len(o.file.Proposers()),
		LearnerNodes: len(o.file.Learners()),
		Machine:      bench.ReadMachine(),
	}
	r.Multicast = o.file.MulticastText()
	r.Costs, r.Stages = o.costs, o.stages
	r.Breakdown = o.breakdown
	r.StealPercent = bench.StealSince(o.cpu)
	r.TakeClients(&merged)
	var learners []bench.LearnerEnd
	var frames uint64
	idles := map[string]bool{}
	for i, s := range o.statuses {
		idles[s.Idle] = true
		if i == 0 || s.Loop.Nice > r.Nice {
			r.Nice = s.Loop.Nice
		}
		learners = append(learners, learnerEnds(s)...)
		r.Voting = max(r.Voting, voting(s))
		frames += takePorts(r, s)
		r.Cores = append(r.Cores, bench.CoreUse{Core: s.Core, Runs: runs(s), Away: s.Loop.Away,
			LongestAwayUs: float64(s.Loop.LongestGapNs) / 1e3, NotQuiet: s.Quiet.Why,
			SwitchesPerS: s.Quiet.SwitchesPerS, SyscallsPerS: s.Quiet.SyscallsPerS,
			Preempted: s.Loop.NotQuiet})
		for _, l := range s.Learners {
			r.Instances = max(r.Instances, l.Counters.Instances)
		}
	}
	r.Idle = strings.Join(slices.Sorted(maps.Keys(idles)), ", ")
	total := merged.Values
	for _, c := range o.results {
		total += c.Warmup
	}
	if total > 0 {
		r.FramesPerValue = float64(frames) / float64(total)
	}
	if o.plan != nil {
		r.Layout, r.DropRate, r.DupRate = o.plan.Layout, o.plan.Config.Drop, o.plan.Config.Duplicate
		r.LoopHops, r.WireHopsNote = o.hops()
		if o.file.Transport != cluster.TransportMem {
			r.WireHops = float64(r.LoopHops)
		}
	}
	v := bench.Check(slices.Concat(o.earlier, merged.Acknowledged), o.tallies, learners)
	r.TakeVerdict(&v, learners)
	r.TakeFailovers(o.failovers, o.restarts)
	if o.restarts > 0 {
		r.Notes = append(r.Notes,
			"frames, drops and system calls of processes that were killed are not in the counts")
	}
	r.Storage = o.file.Storage.In(o.stateDir)
	if r.Storage != string(o.file.Storage) {
		r.Notes = append(r.Notes, fmt.Sprintf("%s is in memory, where a log does not outlive the "+
			"machine: name a directory on a disk with --state-dir", o.stateDir))
	}
	t := &o.file.Timing
	r.HeartbeatMs, r.LeaderTimeoutMs, r.ClientRetryMs = milliseconds(t.Heartbeat),
		milliseconds(t.LeaderTimeout), milliseconds(t.ClientRetry)
	r.TakeNodes(o.nodes)
	return r, nil
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// voting returns how many acceptors vote, if the leader is among the proposers of a process.
func voting(s *control.Status) (n int) {
	for _, p := range s.Proposers {
		for _, a := range p.Members.Acceptors {
			if a.Votes {
				n++
			}
		}
	}
	return n
}

func learnerEnds(s *control.Status) (ends []bench.LearnerEnd) {
	for _, l := range s.Learners {
		ends = append(ends, bench.LearnerEnd{
			ID: uint16(l.ID), Delivered: l.Delivered, Hash: bench.Hash(l.Hash),
			Watermark: uint64(l.Watermark), Transfers: l.Counters.Transfers,
		})
	}
	return ends
}

// takePorts adds a process's ports to the report and returns the frames that they sent.
func takePorts(r *bench.Report, s *control.Status) (frames uint64) {
	var nodes []uint16
	for _, id := range nodeIDs(s) {
		nodes = append(nodes, uint16(id))
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	for _, p := range s.Ports {
		frames += p.TxFrames
		r.Syscalls += p.Syscalls()
		r.Drops += p.RxDropped + p.RxMalformed + p.TxErrors
		r.Sockets = append(r.Sockets, bench.SocketUse{
			Nodes: nodes, Interface: p.Interface, Queue: p.Queue, Transport: p.Transport,
			Mode: p.Mode, Link: p.Link, Note: p.Note,
		})
		r.Mode = bench.LesserMode(r.Mode, p.Mode)
	}
	for _, n := range s.Dropped {
		r.Drops += n
	}
	for _, peer := range s.Peers {
		r.LostFrames += peer.Lost
	}
	b := &s.Border
	r.Drops += b.InboxFull + b.NoFrame + b.TxDropped + b.NoRoute + b.TooLong
	return frames
}

func nodeIDs(s *control.Status) (ids []paxos.NodeID) {
	for _, a := range s.Acceptors {
		ids = append(ids, a.ID)
	}
	for _, p := range s.Proposers {
		ids = append(ids, p.ID)
	}
	for _, l := range s.Learners {
		ids = append(ids, l.ID)
	}
	for _, c := range s.Clients {
		ids = append(ids, c.ID)
	}
	return ids
}

// runs says which roles a process runs.
func runs(s *control.Status) (text string) {
	add := func(role string, id paxos.NodeID) {
		if text != "" {
			text += ", "
		}
		text += fmt.Sprintf("%s %d", role, id)
	}
	for _, c := range s.Clients {
		add("client", c.ID)
	}
	for _, p := range s.Proposers {
		add("proposer", p.ID)
	}
	for _, a := range s.Acceptors {
		add("acceptor", a.ID)
	}
	for _, l := range s.Learners {
		add("learner", l.ID)
	}
	return text
}
