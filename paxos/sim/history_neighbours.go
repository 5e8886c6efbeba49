package sim

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// The events of a history in which its cluster meets another one. That must not stop it, and
// a member that loses its disk meanwhile must return to its own.

// meetNeighbour sometimes lets one of them happen.
func (h *history) meetNeighbour() {
	switch kind := h.random.below(100); {
	case h.w.over():
	case kind < 12:
		h.tryBackup()
	case kind < 24 && h.keys != nil: // without a key all members would need a new list
		h.swapAddresses()
	}
}

// tryBackup recovers a copy of a member's directory on a spare machine, with the cluster's key and
// without --drill. The copy knows the addresses that the members had when it was made.
func (h *history) tryBackup() {
	v := pick(&h.random, h.members...)
	h.note("backups that were tried out", v)
	v.halt()
	backup, id, called := v.disk.copy(), v.ids[0], except(h.members, v)
	v.boot()
	h.heal("a backup")
	if h.random.percent(30) {
		h.replace(pick(&h.random, h.members...))
	}
	spare, original := h.borrow(1)[0], h.cluster
	spare.disk = backup
	spare.line = commandLine{peers: fmt.Sprint(id, "=", spare.target()), id: id, noFound: true}
	if err := h.beginAnew([]*server{spare}); err != nil {
		h.w.suite.Fail("anew", "no recovery from a backup of %v: %v", v, err)
	}
	h.begin(original)
	spare.boot()
	h.keepServing("the start of a recovered copy", h.members)
	h.loseDiskBesideNeighbour()
	for _, v := range h.members { // the copy may pause while it hears the original
		h.sever(v, spare)
	}
	h.awaitServing("its recovery from a backup", []*server{spare})
	h.recordMove(spare)
	h.w.net.HealAll()
	h.keepServing("the move of a recovered copy", h.members)
	for _, v := range h.members {
		if !h.w.over() && h.keys != nil && slices.Contains(called, v) &&
			v.verdict() == control.Well {
			h.w.suite.Fail("status", "%v says that all is well beside the copy %v", v, spare)
		}
	}
	spare.wipe()
}

// swapAddresses founds another cluster with the same key. Then a machine of each cluster gets the
// address of the other, and sometimes its own again.
func (h *history) swapAddresses() {
	others := h.borrow(pick(&h.random, 1, 3, 3))
	i, k := h.random.below(int64(len(h.members))), h.random.below(int64(len(others)))
	h.note("swaps of addresses", h.members[i], others[k])
	var list []string
	for _, v := range others {
		list = append(list, v.target())
	}
	for n, v := range others {
		v.line = commandLine{peers: strings.Join(list, ","), id: uint16(n + 1), bootstrap: true}
	}
	h.boot(others...)
	h.keepServing("the founding of a neighbour", others)
	for range h.random.between(1, 2) {
		if h.w.over() { // a server may never have run
			return
		}
		a, b := h.members[i], others[k]
		a.halt()
		b.halt()
		a.disk, b.disk, a.ids, b.ids = b.disk, a.disk, b.ids, a.ids
		a.astray, b.astray, h.members[i], others[k] = true, false, b, a
		a.line, b.line = lineAmong(others, a), lineAmong(h.members, b)
		for _, v := range h.shuffled([]*server{a, b}) {
			v.boot()
			h.pause(1 * s)
		}
		for _, v := range h.shuffled([]*server{a, b}) {
			h.recordMove(v)
			h.pause(2 * s)
		}
		h.keepServing("a swap of addresses", slices.Concat(h.members, others))
		h.heal("a swap of addresses")
	}
	h.loseDiskBesideNeighbour()
	for _, v := range others {
		v.wipe()
	}
}

// recordMove has a server's leader put its new address on the roster. A process asks for that by
// itself, but on a goroutine that the simulator does not run.
func (h *history) recordMove(v *server) {
	h.await("record of a move", historyBoundNs, func() string {
		for _, l := range h.servers {
			if !l.up() || !v.up() || l.file.Cluster != v.file.Cluster || !l.leads() {
				continue
			}
			r := roleOf[*paxos.Learner](l.machine, l.replicaID()).Roster()
			if r.Of(v.replicaID()).Address == v.target() {
				return ""
			}
			roleOf[*paxos.Proposer](l.machine, l.replicaID()).ChangeRoster(l.clock.local(h.w.now),
				r.Moved(v.replicaID(), v.target()))
			l.wake(h.w.now)
		}
		return fmt.Sprintf("no leader knows that a member is at %v, which says %q", v, v.unready())
	})
}

// borrow returns empty machines for another cluster. It switches the former members off, since an
// empty machine would join the cluster that one of them remembers.
func (h *history) borrow(count int) []*server {
	free := h.shuffled(except(h.servers, h.members...))
	for _, v := range free {
		v.halt()
	}
	for _, v := range free[:count] {
		v.wipe()
		v.astray = true
	}
	return free[:count]
}

// lineAmong returns the command line of a server that lists the present addresses of its cluster.
func lineAmong(members []*server, v *server) commandLine {
	var list []string
	for _, m := range members {
		list = append(list, fmt.Sprint(m.ids[0], "=", m.target()))
	}
	return commandLine{peers: strings.Join(list, ","), id: v.ids[0], noFound: true}
}

// loseDiskBesideNeighbour sometimes empties a member, whose list may have the neighbour's address.
func (h *history) loseDiskBesideNeighbour() {
	if len(h.members) < 3 || h.random.percent(40) {
		return
	}
	v := pick(&h.random, h.members...)
	h.note("lost disks beside another cluster", v)
	v.wipe()
	v.boot()
	h.heal("the loss of a disk beside another cluster")
}

// keepServing checks that servers answer for as long as two clusters need to hear of each other.
func (h *history) keepServing(after string, servers []*server) {
	for range 3 {
		h.awaitServing(after, servers)
		h.w.pass(1 * s)
	}
	h.awaitServing(after, servers)
}
