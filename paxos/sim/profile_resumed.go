package sim

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// The profile "resumed" is a history in which virtual machines pause, and go back to snapshots of
// their memory and disks. Besides the checks of any history it has these:
//
//   - "paused": a pause ends no process.
//   - "resumed": a process ends soon after it has used a nonce for a second text, and at once if
//     its kernel reports the resumption.
//   - "silent": such a process sends nothing once it knows.
//   - "forgotten": an acceptor that has lost votes comes back only as a new member.

const (
	pausedMachines  = "paused machines"
	resumedAlone    = "machines that resumed"
	resumedReported = "machines that resumed, and whose kernel said so"
	resumedTogether = "clusters that resumed"
	noncesRepeated  = "nonces that resumed machines repeated"

	minDowntimeNs = 20 * ms // no hypervisor loads a snapshot faster
	// proofNs is a few round trips. It counts from the first nonce that is used again.
	proofNs = 50 * ms
)

// playResumes is the whole run.
func (h *history) playResumes() {
	h.keys = h.w.faults.keysAt(0)
	h.w.net.Tap(wholeFrames(h.watchNonces()))
	h.tick()
	h.found(pick(&h.random, 3, 3, 5))
	for rounds := 4; rounds > 0 && !h.w.over(); rounds-- {
		h.pause(1 * s)
		v := pick(&h.random, h.members...)
		if i := slices.IndexFunc(h.members, (*server).leads); i >= 0 && h.random.percent(50) {
			v = h.members[i]
		}
		switch h.random.below(6) {
		case 0:
			h.pauseMachine(v)
		case 1:
			h.resumeAll()
		default:
			h.resumeOne(v)
		}
		h.w.quiet = false
		h.heal("a snapshot")
	}
}

// watchNonces returns a tap that counts the nonces which are used for a second text.
func (h *history) watchNonces() func(simwire.TapEvent) {
	texts := map[nonce]uint64{}
	return func(e simwire.TapEvent) {
		header, _, drop := wire.ParseSealed(e.Data, paxos.Cluster(h.cluster), 1)
		if e.Kind != simwire.Sent || drop != paxos.DropNone {
			return
		}
		n := nonce{header.Sender, header.Stream, header.Incarnation, header.Number}
		text := xxhash.Sum64(e.Data)
		if earlier, used := texts[n]; used && earlier != text {
			h.w.faults.tally[noncesRepeated]++
		}
		texts[n] = text
	}
}

// pauseMachine is also a live migration: the machine's clock may stand still meanwhile.
func (h *history) pauseMachine(v *server) {
	h.note(pausedMachines, v)
	h.suspend(v.clock.local(h.w.now), v)
	h.w.pass(2 * s)
	for _, o := range h.members {
		if err := o.node.Err(); err != nil {
			h.w.suite.Fail("paused", "%v ends after a pause of %v: %v", o, v, err)
		}
	}
}

// suspend stops a machine for a while. Its clock then goes on from some time, or catches up.
func (h *history) suspend(local int64, v *server) {
	v.pause(minDowntimeNs + h.random.below(pick(&h.random, 1, 100*ms, 3*s)))
	if h.random.percent(50) {
		v.clock.offset -= v.clock.local(v.pausedUntil) - local
	}
	v.app.readySince = never
	h.w.run(v.pausedUntil-1, func() bool { return false })
}

// resumeOne lets a machine lose anything from one frame to seconds of votes.
func (h *history) resumeOne(v *server) {
	w := h.w
	w.quiet = h.random.percent(50)
	if w.quiet {
		w.pass(pick(&h.random, 100*ms, 3*s))
	}
	snapshot := h.takeSnapshot(v)
	sent := v.framesSent()
	joinEpoch, high := v.acceptor().Seat(), v.acceptor().High()
	writes := w.quiet && h.random.percent(60)
	if writes {
		h.writeAt(v)
	}
	w.run(w.now+10*s, func() bool { return v.framesSent() > sent })
	w.pass(h.random.below(pick(&h.random, 1, 1, 2*s)))
	hasVoted := v.acceptor().High() > high
	w.pass(10 * ms) // the peers hear of that
	snapshot.restore()
	h.suspend(snapshot.local, v)
	if writes {
		h.writeAt(v)
	}
	if h.random.percent(25) {
		h.note(resumedReported, v)
		h.reportGeneration(v)
	} else {
		h.note(resumedAlone, v)
	}
	h.awaitEnd(v)
	hasEnded := v.node.Err() != nil
	h.restartResumed(v)
	w.quiet = false
	h.heal("a resumption")
	if !w.over() && hasVoted && hasEnded && v.acceptor().Seat() == joinEpoch {
		w.suite.Fail("forgotten", "%v has lost votes, and goes on in join epoch %d", v, joinEpoch)
	}
}

func (v *server) acceptor() *paxos.Acceptor {
	return roleOf[*paxos.Acceptor](v.machine, v.replicaID())
}

// writeAt has the client of a machine begin a write at once.
func (h *history) writeAt(v *server) {
	l := v.app
	l.begun, l.mustSee = h.w.now, h.mustSee()
	l.call = new(l.replica.Submit(binary.LittleEndian.AppendUint64(nil, v.random.next())))
	v.node.Prompt()
	v.wake(h.w.now)
}

// resumeAll lets all machines go back to one moment, so that no peer has any proof. No write is
// answered in between, since a majority that goes back loses those.
func (h *history) resumeAll() {
	h.note(resumedTogether)
	h.w.quiet = true
	h.w.pass(2 * s)
	var all []*vmSnapshot
	for _, v := range h.members {
		all = append(all, h.takeSnapshot(v))
	}
	h.pause(3 * s)
	for _, snapshot := range all {
		snapshot.restore()
		h.reportGeneration(snapshot.of)
	}
	for _, v := range h.members {
		h.awaitEnd(v)
	}
	h.restartResumed(h.members...)
}

// reportGeneration is a kernel that tells a process of the resumption before that runs again.
func (h *history) reportGeneration(v *server) {
	v.node.NoteNewGeneration()
	if v.node.Err() == nil {
		h.w.suite.Fail("resumed", "%v goes on, although its kernel reports a new generation", v)
	}
}

// awaitEnd checks that a resumed process ends, and sends nothing meanwhile once it knows. It need
// not end if it only sends the same frames again, since it has then lost nothing.
func (h *history) awaitEnd(v *server) {
	w, tally := h.w, h.w.faults.tally
	repeated := tally[noncesRepeated]
	hasEnded := func() bool { return v.node.Err() != nil }
	w.run(w.now+5*s, func() bool { return hasEnded() || tally[noncesRepeated] > repeated })
	w.run(w.now+proofNs, hasEnded)
	if !hasEnded() {
		if tally[noncesRepeated] > repeated {
			w.suite.Fail("resumed", "%v goes on after it has resumed from a snapshot", v)
		}
		return
	}
	sent := v.framesSent()
	v.wake(w.now)
	w.pass(h.random.between(5*ms, 500*ms))
	v.node.Leave()
	if v.framesSent() > sent {
		w.suite.Fail("silent", "%v sends frames, although it knows that it has resumed", v)
	}
}

func (h *history) restartResumed(servers ...*server) {
	for _, v := range servers {
		if v.node.Err() != nil {
			v.stop()
		}
	}
	h.boot(servers...)
}

func (v *server) framesSent() uint64 { return v.port.Port.Counters().TxFrames }

// vmSnapshot is the memory and the disk of a machine at one moment.
type vmSnapshot struct {
	of     *server
	memory *image
	local  int64 // its clock
}

// takeSnapshot waits until the simulator holds nothing of a process: no write, and no call.
func (h *history) takeSnapshot(v *server) *vmSnapshot {
	h.w.run(h.w.now+historyBoundNs, func() bool {
		return len(v.writes) == 0 && len(v.logs[0].ops) == 0 && v.app.call == nil
	})
	h.w.trace.event(v.machine, "is saved in a snapshot")
	return &vmSnapshot{v, newImage(v.node, v.loop, v.app, v.logs, v.disk), v.clock.local(h.w.now)}
}

func (s *vmSnapshot) restore() {
	v := s.of
	v.w.trace.event(v.machine, "goes back to its snapshot")
	s.memory.restore()
	v.starts++ // voids the writes that are under way
	v.writes = nil
	v.logs[0].wakeAt = 0
	v.w.events.Add(v.w.now, func() { v.writeLog(v.logs[0].log) })
}

// ports returns the ports of a process.
func (v *server) ports(port *addressedPort) []dataplane.Port {
	if v.w.profile.resumes {
		return []dataplane.Port{guestPort{port}}
	}
	return []dataplane.Port{port}
}

// guestPort gives a process frames in its own memory, which a snapshot may take back.
type guestPort struct{ *addressedPort }

const guestCell = math.MaxUint64

func (p guestPort) Alloc(frames []dataplane.Frame) int {
	for i := range frames {
		frames[i] = dataplane.Frame{Data: make([]byte, 0, simwire.DefaultMTU), Cell: guestCell}
	}
	return len(frames)
}

func (p guestPort) Free(frames []dataplane.Frame) {
	if len(frames) > 0 && frames[0].Cell != guestCell {
		p.addressedPort.Free(frames)
	}
}

func (p guestPort) TxBurst(frames []dataplane.Frame) int {
	var one [1]dataplane.Frame
	for i, f := range frames {
		if p.addressedPort.Alloc(one[:]) == 0 {
			return i
		}
		one[0].Peer, one[0].Data = f.Peer, append(one[0].Data, f.Data...)
		if p.addressedPort.TxBurst(one[:]) == 0 {
			p.addressedPort.Free(one[:])
			return i
		}
	}
	return len(frames)
}
