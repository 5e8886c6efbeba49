package sim

import (
	"slices"

	"wirepaxos/paxos"
)

const votelessMajorities = "old majorities that came back without votes"

// outliveMajority recovers a minority, after so many other members have restarted with empty disks
// that the old cluster is one vote short of a quorum for good. Then all of the others return. The
// recovered cluster must go on serving. giveUpMajority is the event that looks the same.
func (h *history) outliveMajority(all []*server) [][]*server {
	survivors := all[:h.random.between(1, int64(len(all)-1)/2)]
	lost := except(all, survivors...)
	emptied := lost[:len(all)-paxos.Quorum(len(all))+1]
	h.note(votelessMajorities, lost, emptied)
	h.boot(all...)
	h.awaitServing("a restart of all", all)
	h.joinWithoutVote(emptied[0]) // its answers complete the majority that the others need (F5)
	for _, v := range emptied[1:] {
		v.wipe()
	}
	h.boot(emptied...)
	h.await("start of the empty members", historyBoundNs, func() string {
		if i := slices.IndexFunc(emptied, func(v *server) bool { return !v.up() }); i >= 0 {
			return emptied[i].name + " has not joined the old cluster"
		}
		return ""
	})
	h.pause(3 * s)
	for _, v := range lost {
		v.halt()
	}
	h.boot(h.recoverApart(survivors...)...)
	h.boot(lost...)
	h.keepServing("the return of a majority without votes", survivors)
	return [][]*server{survivors}
}

// joinWithoutVote empties a member, and ends it again as soon as it has joined its cluster. The
// leader has had no time to admit it.
func (h *history) joinWithoutVote(v *server) {
	v.wipe()
	v.boot()
	for until := h.w.now + historyBoundNs; !v.up() && !h.w.over() && h.w.now < until; {
		h.w.pass(50 * us)
	}
	v.halt()
}
