package sim

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/wal"
)

// The ordinary events of a history. Each ends when all members serve and vote again.

// suffer lets one event happen.
func (h *history) suffer() {
	h.pause(1 * s)
	if h.random.percent(20) {
		h.switchOnFormerMember()
	}
	kind := h.random.below(10)
	if kind < 2 && len(h.members) > 1 {
		h.recoverFromDisaster()
		return
	}
	if away := h.away; away != nil {
		h.away = nil
		away.boot()
		h.heal("an absence")
	}
	h.meetNeighbour()
	if len(h.members) >= 3 && !h.w.profile.callers && h.random.percent(35) {
		h.losePower()
	}
	switch minority := (len(h.members) - 1) / 2; {
	case kind < 5 && h.mayFoundAgain(h.members, minority):
		h.foundAgain()
		h.heal("a second founding")
	case kind < 8 && minority > 0:
		h.loseDisks(int(h.random.between(1, int64(minority))))
	case h.random.percent(50):
		h.restart("restarts of one", pick(&h.random, h.members...))
	default:
		h.restart("restarts of all", h.members...)
	}
}

// switchOnFormerMember starts a machine that has left, with the disk that it had. It may not know
// that it was removed, and may belong to a cluster that a disaster recovery has ended.
func (h *history) switchOnFormerMember() {
	for _, v := range h.shuffled(except(h.servers, h.members...)) {
		if len(v.disk.names) > 0 && v.isOff() {
			h.note("former members that came back", v)
			v.boot()
			return
		}
	}
}

func (h *history) restart(event string, servers ...*server) {
	h.note(event, servers)
	for _, v := range servers {
		v.halt()
	}
	h.pause(pick(&h.random, 0, 3*s))
	h.boot(servers...)
	h.heal(event)
}

// loseDisks empties the disks of a minority, often of the founders, and sometimes restarts the
// others too. An empty node starts while a member runs: see foundAgain for the other case.
func (h *history) loseDisks(count int) {
	lost := h.shuffled(h.members)
	if h.random.percent(60) {
		founders := slices.DeleteFunc(slices.Clone(lost),
			func(v *server) bool { return !h.isFounder(v) })
		lost = append(founders, except(lost, founders...)...)
	}
	lost, rest := lost[:count], lost[count:]
	h.note("minorities that lost their disks", lost)
	for _, v := range lost {
		v.wipe()
	}
	if h.random.percent(30) {
		for _, v := range rest {
			v.halt()
		}
		rest[0].boot()
	}
	h.pause(pick(&h.random, 0, 3*s))
	h.boot(lost...)
	h.pause(3 * s)
	h.boot(rest...)
	h.heal("the loss of disks")
}

// mayFoundAgain reports whether the founders could all start empty with their first command lines.
// Those that are still members must be among some servers, and at least one and at most limit.
func (h *history) mayFoundAgain(among []*server, limit int) bool {
	members := except(h.founders, except(h.founders, h.members...)...)
	return len(members) > 0 && len(members) <= limit && !slices.ContainsFunc(members,
		func(v *server) bool { return !h.isFounder(v) || !slices.Contains(among, v) })
}

// foundAgain is the case that no protocol closes: the founders start empty, and hear nobody. All of
// them must stop serving when the other members return, also after a restart. Those that are
// members must rejoin the first cluster when they are emptied again.
func (h *history) foundAgain() {
	h.note("second foundings")
	for _, v := range h.servers {
		v.halt()
	}
	h.w.pass(1 * s) // no frame is in flight
	for _, v := range h.founders {
		v.wipe()
		v.astray = true
	}
	h.installFounders()
	h.boot(h.founders...)
	h.awaitServing("the second founding", h.founders)
	rest := except(h.members, h.founders...)
	h.boot(rest...)
	h.awaitServing("the second founding", rest)
	for _, v := range h.founders {
		h.awaitRefusal(v, "has founded a second cluster")
	}
	h.w.pass(100 * ms) // that is on disk
	for _, v := range h.servers {
		v.halt()
	}
	h.boot(h.founders...)
	for _, v := range h.founders {
		h.awaitRefusal(v, "has founded a second cluster and restarted")
	}
	h.boot(rest...)
	for _, v := range except(h.members, rest...) {
		v.wipe()
		v.boot()
	}
	h.awaitServing("the repair of a second founding", h.members)
	for _, v := range except(h.founders, h.members...) {
		v.wipe()
	}
}

// recoverFromDisaster loses the disks of at least half of the members, and goes on as the runbook
// says. The clients pause first, so that the survivors have every answered write.
func (h *history) recoverFromDisaster() {
	h.w.quiet = true
	h.w.pass(2 * s)
	survivors := h.shuffled(h.present())[:h.random.between(1, int64(len(h.members)/2))]
	if h.away != nil && h.random.percent(70) { // its directory has former members
		survivors = h.shuffled(append(survivors, h.away))
	}
	lost := except(h.members, survivors...)
	h.note("disaster recoveries", survivors)
	for _, v := range h.servers {
		v.halt()
	}
	for _, v := range lost {
		v.wipe()
	}
	h.away, h.w.quiet = nil, false
	err := h.beginAnew(survivors)
	if err != nil {
		h.w.suite.Fail("anew", "no recovery from %v: %v", survivors, err)
	}
	if h.mayFoundAgain(lost, len(lost)) && h.random.percent(60) { // they start before the survivors
		h.foundAgain()
	}
	h.boot(survivors...)
	h.boot(lost...)
	h.awaitServing("a disaster recovery", h.members)
	for _, v := range lost {
		if !h.w.over() {
			h.request("0", fmt.Sprint(v.ids[0]))
		}
	}
	h.heal("a disaster recovery")
}

// beginAnew does what `wirepaxos cluster recover --state DIR...` does, with the file of the
// first survivor.
func (h *history) beginAnew(survivors []*server) error {
	text, err := survivors[0].disk.Read(filepath.Join(stateDir, "founded.toml"))
	if err != nil {
		return err
	}
	f, _, err := cluster.Parse("founded.toml", text)
	if err != nil {
		return err
	}
	byName, byDisk := map[string]*server{}, map[statefile.Disk]*server{}
	dirs := node.StateDirs{Sizes: h.w.plan.sizes, Draw: survivors[0].draw,
		Largest: wire.LargestBatch(f.MTU, int(f.MaxValue)),
		Logs: func(dir string) ([]string, error) {
			return statedir.LogsOn(byName[dir].disk, dir)
		},
		State: func(dir string, id uint64, group, node uint16) (*statedir.State, error) {
			return statedir.NewState(byName[dir].disk, stateDir, id, group, node), nil
		},
		Store: func(s *statedir.State, role cluster.Roles) (wal.Store, error) {
			return byDisk[s.Disk()].logStore(s, role)
		},
		Founded: func(dir string) (*statedir.State, error) { return byName[dir].founded(), nil }}
	for _, v := range survivors {
		byName[v.name], byDisk[v.disk], dirs.Names = v, v, append(dirs.Names, v.name)
	}
	h.begin(h.random.next() | 1)
	_, err = dirs.BeginAnew(f, h.cluster, io.Discard)
	dirs.Keep = adviceOf(err)
	if dirs.Keep != 0 { // the survivors know of values that they lack
		_, err = dirs.BeginAnew(f, h.cluster, io.Discard)
	}
	return err
}
