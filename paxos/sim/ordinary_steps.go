package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/sim/internal/guarantee"
)

// step is one thing that a person, a machine or a network does. Any list of steps is a history: a
// step that cannot happen, such as the stop of a process that does not run, is skipped.
type step struct {
	afterMs int64 // since the step before
	verb    verb
	at, to  int // machines
	member  int
}

// verb is a kind of step, and its sentence. {at}, {to} and {member} stand for the step's fields.
type verb string

const (
	startProcess  verb = "start the process on {at}"
	stopProcess   verb = "stop the process on {at} (SIGTERM)"
	killProcess   verb = "kill the process on {at} (SIGKILL)"
	pauseProcess  verb = "pause the process on {at} (SIGSTOP)"
	resumeProcess verb = "resume the process on {at} (SIGCONT)"

	takeBackup  verb = "take a backup of the directory on {at}"
	startBackup verb = "start {member} on {at} from its last backup"
	startEmpty  verb = "start {member} on {at} with an empty directory"
	moveName    verb = "point the name {member} at {at}"
	moveDisk    verb = "move the disk of {at} to {to}"

	fillDisk   verb = "fill the disk of {at}"
	hangDisk   verb = "let the disk of {at} hang"
	limitFiles verb = "leave the process on {at} no free file descriptor"
	repairDisk verb = "end the faults of the disk and of the descriptors on {at}"

	cutOneWay     verb = "drop the frames from {at} to {to}"
	cutBothWays   verb = "cut the link between {at} and {to}"
	isolate       verb = "put {at} on the other side of a partition"
	lengthenLinks verb = "delay all frames from and to {at} by 40 ms"
	repairLinks   verb = "repair the links of {at}"
	closeFirewall verb = "separate the test network by a firewall"
	openFirewall  verb = "open the firewall of the test network"

	addMember     verb = "add a member on {at}"
	removeMember  verb = "remove the member {member}"
	replaceMember verb = "replace {member} by a new member on {at}"
	handOver      verb = "hand the leadership over to {member}"

	stopLoad   verb = "stop the clients of the real network"
	resumeLoad verb = "let the clients go on"
	burstLoad  verb = "send 200 writes at once to {at}"

	keepQuiet verb = "wait until the cluster has had time to serve"
)

const (
	farNs       = 40 * ms
	burstWrites = 200
)

// String returns the step as a sentence.
func (st step) String() string {
	text := strings.NewReplacer("{at}", describePlace(st.at), "{to}", describePlace(st.to),
		"{member}", nameOf(st.member)).Replace(string(st.verb))
	if st.afterMs == 0 {
		return "At once, " + text + "."
	}
	return fmt.Sprintf("After %g s, %s.", float64(st.afterMs)/1000, text)
}

// take makes a step happen now, and records it unless it is skipped.
func (o *ordinary) take(st step) {
	if o.w.over() {
		return
	}
	st.afterMs = (o.w.now - o.lastAt) / ms
	o.advanceModel()
	if !o.changeProcess(st) && !o.changeDisk(st) && !o.changeLinks(st) && !o.operate(st) {
		return
	}
	o.w.trace.text("== %v", st)
	o.w.faults.tally[st.verb.kind()]++
	o.steps = append(o.steps, st)
	o.advanceModel()
	if st.verb == keepQuiet {
		o.checkService()
	}
	o.lastAt = o.w.now
}

// kind returns the verb without its placeholders, for the count of faults.
func (v verb) kind() string {
	return anyPlace.Replace(string(v))
}

var anyPlace = strings.NewReplacer("{at}", "a host", "{to}", "another", "{member}", "kvN")

// changeProcess takes a step that concerns a process, and reports whether it has happened.
func (o *ordinary) changeProcess(st step) bool {
	v := o.places[st.at]
	runs := v.process != nil
	isFree := !runs && (v.member == 0 || v.member == st.member)
	b := o.backups[st.member]
	switch {
	case st.verb == startProcess && !runs && v.directory != nil:
		o.start(v)
	case st.verb == startBackup && isFree && b != nil:
		v.install(st.member, b.line)
		v.disk, *v.directory = b.disk.copy(), b.directory
		if zoneOf(st.at) == 1 {
			o.moveName(st.member, v)
		}
		o.start(v)
	case st.verb == startEmpty && isFree && o.isVoter(st.member):
		v.install(st.member, o.presentLine(st.member))
		o.start(v)
	case st.verb == stopProcess && v.up() && !v.process.Paused && !v.disk.hangs:
		o.end(v, v.stop)
	case (st.verb == killProcess || st.verb == stopProcess) && (runs || v.isWanted):
		o.end(v, v.kill)
	case st.verb == killAtChange && runs:
		v.doomed = v.process
	case st.verb == pauseProcess && runs && !v.process.Paused:
		v.process.Paused, v.pausedUntil = true, never/2
	case st.verb == resumeProcess && runs && v.process.Paused:
		v.process.Paused, v.pausedUntil = false, 0
		v.wake(o.w.now)
	default:
		return false
	}
	return true
}

// start starts a process. On a faulty disk that may fail, and the supervisor tries again.
func (o *ordinary) start(v *place) {
	v.isWanted = true
	if v.process != nil || v.disk.hangs {
		return
	}
	v.process = o.model.Start(v.index, v.directory)
	v.votedUpTo = 0
	v.process.Hidden = v.index >= firstContainer
	v.astray, v.pausedUntil = v.directory.Apart, 0
	v.boot()
}

// end ends a process in one of two ways, for good.
func (o *ordinary) end(v *place, how func()) {
	how()
	o.model.End(v.process)
	v.process = nil
	v.isWanted, v.isFenced = false, false
	v.disk.failing = diskError{} // the limit on descriptors was the process's
}

func (o *ordinary) isVoter(member int) bool {
	return slices.ContainsFunc(o.model.Voters(),
		func(v guarantee.Voter) bool { return v.Member == member })
}

// presentLine returns the command line of a member that rejoins.
func (o *ordinary) presentLine(member int) commandLine {
	var list []string
	for _, v := range o.model.Voters() {
		list = append(list, fmt.Sprint(v.Member, "=", nameOf(v.Member)))
	}
	return commandLine{peers: strings.Join(list, ","), id: uint16(member)}
}

// changeDisk takes a step that concerns a disk, and reports whether it has happened.
func (o *ordinary) changeDisk(st step) bool {
	v, to := o.places[st.at], o.places[st.to]
	switch {
	case o.changeVolume(st):
	case v.directory == nil:
		return false
	case st.verb == takeBackup:
		o.backUp(v)
	case st.verb == moveDisk && to.member == 0:
		to.member, to.line = v.member, v.line
		to.directory = v.directory
		to.disk = v.disk.backup(&v.random)
		v.directory, v.isWanted = nil, false
		v.disk.hangs = true
		if v.process != nil {
			v.process.Directory = nil
		}
	case st.verb == fillDisk:
		v.disk.isFull = true
	case st.verb == hangDisk:
		v.disk.hangs = true
	case st.verb == limitFiles && v.process != nil:
		v.disk.inject(diskError{verbs: opList | opOpen | opCreate, err: unix.EMFILE})
	case st.verb == repairDisk && v.disk.isImpaired():
		v.disk.repair()
	default:
		return o.damageLog(st)
	}
	return true
}

func (o *ordinary) backUp(v *place) {
	b := &backup{v.disk.backup(&v.random), *v.directory, v.line}
	if v.up() && v.logs[0].log.Written() < v.votedUpTo {
		b.directory.LoseLastVote()
	}
	o.backups[v.member] = b
}

// changeLinks takes a step that concerns the network, and reports whether it has happened.
func (o *ordinary) changeLinks(st step) bool {
	v := o.places[st.at]
	before := o.links
	switch st.verb {
	case moveName:
		names := o.names
		o.moveName(st.member, v)
		return names != o.names
	case cutOneWay:
		o.cuts[st.at][st.to] = true
	case cutBothWays:
		o.cuts[st.at][st.to], o.cuts[st.to][st.at] = true, true
	case isolate:
		o.isSplit[st.at] = true
	case repairLinks:
		for other := range o.cuts {
			o.cuts[st.at][other], o.cuts[other][st.at] = false, false
		}
		o.isSplit[st.at], o.isFar[st.at] = false, false
	case lengthenLinks:
		o.isFar[st.at] = true
	case closeFirewall, openFirewall:
		o.firewall = st.verb == closeFirewall
	}
	if o.links == before {
		return false
	}
	o.relink()
	return true
}

// moveName points a member's name at a machine. The test network sees the real network's names,
// except those that lead to its own machines.
func (o *ordinary) moveName(member int, to *place) {
	host := o.places[hostOf(to.index)]
	inTest := o.names[1][member]
	if zoneOf(to.index) == 0 {
		o.names[0][member] = host
	}
	if zoneOf(to.index) == 1 || inTest == nil || zoneOf(inTest.index) == 0 {
		o.names[1][member] = host
	}
}

// operate takes a step of the operator or the clients, and reports whether it has happened.
func (o *ordinary) operate(st step) bool {
	v, size := o.places[st.at], len(o.model.Voters())
	mayJoin := o.change == nil && v.member == 0
	switch {
	case st.verb == addMember && mayJoin && size < paxos.MaxAcceptors-1:
		o.change = &memberChange{joins: o.enrol(v)}
	case st.verb == replaceMember && mayJoin && o.isVoter(st.member):
		o.change = &memberChange{leaves: st.member, joins: o.enrol(v)}
	case st.verb == removeMember && o.change == nil && size > 3 && o.isVoter(st.member):
		o.change = &memberChange{leaves: st.member}
	case st.verb == handOver && o.leader() != nil:
		leader := o.leader()
		defer leader.wake(o.w.now)
		p := roleOf[*paxos.Proposer](leader.machine, leader.replicaID())
		return p.Handover(leader.clock.local(o.w.now), paxos.NodeID(st.member)) == nil
	case st.verb == stopLoad && !o.w.quiet, st.verb == resumeLoad && o.w.quiet:
		o.w.quiet = !o.w.quiet
	case st.verb == burstLoad && v.up():
		for range burstWrites {
			v.app.replica.Submit(binary.LittleEndian.AppendUint64(nil, v.random.next()))
		}
	default:
		return st.verb == keepQuiet
	}
	return true
}

// enrol gives an unused host the name of a new member, which has the host's number.
func (o *ordinary) enrol(v *place) *place {
	v.member = v.index + 1
	o.moveName(v.member, v)
	return v
}
