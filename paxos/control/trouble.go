package control

import (
	"fmt"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// Trouble derives health warnings from a status, each with its cause and advice. keyFile is the
// process's key file. It warns of every fault that the status counts, however old. Status.Trouble
// has only those of the last 30 seconds.
func Trouble(f *cluster.File, keyFile string, s *Status) []string {
	return slices.Concat(portWarnings(s.Ports), dropWarnings(&s.Border),
		senderWarnings(f, s), peerWarnings(s), groupWarnings(f, s.Proposers),
		copiesWarnings(f, s.Proposers), loopWarnings(&s.Loop, s.Core), authWarnings(s, keyFile),
		encryptionWarnings(s), roleWarnings(s))
}

// warnings is a list of health warnings.
type warnings []string

func (t *warnings) add(format string, args ...any) {
	*t = append(*t, fmt.Sprintf(format, args...))
}

// dropWarnings warns of frames with an unexpected sender, group or role.
func dropWarnings(c *Counters) (t warnings) {
	if n := c.Dropped[wire.DropSender]; n > 0 {
		t.add("%d frames came from nodes that the cluster file does not name and were dropped: "+
			"give all processes the same file and the same --node flags", n)
	}
	if n := c.Dropped[wire.DropGroup]; n > 0 {
		t.add("%d frames of other groups arrived on this queue and were dropped: give each group "+
			"its own EtherType (ethertypes) and steer it (`wirepaxos nic steer`), or use link = "+
			"\"udp4\"", n)
	}
	if n := c.Dropped[wire.DropRole]; n > 0 {
		t.add("%d messages did not match the roles of their sender or receiver and were dropped: "+
			"give all processes the same cluster file", n)
	}
	return t
}

// roleWarnings reports messages that proposers and learners ignored.
func roleWarnings(s *Status) (t warnings) {
	restarted := func(role string, id paxos.NodeID, votes uint64) {
		if votes > 0 {
			t.add("%s %d did not count %d messages of acceptors that had voted before they "+
				"restarted: a state directory was copied or restored. Check that a majority runs "+
				"without that node, then restart it with an empty directory", role, id, votes)
		}
	}
	for _, p := range s.Proposers {
		restarted("proposer", p.ID, p.Counters.Reborn)
		if n := p.Counters.HandoversIgnored; n > 0 {
			t.add("proposer %d ignored %d requests to take over that did not come from the "+
				"leader that it follows: no action is needed after a change of leader; if this "+
				"lasts, two nodes run under one id", p.ID, n)
		}
	}
	for _, l := range s.Learners {
		restarted("learner", l.ID, l.Counters.Reborn)
	}
	return t
}

// senderWarnings names the nodes that run with another cluster file.
func senderWarnings(f *cluster.File, status *Status) (t warnings) {
	for _, s := range status.Senders {
		if s.Differs {
			t.add("node %d runs with another cluster file, and both nodes drop each other's "+
				"frames: window, sessions, session_idle, max_value, first and the acceptors "+
				"must be the same; copy %s to all machines and start that node again",
				s.Node, f.Name)
		}
	}
	return t
}

// groupWarnings names multicast as a possible reason for having no leader: not every network
// carries it, and no process can see that.
func groupWarnings(f *cluster.File, proposers []ProposerStatus) (t warnings) {
	if !f.Multicast || f.Casting == cluster.CastingAuto || f.Transport != cluster.TransportAFXDP ||
		f.LinkLayer() != cluster.LinkEthernet {
		return nil
	}
	for i := range proposers {
		p := &proposers[i]
		if p.Leader == 0 && !p.Stopped && p.SinceS > max(f.Timing.LeaderTimeout.Seconds(),
			p.LeaderTimeoutS) {
			t.add("proposer %d finds no leader, and multicast is on: if the network does not "+
				"forward frames to %v, or a NIC takes them to a queue that no process is "+
				"bound to, set multicast = false", p.ID, f.GroupMAC())
		}
	}
	return t
}

// copiesWarnings warns, on the leader, if trimmed values may exist on only one disk.
func copiesWarnings(f *cluster.File, proposers []ProposerStatus) (t warnings) {
	i := slices.IndexFunc(proposers, func(p ProposerStatus) bool { return p.Leads })
	if i < 0 {
		return nil
	}
	m := f.Members()
	if now := proposers[i].Members; now != nil {
		for _, a := range now.Acceptors {
			m.Spares = wire.With(m.Spares, a.ID, a.Seat == 0)
		}
	}
	switch {
	case !m.Durable || m.Copies() > 1:
	case len(m.Learners) > 2:
		t.add("only one replica votes, so answered values may be on a single disk, and are lost " +
			"with it: add voters with `wirepaxos admin members add`")
	default:
		t.add("%s names fewer than three learners, so what is trimmed may be on a single disk, "+
			"and is lost with it: with three learners or more it is on a majority; "+
			"if there is an application, three must run it", f.Name)
	}
	return t
}

// portWarnings derives warnings from the ports' counters.
func portWarnings(ports []PortStatus) (t warnings) {
	for _, p := range ports {
		if p.RxSlow > 0 {
			t.add("%s queue %d: %d %% of the frames took the slow path through the kernel: "+
				"for the lowest latency %s", p.Interface, p.Queue,
				(100*p.RxSlow-1)/max(p.RxFrames, 1)+1, p.SteerAdvice())
		} else if p.Unsteered > 0 {
			t.add("%s: frames arrive on queues that no process has bound, and none of them "+
				"reaches this one: steer them (`wirepaxos nic steer`), or reduce the NIC to the "+
				"queues in use", p.Interface)
		}
		if p.RxFrames == 0 && p.RxStrangers > 0 {
			t.add("%s: only frames of unknown peers arrive, the last one from %s: check the "+
				"addresses in the cluster file", p.Interface, p.Stranger)
		}
	}
	return t
}

// loopWarnings says what kept the loop from running.
func loopWarnings(s *dataplane.LoopStats, core int) (t warnings) {
	if s.FIFOGivenBack > 0 {
		t.add("the loop starved other threads on core %d for seconds and gave SCHED_FIFO back: "+
			"isolate the core, or run without --fifo", core)
	}
	return append(t, stallWarnings(s)...)
}

// stallWarnings explains loop stalls of 100 ms or more.
func stallWarnings(s *dataplane.LoopStats) (t warnings) {
	last := len(s.Away.Others) - 1
	for _, c := range []struct {
		times uint64
		why   string
	}{
		{s.Away.Others[last], "other threads had its core: give it one of its own, or the " +
			"process more priority (a lower nice value)"},
		{s.Away.Host[last], "the hypervisor took its core (steal time): use dedicated CPUs"},
		{s.Away.Runtime[last], "it was stopped, or waited for the Go runtime or a page fault: " +
			"if the program has CPU-bound goroutines, run the node in a process of its own"},
		{s.Away.Cycle[last], "a single cycle took that long"},
	} {
		if c.times > 0 {
			t.add("the loop was away %d times for 100 ms or more (the longest stall was %d ms): "+
				"%s", c.times, s.LongestGapNs/1e6, c.why)
		}
	}
	return t
}

// authWarnings names nodes whose frames are unauthenticated or fail authentication.
func authWarnings(status *Status, keyFile string) (t warnings) {
	var named paxos.NodeSet // by peerWarnings
	for _, p := range status.Peers {
		named = wire.With(named, p.Node, p.OtherKey)
	}
	if n := status.Border.Dropped[wire.DropFrameKind]; n > 0 && status.Keys == nil && named == 0 {
		t.add("%d authenticated frames were dropped: start this process with the key file of the "+
			"others (--key FILE)", n)
	}
	for _, s := range status.Seals {
		if named.Has(s.Node) {
			continue
		}
		switch hasKey := s.Key != "" && s.Key != seal.PlainLine; {
		case s.Counts.Plain > 0 && hasKey:
			t.add("%d plain frames in the name of node %d (%s) were dropped, and it has the key "+
				"now: no action is needed unless this lasts", s.Counts.Plain, s.Node, s.Address)
		case s.Counts.Plain > 0 || s.Key == seal.PlainLine && status.Keys[0] != seal.PlainLine:
			t.add("node %d (%s) still sends plain frames, of which %d were dropped: start it with "+
				"--key FILE, or write \"send KEY\" into its key file and run "+
				"`wirepaxos key reload`", s.Node, s.Address, s.Counts.Plain)
		}
		if s.Forged > 0 {
			t.add("%d frames in the name of node %d (%s) were dropped, since no key in %s "+
				"matches their authentication tag: if nobody forges them, "+
				"give that node the same keys", s.Forged, s.Node, s.Address, keyFile)
		}
		if s.Earlier > 0 {
			t.add("%d frames in the name of node %d (%s) were dropped: they come from another "+
				"run of that node. No action is needed after its restart; if this lasts, look "+
				"for a second process with that id", s.Earlier, s.Node, s.Address)
		}
	}
	return t
}
