package transport

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paths"
)

// Earlier releases know no standing, and follow any process that returns the token.
func TestYieldedResponseIsNoAnswer(t *testing.T) {
	h := newInternet(t, 1, true, cluster.LinkUDP4).start(3, 3)
	challenge := paxos.Message{Kind: wire.KindPath, Sequence: paths.Challenge | 7}
	for _, want := range []Standing{
		{JoinEpoch: 2, Promised: 3, High: 4, Confirmed: true}, {Yielded: true},
	} {
		h.config.Standing = func() Standing { return want }
		response := h.answerChallenge(&challenge)
		token, got := responseIn(&response)
		isAltered := response.Sequence != token
		if token != challenge.Sequence || got != want || isAltered != want.Yielded {
			t.Errorf("%+v: the response has %#x and %+v", want, response.Sequence, got)
		}
	}
}

func TestNoticeNeedsAServerAndThisStart(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitContact(h[1:]...)
	own := h[3].id.incarnation
	for _, c := range []struct {
		from   int
		to     paxos.Incarnation
		length int
		counts bool
	}{
		{1, own, noticeSize, true},
		{1, own, noticeSize - 1, false},
		{1, own - 1, noticeSize, false},
		{4, own, noticeSize, false},
	} {
		counted := false
		h[3].config.Duplicate = func(Duplicate) { counted = true }
		notice := make([]byte, c.length)
		le.PutUint64(notice[offAddressee:], uint64(c.to))
		h[c.from].Send(0, &paxos.Message{Kind: wire.KindPath, Flags: wire.FlagLast | flagNotice,
			To: 3, Data: notice})
		w.Run(10)
		if counted != c.counts {
			t.Errorf("%+v: it counts: %v", c, counted)
		}
	}
}

// A response proves that its sender ran when the token was new, however late it arrives.
func TestLateResponsesProveNothing(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitContact(h[1:]...)
	p := h[1].routes[3].link
	c, hold := &p.candidate, h[1].holdTime(p)
	for round := range paxos.Time(3) {
		h[1].SetNow(w.Now + round*hold)
		c.own.note(h[1].now, 7, Standing{})
		c.present.note(h[1].now, 8, Standing{})
		if h[1].isProven(p) != (round == 2) {
			t.Errorf("after %d responses of each: proven: %v", round+1, h[1].isProven(p))
		}
	}
	h[1].SetNow(w.Now + 60e9)
	if h[1].isProven(p) {
		t.Error("the proof outlasts the responses")
	}
}
