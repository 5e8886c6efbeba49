package sim

import (
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// faults injects the faults of the profile until end, which repairs everything. Each family of
// faults draws from its own random stream.
type faults struct {
	w     *world
	seed  uint64
	ended bool
	tally Tally // faults that happened, by kind

	// Link faults (fault_links.go).
	wires random
	cuts  random
	link  simwire.Faults // of all links, except while one is bad
	calm  simwire.Faults // of all links after the end
	cutBy [][]int        // how many partitions cut a link, by sender and receiver

	// Machine faults (fault_crash.go, fault_disk.go).
	machines random
	aimed    random
	disks    random
	files    random
	// The acceptors that lost their vote, and by which start of their machine.
	restarts map[paxos.NodeID]int
	withLog  paxos.NodeSet // acceptors known to have a WAL: they have promised or voted since
	misled   *machine      // has another cluster file than all others; may be nil
	restored *machine      // the last one whose disk was rolled back; may be nil

	// Operator actions (machine_sessions.go, fault_handover.go, fault_members.go,
	// fault_acceptor_absent.go).
	clients   random
	operators random
	members   random
	absences  random
	asked     []wire.Change    // of the membership; Epoch: the one that each follows
	latest    paxos.Membership // newest membership that any node has known
	complete  paxos.Epoch      // the latest of which a leader has said that it holds
	behind    paxos.NodeSet    // the minority of replaceOnBareMajority, while that runs

	roster  rosterFaults
	hostile hostile
	tearing tearing
}

func newFaults(w *world, seed uint64) faults {
	f := faults{
		w: w, seed: seed, tally: Tally{}, restarts: map[paxos.NodeID]int{},
		wires: newRandom(seed, "wires"), cuts: newRandom(seed, "partitions"),
		machines: newRandom(seed, "crashes"), aimed: newRandom(seed, "aimed"),
		disks: newRandom(seed, "disks"), files: newRandom(seed, "files"),
		clients: newRandom(seed, "clients"), operators: newRandom(seed, "people"),
		members: newRandom(seed, "members"), absences: newRandom(seed, "absences"),
		hostile: newHostile(w, seed),
		calm:    simwire.Faults{DelayNs: w.plan.delayNs, JitterNs: w.plan.jitterNs},
	}
	f.link = f.calm
	p, r := w.profile, &f.wires
	f.link.DropPPM = uint32(r.below(p.lossPPM + 1))
	f.link.DuplicatePPM = uint32(r.below(p.duplicatePPM + 1))
	f.link.CorruptPPM = uint32(r.below(p.corruptPPM + 1))
	f.link.TailPPM = uint32(r.below(p.tailPPM + 1))
	f.link.TailNs = pick(r, 1*ms, 10*ms, 100*ms)
	for range w.machines {
		f.cutBy = append(f.cutBy, make([]int, len(w.machines)))
	}
	return f
}

func (f *faults) begin() {
	f.w.net.SetAllFaults(f.link)
	p := f.w.profile
	if r := newRandom(f.seed, "narrow"); p.narrow {
		f.narrow(&r)
	} else if f.w.plan.narrows(p) {
		f.after(r.below(f.w.plan.runNs), func() { f.narrow(&r) })
	}
	if p.linesNs > 0 {
		f.beginLines()
	}
	f.repeat(p.badLinkNs, &f.wires, f.degradeLinks)
	f.repeat(p.partitionNs, &f.cuts, f.partition)
	f.repeat(p.pauseNs, &f.machines, f.pause)
	f.repeat(p.slowNs, &f.machines, f.slowDown)
	f.repeat(p.crashNs, &f.machines, f.crashAny)
	if r := newRandom(f.seed, "departures"); p.crashNs > 0 && r.percent(30) {
		f.after(r.below(f.w.plan.runNs), f.removeProposer)
	}
	f.repeat(p.clientNs, &f.clients, f.restartClient)
	f.repeat(p.handoverNs, &f.operators, f.handover)
	f.repeat(p.membersNs, &f.members, f.changeMembers)
	f.repeat(p.absenceNs, &f.absences, f.isolateAcceptor)
	f.repeat(p.leaderHangNs, &f.aimed, f.hangLeader)
	f.repeat(p.learnersNs, &f.aimed, f.crashLearners)
	f.repeat(p.diskNs, &f.aimed, f.breakDisk)
	f.repeat(p.powerNs, &f.aimed, func() { f.cutPower(nil) })
	f.repeat(p.rotNs, &f.disks, f.rot)
	records := newRandom(f.seed, "records")
	f.repeat(p.crashNs, &records, func() { f.harmRecord(&records) })
	ends := newRandom(f.seed, "ends")
	f.repeat(p.disasterNs, &ends, func() { f.recoverDisaster(&ends) })
	f.tearing.random = newRandom(f.seed, "torn")
	gaps, behind := newRandom(f.seed, "hidden votes"), newRandom(f.seed, "behind")
	f.repeat(p.gapNs, &gaps, func() { f.hideVotes(&gaps) })
	f.repeat(p.behindNs, &behind, func() { f.leaveBehind(&behind) })
	flaws := newRandom(f.seed, "flaws")
	f.repeat(p.flawNs, &flaws, func() { f.corruptState(&flaws) })
	f.repeat(p.rollbackNs, &f.disks, f.rollBack)
	f.repeat(p.attackNs, &f.hostile.random, f.harm)
	f.repeat(p.keysNs, &f.hostile.random, f.changeKeys)
	switch {
	case p.rots:
		f.beginRot()
	case p.disks:
		f.beginEpisodes()
	case p.deployed:
		f.beginDeployed()
	}
}

// repeat injects a fault every meanNs on average, or never if that is 0.
func (f *faults) repeat(meanNs int64, r *random, cause func()) {
	if meanNs == 0 {
		return
	}
	meanNs = f.w.plan.stretch(meanNs)
	var again func()
	again = func() {
		if f.ended {
			return
		}
		cause()
		f.w.events.Add(f.w.now+r.below(2*meanNs)+1, again)
	}
	f.w.events.Add(f.w.now+r.below(2*meanNs)+1, again)
}

// after calls do later, unless the faults have ended by then.
func (f *faults) after(ns int64, do func()) {
	f.w.events.Add(f.w.now+ns, func() {
		if !f.ended {
			do()
		}
	})
}

// end repairs everything and starts all machines, except those that are gone for good.
func (f *faults) end() {
	f.correctFile()
	f.ended = true
	f.w.net.HealAll()
	f.w.net.SetAllFaults(f.calm)
	for _, m := range f.w.machines {
		m.slowdown, m.pausedUntil = 1, 0
		f.repairDisk(m)
		if m.up() && m.damaged.pending {
			f.crash(m)
		}
		m.wake(f.w.now)
		if !m.up() && !m.isGone {
			m.start()
		}
	}
	f.w.trace.text("the faults end")
}

func (f *faults) pickMachine(r *random) *machine {
	return f.w.machines[r.below(int64(len(f.w.machines)))]
}
