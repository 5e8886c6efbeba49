package server

import (
	"errors"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// whileCutOff lets a server apply some requests of another only after it has lost its quorum.
func (c *trio) whileCutOff(s *Server, submit func()) {
	s.replica.Peek(func() {
		s.quorum.lose(errors.New("cut off"))
		submit()
	})
	c.await(func() bool { return s.quorum.lost() == nil })
}

func TestReplicaThatWasCutOffObeys(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	away := all.servers[2]
	operator, victim := all.dial(0), all.dial(2)
	id := victim.id()
	all.whileCutOff(away, func() { operator.do("CLIENT KILL ID " + id) })
	victim.expectReply("closed")

	all.whileCutOff(away, func() { operator.expect("CLIENT PAUSE 3600000 WRITE => +OK") })
	if p := away.pause.Load(); p == nil || !p.onlyWrites || !isAbout(p.until.UnixMilli(), 3600e9) {
		t.Errorf("its pause is %+v", p)
	}
	all.whileCutOff(away, func() { operator.expect("CLIENT UNPAUSE => +OK") })
	all.dial(2).expect("SET a 1 => +OK")
}

func TestSnapshotThatSkipsAKill(t *testing.T) {
	all := startRising(t, 0, nil)
	s, c := all.servers[0], all.dial(0)
	c.expect("PING => +PONG")
	s.replica.Peek(func() { s.posted(store.Board{}, true) })
	c.expect("PING => +PONG")
	s.replica.Peek(func() { s.posted(store.Board{killPost: "1"}, true) })
	c.expectReply("closed")
}

func TestPauseWithoutAQuorumFails(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	all.stop(1)
	all.stop(2)
	all.await(func() bool { return all.servers[0].quorum.lost() != nil })
	all.dial(0).expect("CLIENT PAUSE 1 => -ERR the command may hold only for this replica…")
}
