package sim

import (
	"fmt"
	"net/netip"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// The profile "copies" is a history in which backups are started beside their members, on other
// machines or in a container on the member's own. The member then restarts at the worst moment.
// Beside the checks of any history, which find a lost write and a member that is locked out:
//
//   - "copy": no member says that all is well while a copy runs, and a copy answers no client.

const (
	copiesElsewhere    = "copies on another machine"
	copiesInContainers = "copies in a container beside their member"
	copiesStartedFirst = "copies that were started before their member"
	hiddenRestarts     = "restarts behind a stale conntrack entry"

	containerPort = 40000
)

// playDuplicates is the whole run.
func (h *history) playDuplicates() {
	size := pick(&h.random, 3, 3, 5)
	containers := h.servers[size : 2*size] // one on the machine of each member
	for i, v := range containers {
		v.published = netip.AddrPortFrom(h.servers[i].address().Addr(), containerPort)
	}
	h.tick()
	h.watchService()
	h.found(size)
	for _, kinds := range []int64{8, 10} { // the first copy is started beside its member
		if h.w.over() {
			return
		}
		i := h.random.below(int64(size))
		switch member, kind := h.servers[i], h.random.below(kinds); {
		case kind < 5:
			h.startCopyBeside(copiesInContainers, member, containers[i])
		case kind < 8:
			h.startCopyBeside(copiesElsewhere, member, h.servers[2*size])
		default:
			h.startCopyFirst(member, containers[i])
		}
		h.awaitVerdict(control.Well, historyBoundNs, "the end of a copy")
	}
	i := h.random.below(int64(size))
	h.restartHidden(h.servers[i], containers[i])
}

// backUp gives a machine the command line of a member, and a snapshot of its disk.
func (h *history) backUp(member, to *server) {
	to.disk, to.line = member.disk.backup(&h.random), member.line
}

// noticeNs is how long the members may take to notice a copy.
func (h *history) noticeNs() int64 { return 5*s + 5*int64(h.w.plan.file.Timing.LeaderTimeout) }

// startCopyBeside starts a backup while its member runs. Later only a bare majority with the member
// has the last writes. All of those stop, and the others return first: they remember nothing, and
// would make a quorum with the copy.
func (h *history) startCopyBeside(event string, member, second *server) {
	h.note(event, member, second)
	h.w.quiet = h.random.percent(30) // the copy is then not behind
	h.w.pass(1 * s)
	h.backUp(member, second)
	h.pause(2 * s)
	second.boot()
	h.w.pass(h.noticeNs())
	h.w.quiet = false
	h.awaitVerdict(control.Degraded, h.noticeNs(), "the start of a copy")

	away := h.shuffled(except(h.members, member))[:len(h.members)/2]
	for _, v := range away {
		v.halt()
	}
	h.keepServing("a minority has gone", except(h.members, away...))
	for _, v := range h.members {
		v.halt()
	}
	if h.random.percent(50) {
		second.halt()
		second.boot()
	}
	h.boot(away...)
	h.w.pass(20 * s) // longer than the wait after a restart of all
	h.bootIntoBareMajority(member, away)
	h.boot(h.members...)
	h.heal(event)
	if !h.w.over() && second.app.answeredAt != 0 {
		h.w.suite.Fail("copy", "%v, a copy of %v, has answered a client", second, member)
	}
	second.wipe()
}

// startCopyFirst starts a backup while a majority with its member is down. The copy loses its vote,
// and cannot get another. The member is the later start, and must get its place back.
func (h *history) startCopyFirst(member, second *server) {
	h.note(copiesStartedFirst, member, second)
	h.backUp(member, second)
	h.keepServing("a backup", h.members)
	down := append(h.shuffled(except(h.members, member))[:len(h.members)/2], member)
	for _, v := range down {
		v.halt()
	}
	second.boot()
	h.w.pass(h.noticeNs())
	h.bootIntoBareMajority(member, except(h.members, down...))
	h.boot(h.members...)
	h.heal(copiesStartedFirst)
	second.wipe()
}

// bootIntoBareMajority starts a member whose copy runs, and waits until it serves with some others.
// The operator trusts a torn write, since they might wait for one more otherwise.
func (h *history) bootIntoBareMajority(member *server, others []*server) {
	member.boot()
	all := append(slices.Clone(others), member)
	for _, v := range all {
		if v.up() && v.doubts() {
			roleOf[*paxos.Acceptor](v.machine, v.replicaID()).Trust()
		}
	}
	h.awaitServing("the start of a member beside its copy", all)
}

// restartHidden is the ordinary event that looks like a copy: a member restarts, and from then on
// its frames come from another port, and none reaches the listed one.
func (h *history) restartHidden(member, container *server) {
	h.note(hiddenRestarts, member)
	member.halt()
	container.disk, container.line = member.disk, member.line
	container.votedWith, member.disk = member.disk, newDisk()
	h.members[slices.Index(h.members, member)] = container
	h.pause(pick(&h.random, 0, 3*s))
	container.boot()
	h.awaitServing(hiddenRestarts, h.members)
	h.awaitVerdict(control.Well, historyBoundNs, hiddenRestarts)
}

// awaitVerdict waits until all members have a verdict.
func (h *history) awaitVerdict(want control.Verdict, bound int64, after string) {
	h.await(fmt.Sprintf("verdict %q after %s", want, after), bound, func() string {
		for _, v := range h.members {
			if got := v.verdict(); got != want {
				return fmt.Sprintf("%v says %q", v, got)
			}
		}
		return ""
	})
}
