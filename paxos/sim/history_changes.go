package sim

import (
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// The operator of a history changes the members, by the requests of `wirepaxos admin members`.

// changeMembers makes one change or a series. Sometimes a member is off meanwhile.
func (h *history) changeMembers() {
	if len(h.members) >= 3 && h.random.percent(35) {
		h.away = pick(&h.random, h.members...)
		h.away.halt()
		h.note("members that were away", h.away)
	}
	switch kind := h.random.below(10); {
	case kind < 3:
		h.grow(int(h.random.between(2, paxos.MaxAcceptors)))
	case kind < 5:
		for size := int(pick(&h.random, int64(1), 1, 2, 3)); len(h.members) > size; {
			h.change(cmp.Or(h.away, pick(&h.random, h.members...)), nil)
		}
	case kind < 7:
		for _, v := range h.shuffled(h.present()) {
			h.replace(v)
		}
	default:
		h.replace(pick(&h.random, h.members...))
	}
	if !slices.ContainsFunc(h.founders, h.isFounder) {
		h.note("clusters without a founder")
	}
	h.mistype()
}

func (h *history) grow(size int) {
	for len(h.members) < size {
		h.change(nil, h.newMachine())
	}
}

// isFounder reports whether a server is a member with the command line of a founder.
func (h *history) isFounder(v *server) bool {
	return slices.Contains(h.members, v) && !v.line.noFound
}

func (h *history) replace(v *server) {
	if len(h.members) < paxos.MaxAcceptors {
		h.change(v, h.newMachine())
	} else {
		h.change(v, nil)
	}
}

// newMachine returns an empty machine that is no member. It may have been one.
func (h *history) newMachine() *server {
	v := pick(&h.random, except(h.servers, h.members...)...)
	v.wipe()
	return v
}

func (v *server) target() string {
	if v == nil {
		return "0"
	}
	return v.address().String()
}

// change removes one server and adds another, and waits until that is done. Either may be nil.
func (h *history) change(leaves, joins *server) {
	h.note("changes of members", leaves, joins)
	a := h.request(leaves.target(), joins.target())
	h.members = except(h.members, leaves)
	if leaves == h.away {
		h.away = nil
	}
	if joins != nil {
		h.members = append(h.members, joins)
		joins.line = commandLine{peers: a.Peers, id: uint16(a.Added), noFound: true}
		h.pause(500 * ms)
		joins.boot()
	}
	h.heal("a change")
	if leaves == nil {
		return
	}
	if leaves.up() {
		h.awaitRefusal(leaves, "was removed")
	}
	if h.random.percent(70) {
		leaves.halt()
	}
}

// awaitRefusal waits until a server that must not serve says so, and refuses a new call.
func (h *history) awaitRefusal(v *server, why string) {
	since := h.w.now
	h.await("refusal", 5*s, func() string {
		if says := v.unready(); says == nil || !v.up() || v.app.refusedAt <= since {
			return fmt.Sprintf("%v %s, refuses no call, and says %q", v, why, says)
		}
		return ""
	})
}

// ask sends one request to the member that leads. It returns nil if none does.
func (h *history) ask(leaves, joins string) (*control.MembersAnswer, error) {
	for _, v := range h.servers {
		if v.up() && v.file.Cluster == h.cluster && v.leads() {
			defer v.wake(h.w.now)
			return v.node.AnswerMembers(v.clock.local(h.w.now), []string{leaves, joins})
		}
	}
	return nil, nil
}

// request repeats a request until the leader says that it is done.
func (h *history) request(leaves, joins string) (done control.MembersAnswer) {
	h.await(fmt.Sprintf("answer to `members %s %s`", leaves, joins), historyBoundNs, func() string {
		a, err := h.ask(leaves, joins)
		if err != nil || a == nil {
			return fmt.Sprint("no leader answers: ", err)
		}
		done = *a
		return a.Refused + a.Waits
	})
	return done
}

// mistype names a machine that never was a member. The leader must refuse.
func (h *history) mistype() {
	joins := pick(&h.random, "0", "10.0.1.2")
	h.await("answer to a mistyped request", historyBoundNs, func() string {
		a, err := h.ask("10.0.1.1", joins)
		switch {
		case err != nil || a == nil:
			return fmt.Sprint("no leader answers: ", err)
		case a.Refused+a.Waits == "":
			h.w.suite.Fail("members", "`members 10.0.1.1 %s` is not refused: %+v", joins, a)
		}
		return a.Waits
	})
}

// differences compares the leader's members with the operator's, of which some must vote and have
// the state. It returns "" if they agree.
func (h *history) differences(voters []*server) string {
	a, err := h.ask("0", "0")
	if err != nil || a == nil {
		return fmt.Sprint("no leader answers: ", err)
	}
	agree := !a.Changing && len(a.Acceptors) == len(h.members)
	for _, v := range h.members {
		agree = agree && slices.ContainsFunc(a.Acceptors, func(m control.MemberStatus) bool {
			return m.Address == v.target() &&
				(m.Votes && !m.CatchingUp || !slices.Contains(voters, v))
		})
	}
	if agree {
		return ""
	}
	return fmt.Sprintf("the members are %v, and node %d says %+v", h.members, a.Node, a.Acceptors)
}
