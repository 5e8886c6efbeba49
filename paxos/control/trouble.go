package control

import (
	"fmt"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

// Trouble says what the numbers of a status mean where something does not work: why, and what to
// do. keyFile is that of the process.
func Trouble(f *cluster.File, keyFile string, s *Status) []string {
	return slices.Concat(portTrouble(s.Ports), borderTrouble(&s.Border),
		senderTrouble(f, s), peerTrouble(s), groupTrouble(f, s.Proposers),
		copiesTrouble(f, s.Proposers), loopTrouble(&s.Loop, s.Core), sealTrouble(s, keyFile),
		s.EncryptedTooEarly(), encryptionTrouble(s))
}

// troubles are lines for people: what does not work, why, and what to do.
type troubles []string

func (t *troubles) add(format string, args ...any) {
	*t = append(*t, fmt.Sprintf(format, args...))
}

// borderTrouble is about frames that do not belong here.
func borderTrouble(c *Counters) (t troubles) {
	if n := c.Dropped[paxos.DropSender]; n > 0 {
		t.add("%d frames came from nodes that the cluster file does not name and were dropped: "+
			"do all processes run with the same file, and the same --node flags?", n)
	}
	if n := c.Dropped[paxos.DropGroup]; n > 0 {
		t.add("%d frames of other groups came in here and were dropped: where groups share a NIC, "+
			"each needs its frames on its own queue: give it an EtherType of its own (ethertypes) "+
			"and steer that (`wirepaxos nic steer`), or take link = \"udp4\"", n)
	}
	if n := c.Dropped[paxos.DropRole]; n > 0 {
		t.add("%d messages came from a node that has no role to send them, or for one that has no "+
			"role to take them, and were dropped: do all processes run with the same file?", n)
	}
	return t
}

// senderTrouble names the nodes that run with another cluster file.
func senderTrouble(f *cluster.File, status *Status) (t troubles) {
	for _, s := range status.Senders {
		if s.Differs {
			t.add("node %d runs with another cluster file, and both nodes drop each other's frames: "+
				"window, sessions, session_idle, max_value, first and the acceptors must be the same; "+
				"copy %s to all machines and start that node again", s.Node, f.Name)
		}
	}
	return t
}

// groupTrouble names multicast as a possible reason for having no leader: not every network carries
// it, and no process can see that.
func groupTrouble(f *cluster.File, proposers []ProposerStatus) (t troubles) {
	if !f.Multicast || f.Casting == cluster.CastingAuto || f.Transport != cluster.TransportAFXDP ||
		f.LinkLayer() != cluster.LinkEthernet {
		return nil
	}
	for i := range proposers {
		p := &proposers[i]
		if p.Leader == 0 && !p.Stopped && p.SinceS > max(f.Timing.LeaderTimeout.Seconds(),
			p.LeaderTimeoutS) {
			t.add("proposer %d finds no leader, and multicast is on: if the network does not forward "+
				"frames to %v, or a NIC takes them to a queue that no process is bound to, set "+
				"multicast = false", p.ID, f.GroupMAC())
		}
	}
	return t
}

// copiesTrouble says, on the leader, that a single lost disk may cost what was trimmed.
func copiesTrouble(f *cluster.File, proposers []ProposerStatus) (t troubles) {
	leads := func(p ProposerStatus) bool { return p.Leads }
	if m := f.Members(); m.Durable && m.Copies() < 2 && slices.ContainsFunc(proposers, leads) {
		t.add("%s names %d learners, so what is trimmed may be on a single disk, and is lost with it: "+
			"with three learners or more it is always on two; if there is an application, three must "+
			"run it", f.Name, len(m.Learners))
	}
	return t
}

// portTrouble says what the counters of ports mean.
func portTrouble(ports []PortStatus) (t troubles) {
	for _, p := range ports {
		if p.Unsteered > 0 {
			t.add("%s: frames of ours come in on queues where no process takes them and go to the "+
				"kernel: steer them here, or reduce the NIC to the queues in use", p.Interface)
		}
		if p.TxStalls > 0 {
			t.add("%s queue %d: packets that were sent stayed with the driver: %s",
				p.Interface, p.Queue, p.Note)
		}
		if p.RxFrames == 0 && p.RxStrangers > 0 {
			t.add("%s: only frames of strangers arrive, the last one from %s: do the addresses in the "+
				"cluster file match the machines?", p.Interface, p.Stranger)
		}
	}
	return t
}

// loopTrouble says what kept the loop from running.
func loopTrouble(s *dataplane.LoopStats, core int) (t troubles) {
	if s.FIFOGivenBack > 0 {
		t.add("the loop kept everything else off core %d for seconds and gave SCHED_FIFO back: "+
			"isolate the core, or run without --fifo", core)
	}
	return append(t, awayTrouble(s)...)
}

// awayTrouble says why the loop was away for 100 ms or more.
func awayTrouble(s *dataplane.LoopStats) (t troubles) {
	last := len(s.Away.Others) - 1
	for _, c := range []struct {
		times uint64
		why   string
	}{
		{s.Away.Others[last], "other threads had its core: give it one of its own, or the " +
			"process more priority (--nice)"},
		{s.Away.Host[last], "the machine's host gave its core away"},
		{s.Away.Runtime[last], "it waited: the runtime stopped the world, or memory was not there"},
		{s.Away.Cycle[last], "a single cycle took that long"},
	} {
		if c.times > 0 {
			t.add("the loop was away %d times for 100 ms or more (the longest time of all was "+
				"%d ms): %s", c.times, s.LongestGapNs/1e6, c.why)
		}
	}
	return t
}

// sealTrouble names nodes whose frames are plain or are dropped.
func sealTrouble(status *Status, keyFile string) (t troubles) {
	if n := status.Border.Dropped[paxos.DropFrameKind]; n > 0 && status.Keys == nil {
		t.add("%d frames were dropped for their seal: start this process with the key file of the "+
			"others (--key FILE)", n)
	}
	for _, s := range status.Seals {
		if s.Counts.Plain > 0 || s.Key == seal.PlainLine && status.Keys[0] != seal.PlainLine {
			t.add("node %d (%s) still sends plain frames, of which %d were dropped: start it with "+
				"--key FILE, or write \"send KEY\" into its key file and run `wirepaxos key reload`",
				s.Node, s.Address, s.Counts.Plain)
		}
		if s.Forged > 0 {
			t.add("%d frames in the name of node %d (%s) were dropped, for no key in %s made their "+
				"seal: if nobody forges them, give that node the same keys", s.Forged, s.Node,
				s.Address, keyFile)
		}
		if s.Earlier > 0 {
			t.add("%d frames in the name of node %d (%s) were dropped, for they are of an earlier "+
				"start: if it lost its state directory while its clock was behind, set the clock and "+
				"start that node again", s.Earlier, s.Node, s.Address)
		}
	}
	return t
}
