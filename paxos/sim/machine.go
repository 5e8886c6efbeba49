package sim

import (
	"fmt"
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/sim/internal/check"
	"wirepaxos/paxos/wal"
)

// machine runs the nodes of one endpoint in one process with one loop. Its clock and its disk
// outlive the process.
type machine struct {
	writeLagNs int64 // delays checkpoints and other small files, but not the log

	w        *world
	name     string
	index    int // its network address
	nic      int // the address of the machine whose NIC it uses: mostly its own
	endpoint cluster.Endpoint
	ids      []uint16
	file     *cluster.File    // that it starts with
	joined   bootstrap.Status // what it knew of the roster when its disk was new
	keys     seal.Keys        // cluster keys that it starts with; nil: frames are unauthenticated
	random   random           // for incarnations and delays
	clock    clock
	disk     *disk
	diskLost bool  // since the last start
	diskFrom int64 // when it got this disk
	damaged  damaged
	slowdown int64
	isCutOff bool         // by leaveBehind
	late     *lateAnswers // nil: no answers are delayed
	policy   sessionPolicy
	starts   int
	isGone   bool        // switched off permanently
	level    paxos.Level // feature level of its program, from the next start on

	published netip.AddrPort               // of a container: a port of another machine's address
	resolve   func(name string) netip.Addr // nil: its peers have no host names

	isSupervised bool // see supervise
	isHeldOff    bool // its supervisor starts nothing for now

	contacts [paxos.MaxNodes]contact // from its NIC, by the address of the receiver

	// State of the running process.
	node     *node.Node // nil: the machine is down
	loop     *dataplane.Loop
	port     *nicPort
	source   *source // the load of its client; nil without a client, or if host has it
	host     *host   // of a replica; nil: there is none
	sessions sessionFile
	roles    []running[any]
	actors   []*check.Actor
	writes   []*wal.Work // not yet on disk
	froze    bool        // the next of them has the state of the application
	leases   leases
	logs     []*logWriter // of its acceptors and learners
	fragile  fragile
	acked    [paxos.MaxNodes]uint64 // acknowledged WAL positions of remote acceptors
	parts    parts
	inFlight inFlight
	order    turnOrder

	busyUntil   int64 // with its last turn
	pausedUntil int64
	restless    int // see checkRest
}

const stateDir = "state"

func newMachine(w *world, index int, e cluster.Endpoint, r *random) *machine {
	m := &machine{w: w, file: w.plan.file, name: e.Key, index: index, nic: index, endpoint: e,
		random: random{state: r.next()}, disk: newDisk(), slowdown: 1}
	for _, n := range e.Nodes {
		m.ids = append(m.ids, n.ID)
		if n.Identity != 0 { // as `wirepaxos acceptor init` does
			if err := statefile.KeepIdentity(m.disk, stateDir, n.Identity); err != nil {
				panic(err)
			}
		}
	}
	m.clock = clock{offset: int64(1+index) * s}
	if w.profile.skewed {
		m.clock = clock{offset: r.between(1*s, 3600*s), drift: r.between(-maxDrift, maxDrift)}
	}
	return m
}

func (m *machine) up() bool { return m.node != nil }

// has reports whether a node of the machine has a role.
func (m *machine) has(role cluster.Roles) bool {
	return slices.ContainsFunc(m.endpoint.Nodes,
		func(n cluster.Node) bool { return n.Roles.Has(role) })
}

// start starts a process from what the disk holds, as the command does. It reports whether that
// worked; if not, the machine stays down.
func (m *machine) start() bool {
	w := m.w
	m.clock.restart()
	m.chooseProgram()
	damage := m.expectDamage()
	port, ways, multicast := m.openPort()
	m.writes = m.writes[:0]
	c := node.Config{
		Spec: node.Spec{File: m.file, Nodes: m.ids, Left: m.onLeft, Deliver: m.onDeliver,
			AllowGaps: w.plan.gaps || m.isPlain(), Observe: m.onStep,
			States:  func(id paxos.NodeID) node.State { return w.registry.learners[id] },
			Readers: m.newReader, Level: m.level.Application},
		Ports: []dataplane.Port{port}, Ways: ways, Multicast: multicast,
		MTU: w.plan.file.MTU, Now: m.clock.local(w.now),
		Draw: func() uint64 { return max(1, m.random.next()) }, Keys: m.ownKeys(),
		Started: m.startTime(), State: m.state, WriteState: m.writeLater,
		LogStore: m.logStore, LogWaits: m.writeLog, Scratch: m.disk.scratch,
		Sizes: w.plan.sizes, Memory: w.memory.Bytes, VoteDelay: w.plan.voteDelay,
		Patience: w.plan.coalesceNs, Notify: m.onNotice, BlockFreed: m.onBlockFreed,
		LibraryLevel: m.level.Library, MissingAfter: w.missingAfter,
	}
	if w.profile.roster {
		c.File = m.listedFile()
	}
	for _, id := range m.learners() {
		w.registry.startLearner(id)
	}
	m.startHost(&c)
	var err error
	if w.plan.application != nil {
		w.plan.application(m, &c)
	} else if m.has(cluster.Client) && m.host == nil {
		c.Client, err = m.clientSpec()
	}
	if err == nil {
		err = m.run(c, port)
	}
	if err != nil {
		port.Close()
		m.host = nil
		w.trace.event(m, "does not start: %v", err)
		return false
	}
	m.host.finishStart()
	m.reportStart()
	m.checkSaved()
	m.checkDamage(damage)
	m.diskLost = false
	m.launch()
	return true
}

// run makes the node and the loop of a process.
func (m *machine) run(c node.Config, port *nicPort) error {
	n, err := node.New(c)
	if err == nil {
		m.loop, err = dataplane.NewLoop(dataplane.LoopConfig{Name: m.name, Core: dataplane.NoCore,
			Idle: dataplane.IdleBlock, Ports: c.Ports}, n)
	}
	if err != nil {
		return err
	}
	m.node, m.port, m.roles = n, port, nil
	n.Roles(func(id paxos.NodeID, role any) {
		m.roles = append(m.roles, running[any]{m, id, role})
	})
	m.openLogs()
	return nil
}

// launch ends a start, and schedules the first turn. Like a real writer, that of each log looks for
// work without being woken.
func (m *machine) launch() {
	m.w.trace.event(m, "starts, incarnation %x", uint64(m.node.Incarnation()))
	m.starts++
	m.busyUntil = 0
	m.wake(m.w.now)
	for _, w := range m.logs {
		m.writeLog(w.log)
	}
}

// reportStart tells the checkers which roles start.
func (m *machine) reportStart() {
	m.actors = m.actors[:0]
	for _, n := range m.endpoint.Nodes {
		for _, role := range []cluster.Roles{cluster.Acceptor, cluster.Proposer, cluster.Learner,
			cluster.Client} {
			if n.Roles.Has(role) {
				a := &check.Actor{Node: paxos.NodeID(n.ID), Role: role,
					Incarnation: m.node.Incarnation(), Start: m.starts, DiskLost: m.diskLost,
					Level: m.level, Misled: m.file != m.w.plan.file, Logged: m.newestGroupCommit()}
				if role == cluster.Learner {
					a.PathTimeout = roleOf[*paxos.Learner](m, a.Node).PathTimeout
				}
				m.actors = append(m.actors, a)
				m.readJoinEpoch(a)
				m.w.suite.Started(a)
			}
		}
	}
}

// crash ends the process at any point of what it does. Unfinished writes reach the disk in part.
func (m *machine) crash() {
	m.w.trace.event(m, "crashes")
	for _, e := range m.writes {
		m.disk.stepsLeft = int(m.random.below(6))
		_ = e.Do() // nobody is left to see the error
	}
	if m.sessions.isWriting {
		m.disk.stepsLeft = int(m.random.below(6))
		_ = m.saveSessions() // likewise
	}
	m.noteSaved()
	m.tearLogs()
	m.disk.crash(&m.random)
	m.release()
}

// release drops the state of a process that has ended.
func (m *machine) release() {
	m.addCounters()
	m.sessions, m.leases = sessionFile{}, leases{}
	clear(m.acked[:])
	m.port.Close()
	m.node, m.loop, m.port, m.host = nil, nil, nil, nil
	m.w.turnAt[m.index] = never
	m.fragile, m.parts, m.inFlight = fragile{}, parts{}, inFlight{}
	if m.source != nil {
		m.source.open = nil
	}
}

// addCounters adds the counters of a process that ends to those of the run.
func (m *machine) addCounters() {
	for _, c := range rolesOf[*client.Client](m) {
		m.w.features[sessionRenewed] += c.role.Counters.Renewed
	}
	m.w.features[framesForwarded] += m.node.Counters.Forwarded
	m.w.features[framesJoined] += m.node.Counters.Joined
	m.w.messages += m.node.Counters.Messages
}

// state returns what the disk holds of a node's earlier starts.
func (m *machine) state(id uint16) (*statedir.State, error) {
	f := m.w.plan.file
	return statedir.NewState(m.disk, stateDir, f.Cluster, f.Group, id), nil
}

// writeLater does a write of the node after a while, as a disk does.
func (m *machine) writeLater(e *wal.Work) {
	m.writes = append(m.writes, e)
	delay := m.random.between(50*us, 5*ms) + m.w.faults.delayWrite(m) + m.snapshotDelay()
	delay += m.writeLagNs
	m.afterDisk(m.w.now+delay, func() {
		m.writes = slices.DeleteFunc(m.writes,
			func(other *wal.Work) bool { return other == e })
		if err := e.Do(); err != nil {
			m.w.trace.event(m, "cannot write: %v", err)
		}
		m.wake(m.w.now)
	})
}

// afterDisk ends an operation of the running process at a time, or later if the disk hangs. It does
// nothing if the process has ended by then.
func (m *machine) afterDisk(at int64, end func()) {
	start := m.starts
	m.w.events.Add(at, func() {
		switch {
		case !m.up() || m.starts != start:
		case m.disk.hangs:
			m.afterDisk(m.w.now+100*ms, end)
		default:
			end()
		}
	})
}

// wake schedules a turn at a time, or as soon after it as the machine is free. It does nothing if
// an earlier turn is scheduled.
func (m *machine) wake(at int64) {
	if !m.up() {
		return
	}
	m.w.turnAt[m.index] = min(m.w.turnAt[m.index], max(at, m.busyUntil, m.pausedUntil))
}

// turn runs the loop once. The next turn comes when a frame arrives, at the node's deadline, or at
// once if there is more to do.
func (m *machine) turn() {
	w := m.w
	w.turnAt[m.index] = never
	if m.pausedUntil > w.now {
		m.wake(m.pausedUntil)
		return
	}
	w.turns++
	work := m.host.cycle(m.clock.local(w.now)) + m.loop.Turn(m.clock.local(w.now))
	if m.port.judge != nil {
		m.checkDropped()
	}
	m.busyUntil = w.now + (w.plan.turnNs+int64(work)*w.plan.workNs)*m.slowdown
	if !m.port.Arm() {
		m.wake(m.busyUntil)
		return
	}
	clear(m.leases.arrived[:]) // everything that arrived was read
	due := m.clock.world(min(m.node.Deadline(), m.host.nextCycle()))
	m.checkRest(work, due)
	m.wake(due)
}

// pause stops the machine for a while, as SIGSTOP does.
func (m *machine) pause(ns int64) {
	m.pausedUntil = max(m.pausedUntil, m.w.now+ns)
	m.w.trace.event(m, "pauses for %d µs", ns/us)
}

// running is a role in a running process.
type running[T any] struct {
	m    *machine
	id   paxos.NodeID
	role T
}

// rolesOf returns the roles of type T that run on the machines.
func rolesOf[T any](machines ...*machine) (list []running[T]) {
	for _, m := range machines {
		if !m.up() {
			continue
		}
		for _, r := range m.roles {
			if role, ok := r.role.(T); ok {
				list = append(list, running[T]{m, r.id, role})
			}
		}
	}
	return list
}

// roleOf returns the role of type T that a node of a running process has.
func roleOf[T any](m *machine, id paxos.NodeID) T {
	for i := range m.roles {
		if role, ok := m.roles[i].role.(T); ok && m.roles[i].id == id {
			return role
		}
	}
	panic(fmt.Sprintf("sim: node %d of %s lacks a role", id, m.name))
}

// leads reports whether a proposer of the machine leads, by its own account.
func (m *machine) leads() bool {
	return slices.ContainsFunc(rolesOf[*paxos.Proposer](m), isLeader)
}

func (m *machine) actor(id paxos.NodeID, role cluster.Roles) *check.Actor {
	for _, a := range m.actors {
		if a.Node == id && a.Role == role {
			return a
		}
	}
	panic(fmt.Sprintf("sim: %s runs no %v %d", m.name, role, id))
}
