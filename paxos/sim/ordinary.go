package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/sim/internal/guarantee"
)

// The profile "ordinary" composes a history of small steps, each one thing that a person, a machine
// or a network does (ordinary_steps.go). The seed enables some kinds of events and lets them
// overlap, and nothing waits for the cluster to heal (ordinary_draw.go). Package guarantee says
// what is promised at each moment, and only that is checked (ordinary_judge.go). A history that
// fails is shrunk to the steps that matter (ordinary_shrink.go).

// The machines of such a run. Members are listed by name: member 2 is "kv2", at first on host 2.
const (
	hosts       = 11
	maxFounders = 5
	// Each founder has a machine in a test network, which has its own names, and a container on
	// its first host, whose frames come from another port.
	firstTestHost  = hosts
	firstContainer = firstTestHost + maxFounders
	places         = firstContainer + maxFounders

	containerPort  = 40000
	ordinaryTickNs = 100 * ms
)

// ordinary is the state of such a run.
type ordinary struct {
	*history
	model  guarantee.Model
	places []*place
	steps  []step // those that have happened
	lastAt int64  // of the last of them

	names   [2][paxos.MaxNodes]*place // by member: in the real network, and in the test network
	backups [paxos.MaxNodes]*backup   // the latest of each member
	links
	loads  [2]int64 // by network: a client begins a call in this percentage of the ticks
	change *memberChange
}

// links are the faults of the network, by machine.
type links struct {
	cuts     [places][places]bool
	isSplit  [places]bool // it is on the other side of a partition
	isFar    [places]bool
	firewall bool // it separates the test network
}

// place is a machine of such a run.
type place struct {
	*server
	member    int                  // whose directory it has or had; 0: it is unused
	directory *guarantee.Directory // on its disk; nil: there is none
	process   *guarantee.Process   // nil: none runs
	volume    *volume              // nil: it is mounted
	isWanted  bool                 // its supervisor restarts a process that ends by itself
	loggedAt  int64                // when its acceptor last appended a record; see deferRecord
	votedUpTo uint64               // the log's position behind that record

	epoch  paxos.Epoch        // of the last membership that the model was told for it
	doomed *guarantee.Process // it is killed when it delivers a change

	isFenced  bool
	accusedAt int64 // since when a status has advised to stop it; 0: none does
}

type backup struct {
	disk      *disk
	directory guarantee.Directory
	line      commandLine
}

// memberChange is a request that the operator repeats until the leader has answered it.
type memberChange struct {
	leaves int    // 0: nobody
	joins  *place // nil: nobody
}

// newOrdinary founds a cluster, and takes a backup of each member.
func newOrdinary(w *world, seed uint64, plainLedger bool) *ordinary {
	o := &ordinary{history: newHistory(w, seed, places), loads: [2]int64{100}}
	if !plainLedger {
		o.kind = drawLedgerKind(w, newRandom(seed, "ledger"))
	}
	timeout := int64(w.plan.file.Timing.LeaderTimeout)
	o.model = guarantee.Model{Network: o, Keyed: o.keys != nil, NoticeNs: 2*s + 5*timeout,
		LeaveNs: 1*s + 5*timeout}
	for _, v := range o.servers {
		o.addPlace(v)
	}
	size := pick(&o.random, 3, 3, 5)
	w.plan.founded = fmt.Sprintf("kv1 to kv%d on hosts 1 to %[1]d, key: %v", size, o.keys != nil)
	var list []string
	for member := 1; member <= size; member++ {
		list = append(list, nameOf(member))
		o.moveName(member, o.places[member-1])
	}
	for i, v := range o.places[:size] {
		v.install(i+1, commandLine{peers: strings.Join(list, ","), id: uint16(i + 1)})
		v.line.bootstrap = i == 0
		o.start(v)
		v.line.bootstrap = false // the operator has asked only this process
	}
	o.members = o.servers[:size]
	o.tick(0)
	o.awaitServing("the founding", o.members)
	for zone := range o.loads {
		o.loads[zone] = pick(&o.random, int64(2), 15, 100)
	}
	w.pass(500 * ms) // the roster is recorded
	for _, v := range o.places[:size] {
		o.backUp(v)
	}
	o.lastAt = w.now
	return o
}

func (o *ordinary) addPlace(v *server) {
	p := &place{server: v}
	v.resolve = func(name string) netip.Addr {
		member, _ := strconv.Atoi(strings.TrimPrefix(name, "kv"))
		if to := o.names[zoneOf(v.index)][member]; to != nil {
			return to.address().Addr()
		}
		return netip.Addr{}
	}
	v.observe = func(s node.Stepped) { o.onStep(p, &s) }
	if v.index >= firstContainer {
		host := o.servers[v.index-firstContainer]
		v.published = netip.AddrPortFrom(host.address().Addr(), containerPort)
	}
	o.places = append(o.places, p)
}

func nameOf(member int) string { return fmt.Sprint("kv", member) }

// zoneOf returns 1 for a machine of the test network, and else 0.
func zoneOf(machine int) int {
	if machine >= firstTestHost && machine < firstContainer {
		return 1
	}
	return 0
}

// hostOf returns the machine that has the address of a machine.
func hostOf(machine int) int {
	if machine >= firstContainer {
		return machine - firstContainer
	}
	return machine
}

// describePlace returns the name of a machine in the sentences of a history.
func describePlace(machine int) string {
	switch {
	case machine >= firstContainer:
		return fmt.Sprint("the container on host ", hostOf(machine)+1)
	case machine >= firstTestHost:
		return fmt.Sprint("test host ", machine-firstTestHost+1)
	}
	return fmt.Sprint("host ", machine+1)
}

func (v *place) String() string {
	return fmt.Sprintf("%s (%s) on %s", nameOf(v.member), v.name, describePlace(v.index))
}

// Linked implements guarantee.Network.
func (o *ordinary) Linked(a, b int) bool { return o.passes(a, b) && o.passes(b, a) }

func (o *ordinary) passes(from, to int) bool {
	isFiltered := o.firewall && zoneOf(from) != zoneOf(to)
	return !o.cuts[from][to] && o.isSplit[from] == o.isSplit[to] && !isFiltered
}

// Finds implements guarantee.Network. Nothing reaches a container at the listed port, so only
// those find it that it sends to, and only while no process runs at that port.
func (o *ordinary) Finds(from, member, to int) bool {
	named := o.names[zoneOf(from)][member]
	if named == nil || named.index != hostOf(to) {
		return false
	}
	isAddressed := o.names[0][o.places[from].member] == o.places[from]
	return to < firstContainer || (isAddressed && named.process == nil)
}

// Named implements guarantee.Network.
func (o *ordinary) Named(from int) (machines []int) {
	for _, host := range o.names[zoneOf(from)][:hosts+1] {
		if host == nil {
			continue
		}
		machines = append(machines, host.index)
		if host.index < maxFounders {
			machines = append(machines, firstContainer+host.index)
		}
	}
	return machines
}

// relink gives the network the present cuts and delays.
func (o *ordinary) relink() {
	net := o.w.net
	net.HealAll()
	for _, from := range o.places {
		for _, to := range o.places {
			if from == to {
				continue
			}
			if !o.passes(from.index, to.index) {
				o.sever(from.server, to.server)
			}
			link := o.w.faults.link
			if o.isFar[from.index] || o.isFar[to.index] {
				link.DelayNs += farNs
			}
			net.SetFaults(net.Address(from.name), net.Address(to.name), link)
		}
	}
}

// install gives a machine a member's command line and an empty directory.
func (v *place) install(member int, line commandLine) {
	v.member, v.line = member, line
	v.disk = newDisk()
	v.directory = &guarantee.Directory{Voter: guarantee.Voter{Member: member}}
}

// running returns the machines on which the roles of a process run and are not paused.
func (o *ordinary) running() []*place {
	return slices.DeleteFunc(slices.Clone(o.places),
		func(v *place) bool { return !v.up() || v.process.Paused })
}

// tick runs the supervisors, the resolvers, the clients, the operator and the checks.
func (o *ordinary) tick(count int) {
	o.w.events.Add(o.w.now+ordinaryTickNs, func() { o.tick(count + 1) })
	for _, v := range o.places {
		hasFailed := v.up() && v.node.Err() != nil
		if v.process != nil && (v.isOff() || hasFailed) {
			o.end(v, v.kill)
			v.isWanted = true
		}
		if count%3 == 0 && v.isWanted {
			o.start(v)
		}
		if v.process == nil || v.process.Paused {
			v.deferRecord(o.w.now)
			continue
		}
		if count%4 == 0 {
			v.lookUpNames()
		}
		if v.up() {
			o.runClient(v)
		}
	}
	o.pursueChange()
	o.advanceModel()
	if count%8 == 0 {
		o.checkStatus()
	}
}

// runClient applies what was delivered, checks the call that has ended, and may begin the next.
func (o *ordinary) runClient(v *place) {
	l := v.app
	o.applyForATick(v)
	if before := l.answeredAt; l.call != nil {
		l.collect()
		if l.answeredAt != before {
			o.checkNoCopy(v, "answers a client")
		}
	}
	rests := o.w.quiet && zoneOf(v.index) == 0
	if l.call == nil && !rests && v.random.percent(o.loads[zoneOf(v.index)]) {
		l.begin()
	}
	v.node.Prompt()
	v.wake(o.w.now)
}

// leader returns the process that leads the real cluster by its own account, or nil.
func (o *ordinary) leader() (leader *place) {
	var highest paxos.Ballot
	for _, v := range o.running() {
		ballot, leads := roleOf[*paxos.Proposer](v.machine, v.replicaID()).Leading()
		if leads && !v.astray && ballot > highest {
			leader, highest = v, ballot
		}
	}
	return leader
}

// pursueChange repeats the operator's request, and starts the new member when the leader says so.
func (o *ordinary) pursueChange() {
	c := o.change
	if c == nil {
		return
	}
	leader := o.leader()
	if leader == nil {
		return
	}
	joins := "0"
	if c.joins != nil {
		joins = fmt.Sprint(c.joins.member, "=", nameOf(c.joins.member))
	}
	a, err := leader.node.AnswerMembers(leader.clock.local(o.w.now),
		[]string{strconv.Itoa(c.leaves), joins})
	leader.wake(o.w.now)
	if err != nil || a.Waits != "" {
		return
	}
	o.change = nil
	if a.Refused == "" && c.joins != nil && c.joins.directory == nil {
		c.joins.install(c.joins.member, commandLine{peers: a.Peers, id: uint16(a.Added)})
		o.start(c.joins)
	}
}

// onStep tells the model of the promises and votes in a step of a role.
func (o *ordinary) onStep(v *place, s *node.Stepped) {
	isVote := func(m paxos.Message) bool {
		return m.Kind == wire.KindPromise || m.Kind == wire.KindAccepted
	}
	isHeard := func(m paxos.Message) bool { return m.Kind == wire.KindHeard }
	for i := 0; i < len(s.In) && v.process.AwaitsPeers(); i++ {
		if from := o.senderOf(&s.In[i]); from != nil {
			v.process.Received(from)
		}
	}
	if s.Role == cluster.Acceptor {
		if len(s.Out.Log) > 0 || v.disk.isImpaired() {
			v.loggedAt = o.w.now
		}
		if len(s.Out.Log) > 0 {
			v.votedUpTo = v.logs[0].log.Appended()
		}
		if slices.ContainsFunc(s.Out.Now, isVote) || slices.ContainsFunc(s.Out.After, isVote) {
			o.noteJoinEpoch(v)
			repeatsOwnVotes := len(s.Out.Log) == 0 && o.model.IsRetired(v.directory)
			if !repeatsOwnVotes {
				o.checkNoCopy(v, "votes")
			}
			o.model.Voted(v.process)
		} else if len(s.Out.Log) > 0 && slices.ContainsFunc(s.Out.After, isHeard) {
			o.noteJoinEpoch(v)
			o.model.Voted(v.process) // the leader gets the position of that record
		}
		return
	}
	if s.Role == cluster.Learner { // a process may end at once, so a tick is too late
		if roleOf[*paxos.Learner](v.machine, v.replicaID()).Members().Epoch != v.epoch {
			o.noteMembers(v)
			o.onChangeDelivered(v)
		}
	}
	for i := range s.In {
		m := &s.In[i]
		if !isVote(*m) && !isHeard(*m) {
			continue
		}
		isOwnBallot := int(m.Ballot.Proposer()) == v.member
		if s.Role == cluster.Proposer && m.Kind == wire.KindAccepted && isOwnBallot {
			o.model.Led(v.process, uint64(m.Ballot))
		}
		if from := o.senderOf(m); from != nil {
			o.model.Heard(v.process, from)
		}
	}
}

// senderOf returns the process that has sent a message, or nil if it has ended.
func (o *ordinary) senderOf(m *paxos.Message) *guarantee.Process {
	for _, v := range o.places {
		if v.up() && v.node.Incarnation() == m.FromIncarnation {
			return v.process
		}
	}
	return nil
}

func (o *ordinary) noteJoinEpoch(v *place) {
	o.model.SetJoinEpoch(v.process, int(roleOf[*paxos.Acceptor](v.machine, v.replicaID()).Seat()))
}

// advanceModel tells the model the state of the disks and the memberships that were delivered.
func (o *ordinary) advanceModel() {
	for _, v := range o.places {
		if v.process != nil {
			v.process.Impaired, v.process.Hangs = v.disk.isImpaired(), v.disk.hangs
		}
		if !v.up() {
			continue
		}
		o.noteJoinEpoch(v)
		o.noteMembers(v)
	}
	o.model.Advance(o.w.now)
	for _, v := range o.places {
		if v.directory != nil {
			v.astray = v.directory.Apart
		}
	}
	o.w.isOutside = o.model.Left != ""
}

func (o *ordinary) noteMembers(at *place) {
	m := roleOf[*paxos.Learner](at.machine, at.replicaID()).Members()
	var voters, former []guarantee.Voter
	for _, v := range m.Voters() {
		voter := guarantee.Voter{Member: int(v.Node), JoinEpoch: int(v.Seat)}
		if v.Now {
			voters = append(voters, voter)
		}
		if v.Before {
			former = append(former, voter)
		}
	}
	at.epoch = m.Epoch
	o.model.Delivered(at.process, int(m.Epoch), voters, former)
}
