package sim

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/seal"
)

// The profile "history" is the life of a cluster that was started with --peers. Its members found
// it, an operator changes them (history_changes.go), and ordinary events follow each change
// (history_events.go). Every server keeps the command line with which it first started.
//
// The checks are the promises to users, and know nothing of the protocol:
//
//   - "cluster": all members run one cluster, whose id changes only by a disaster recovery.
//   - "answered": each answer shows every write that was answered before its call began.
//   - "progress": every member that reaches a majority comes back by itself.
//   - "ready": a node that says that it is ready serves.
//   - "serves" and "status": see history_service.go.
//   - "split": see history_rivals.go.
//   - "cut": see history_cut.go.
//   - "newcomer": see history_visitors.go.
//   - "start": every start succeeds.

// history is the state of such a run.
type history struct {
	kind ledgerKind

	w      *world
	random random
	keys   seal.Keys // nil: there are none

	servers  []*server
	founders []*server
	members  []*server // as the operator knows them; all are voters between two events
	away     *server   // a member that is off while the others change; may be nil

	cluster  uint64   // 0: none has begun
	answered []uint64 // the longest state of a ledger that an answer has shown
	service  service
	split    split
	cut      []*server // the ends of a link that is cut

	visitors    []*server
	visitRandom random

	// Only with remote clients: see profile_callers.go.
	shown  int            // the most writes that one of them has seen
	places map[uint64]int // of the writes, from 1
	hashes []uint64       // by the number of writes

	emitted  [][]byte       // the events of those writes
	keptFrom int            // no ring needs to have the events below
	runs     map[uint64]int // of the queries, by id
	calm     bool           // the random faults have ended

	follows  map[uint64]uint64 // by id, the write before each write of a stream
	streamOf map[uint64]string // the gateway of a write
}

// historyMachines is enough to replace five founders and grow to the limit.
const historyMachines = 12

func newHistoryPlan(seed uint64, profile *Profile) *plan {
	r := newRandom(seed, "cluster")
	timeout := pick(&r, 50, 50, 200, 1000)
	if profile.ordinary { // its links get longer, and fewer heartbeats make a seed cheap
		timeout = max(timeout, 200)
	}
	p := &plan{queue: 1024, cells: 512, coalesceNs: pick(&r, 0, 1*ms),
		delayNs: r.between(2*us, 2*ms), jitterNs: r.between(0, 200*us), turnNs: 1 * us, workNs: 200,
		sizes: node.Sizes{Inbox: 1024, Outbox: 1024, Arena: 1 << 17, Queue: 1 << 16,
			ProposerBytes: 1 << 17, Rounds: 64},
		settings: []string{fmt.Sprint("mtu=", simwire.DefaultMTU), "max_value=256",
			"value_bytes=262144", "sessions=1024", "encrypt=false", "retry=20ms",
			fmt.Sprint("window=", pick(&r, 64, 256)), fmt.Sprintf("heartbeat=%dms", timeout/4),
			fmt.Sprintf("leader_timeout=%dms", timeout), "lease=" + pick(&r, "1s", "2s")}}
	if profile.ordinary || profile.resumes { // the load is light, and memory is costly
		p.sizes = node.Sizes{Inbox: 256, Outbox: 256, Arena: 1 << 15, Queue: 1 << 14,
			ProposerBytes: 1 << 15, Rounds: 64}
		p.set("value_bytes", "65536")
		p.set("sessions", "256")
		p.set("window", "64")
	}
	if long := newRandom(seed, "long calls"); profile.callers && long.percent(60) {
		p.set("max_value", pick(&long, "3000", "16000"))
	}
	var err error
	p.file, err = cluster.FromPeers("10.0.0.1", p.settings...)
	if err != nil {
		panic(fmt.Sprintf("sim: seed %d: %v", seed, err))
	}
	p.drawLogs(newRandom(seed, "logs"))
	return p
}

// set changes one of the settings of a history.
func (c *plan) set(key, value string) {
	i := slices.IndexFunc(c.settings, func(s string) bool { return strings.HasPrefix(s, key+"=") })
	c.settings[i] = key + "=" + value
}

func newHistory(w *world, seed uint64, machines int) *history {
	h := &history{w: w, random: newRandom(seed, "history"), split: split{}}
	h.visitRandom = newRandom(seed, "visitors")
	w.faults = newFaults(w, seed)
	w.faults.ended = true // the events of a history take their place
	w.net.SetAllFaults(w.faults.link)
	w.net.Tap(func(e simwire.TapEvent) { w.trace.frame(&e) })
	if h.random.percent(60) {
		h.keys = w.faults.keysAt(0)
	}
	for i := range machines {
		m := newMachine(w, i, cluster.Endpoint{}, &h.random)
		m.name = m.address().Addr().String()
		w.net.Address(m.name)
		w.machines, w.turnAt = append(w.machines, m), append(w.turnAt, never)
		h.servers = append(h.servers, &server{machine: m, h: h})
	}
	return h
}

// play is the whole run.
func (h *history) play() {
	h.addVisitors()
	h.tick()
	h.watchService()
	h.found(pick(&h.random, 1, 1, 2, 3, 3, 5))
	h.meetNeighbour() // while the roster is no later than that of a copy
	if size := 2*len(h.founders) + 1; size <= paxos.MaxAcceptors && h.random.percent(40) {
		h.grow(size) // the founders are a minority
		h.suffer()
		h.receiveVisitors()
	}
	for rounds := h.random.between(2, 5); rounds > 0 && !h.w.over(); rounds-- {
		h.changeMembers()
		for range h.random.between(1, 2) {
			h.suffer()
			h.receiveVisitors()
		}
	}
	if h.random.percent(40) {
		h.cutLink()
	}
	if h.random.percent(60) {
		h.recoverByMistake()
	}
}

// tick runs the applications.
func (h *history) tick() {
	for _, v := range h.servers {
		if v.up() {
			v.app.tick()
		}
	}
	h.w.events.Add(h.w.now+20*ms, h.tick)
}

func (h *history) found(size int) {
	h.founders, h.members = h.servers[:size], slices.Clone(h.servers[:size])
	h.w.plan.founded = fmt.Sprintf("%d founders, key: %v", size, h.keys != nil)
	h.installFounders()
	h.boot(h.founders...)
	h.heal("the founding")
}

// installFounders gives the founders their first command lines.
func (h *history) installFounders() {
	var list []string
	for _, v := range h.founders {
		list = append(list, v.address().String())
	}
	for i, v := range h.founders {
		v.line = commandLine{peers: strings.Join(list, ","), id: uint16(i + 1),
			bootstrap: true} // as if it was left in the unit, which F7 and F8 are for
	}
}

// boot starts servers in random order, all within a second.
func (h *history) boot(servers ...*server) {
	for _, v := range h.shuffled(servers) {
		v.boot()
		h.pause(pick(&h.random, 0, 1*s) / int64(len(servers)))
	}
}

func (h *history) pause(limit int64) {
	h.w.pass(h.random.below(limit + 1))
}

func (h *history) shuffled(servers []*server) (all []*server) {
	for _, v := range servers {
		all = slices.Insert(all, int(h.random.below(int64(len(all)+1))), v)
	}
	return all
}

func except(all []*server, some ...*server) []*server {
	return slices.DeleteFunc(slices.Clone(all),
		func(v *server) bool { return slices.Contains(some, v) })
}

// present returns the members that are not away.
func (h *history) present() []*server { return except(h.members, h.away) }

func (h *history) note(event string, args ...any) {
	h.w.faults.tally[event]++
	h.w.trace.text("== %s %v; members %v", event, args, h.members)
}

// historyBoundNs bounds each wait. The longest has several elections, each after a restart of all.
const historyBoundNs = 60 * s

// await runs until try returns "". Otherwise it returns what is missing.
func (h *history) await(goal string, bound int64, try func() string) {
	for until := h.w.now + bound; !h.w.over(); {
		missing := try()
		if missing == "" {
			return
		}
		if h.w.now >= until {
			h.w.suite.Fail("progress", "no %s within %d s: %s%s", goal, bound/s, missing,
				h.w.describe())
		}
		h.w.pass(20 * ms)
	}
}

// heal waits until the members that are present serve, vote and have the state.
func (h *history) heal(after string) {
	h.awaitServing(after, h.present())
	h.await("complete membership after "+after, historyBoundNs, func() string {
		return h.differences(h.present())
	})
	for _, v := range h.present() {
		v.votedWith = v.disk
	}
}

// awaitServing waits until some servers are ready, and have answered a new call.
func (h *history) awaitServing(after string, servers []*server) {
	since := h.w.now
	h.await("service after "+after, historyBoundNs, func() string {
		for _, v := range servers {
			if why := v.unready(); why != nil || v.app.answeredAt <= since {
				return fmt.Sprintf("%v does not serve, and says %q", v, why)
			}
		}
		return ""
	})
	if w := h.w; w.now-since > w.servedAt-w.healedAt { // the result has the longest wait
		w.healedAt, w.servedAt = since, w.now
	}
}

// checkCluster checks the cluster id of a server that starts its roles.
func (h *history) checkCluster(v *server) {
	if h.cluster == 0 {
		h.begin(v.file.Cluster)
	}
	if v.file.Cluster != h.cluster && !v.astray && slices.Contains(h.members, v) {
		h.w.suite.Fail("cluster", "%v runs cluster %#x, and the other members %#x", v,
			v.file.Cluster, h.cluster)
	}
}

func (h *history) begin(id uint64) {
	h.cluster, h.w.plan.file.Cluster = id, id // the trace reads frames by the plan
}

// checkAnswer checks the state that an answer shows. mustSee writes were answered before its call.
func (h *history) checkAnswer(v *server, state []uint64, mustSee int) {
	common := min(len(state), len(h.answered))
	switch {
	case len(state) < mustSee:
		h.w.suite.Fail("answered", "%v answers from %d writes, and %d had been answered", v,
			len(state), mustSee)
	case common > 0 && state[common-1] != h.answered[common-1]:
		h.w.suite.Fail("answered", "the first %d writes of %v differ from those that were answered",
			common, v)
	default:
		h.answered = append(h.answered, state[common:]...)
	}
}
