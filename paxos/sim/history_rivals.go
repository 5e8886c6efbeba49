package sim

import (
	"slices"
	"strings"

	"wirepaxos/paxos/control"
)

// A history may end with a mistake in a disaster recovery, which leaves several clusters on the
// members' machines. The check "split" watches all of a history: machines that list and reach each
// other never keep answering from two histories.

const (
	backupsEverywhere  = "backups that were recovered on several machines"
	oldMajorities      = "old majorities that came back"
	repeatedRecoveries = "separate recoveries, of which one was repeated"

	splitNs = 3 * s // how long two clusters may answer after they have met
)

// split has the total time for which each pair of clusters has answered side by side.
type split map[[2]uint64]int64

// checkSplit runs once in each serviceTickNs.
func (h *history) checkSplit() {
	answering := slices.DeleteFunc(slices.Clone(h.servers), func(v *server) bool {
		return !v.up() || v.app.answeredAt == 0 || h.w.now-v.app.answeredAt > answerGapNs
	})
	var counted [][2]uint64
	for _, a := range answering {
		for _, b := range answering {
			pair := [2]uint64{a.file.Cluster, b.file.Cluster}
			if pair[0] >= pair[1] || !a.lists(b) || !b.lists(a) || slices.Contains(counted, pair) {
				continue
			}
			counted = append(counted, pair)
			h.split[pair] += serviceTickNs
			if h.split[pair] > splitNs {
				h.w.suite.Fail("split", "%v and %v list each other, and have answered for the "+
					"clusters %#x for %d s%s", a, b, pair, splitNs/s, h.w.describe())
			}
		}
	}
}

// lists reports whether a server's command line has the address of another.
func (v *server) lists(other *server) bool {
	return strings.Contains(v.line.peers+",", other.target()+",")
}

// recoverByMistake makes one of the mistakes. The operator then stops all clusters but one, which
// must serve without a restart.
func (h *history) recoverByMistake() {
	h.grow(3)
	if h.w.over() {
		return
	}
	h.w.quiet = true
	h.w.pass(2 * s)
	for _, v := range h.servers {
		if v.up() {
			v.stop()
		}
		v.halt()
	}
	h.w.quiet, h.service.excused = false, true
	for _, v := range h.members {
		v.line = lineAmong(h.members, v)
	}
	mistake := pick(&h.random, h.restoreEverywhere, h.giveUpMajority, h.recoverTwice,
		h.outliveMajority)
	sides := mistake(h.shuffled(h.members))
	h.watchRivals(sides)
	kept := pick(&h.random, sides...)
	for _, v := range except(h.members, kept...) {
		v.halt()
	}
	h.awaitServing("the end of its rivals", kept)
}

// restoreEverywhere recovers a copy of one directory on each of several machines.
func (h *history) restoreEverywhere(all []*server) (sides [][]*server) {
	backup := pick(&h.random, all...).disk
	all = all[:h.random.between(2, int64(len(all)))]
	h.note(backupsEverywhere, all)
	for _, v := range all {
		v.disk = backup.copy()
		sides = append(sides, h.recoverApart(v))
	}
	h.boot(all...)
	return sides
}

// giveUpMajority recovers a minority. Then the others return, one by one. The recovered cluster
// must serve until they have a quorum, and they must serve from then on.
func (h *history) giveUpMajority(all []*server) [][]*server {
	survivors := all[:h.random.between(1, int64(len(all)-1)/2)]
	lost := except(all, survivors...)
	h.note(oldMajorities, lost)
	h.boot(h.recoverApart(survivors...)...)
	h.boot(lost[:len(all)/2]...)
	h.keepServing("the return of an old minority", survivors)
	h.boot(lost...)
	h.awaitServing("the return of an old majority", lost)
	return [][]*server{survivors, lost}
}

// recoverTwice recovers two groups of survivors separately, and then one of them again.
func (h *history) recoverTwice(all []*server) [][]*server {
	first := h.random.between(1, int64(len(all)-1))
	all = all[:h.random.between(first+1, int64(len(all)))]
	h.note(repeatedRecoveries, all[:first], all[first:])
	sides := [][]*server{h.recoverApart(all[:first]...), h.recoverApart(all[first:]...)}
	h.boot(all...)
	h.watchRivals(sides)
	h.boot(h.recoverApart(sides[0]...)...)
	return sides
}

// recoverApart makes a cluster of some servers that is not the members' one, and returns them.
func (h *history) recoverApart(servers ...*server) []*server {
	defer h.begin(h.cluster)
	for _, v := range servers {
		v.halt()
		v.astray = true
	}
	if err := h.beginAnew(servers); err != nil {
		h.w.suite.Fail("anew", "no recovery from %v: %v", servers, err)
	}
	return servers
}

// watchRivals lets clusters run side by side. None of their nodes may then say that all is well.
func (h *history) watchRivals(sides [][]*server) {
	h.w.pass(3 * splitNs)
	for _, v := range slices.Concat(sides...) {
		if !h.w.over() && v.verdict() == control.Well {
			h.w.suite.Fail("status", "%v says that all is well among the clusters %v", v, sides)
		}
	}
}

// verdict returns the first word of `admin status`.
func (v *server) verdict() control.Verdict {
	if !v.up() {
		return control.Unknown
	}
	return v.node.Health(v.clock.local(v.w.now)).Verdict
}
