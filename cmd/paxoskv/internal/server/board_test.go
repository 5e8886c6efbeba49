package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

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

// The replica submits the write before it has applied the pause.
func TestLaggingReplicaCannotWriteDuringAPause(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	late := all.servers[2]
	operator, writer := all.dial(0), all.dial(2)
	resume := all.stall(2)
	operator.expect("CLIENT PAUSE 3600000 WRITE => +OK")
	before := all.applied.Load()
	writer.send("SET a 1")
	all.await(func() bool { return late.disks.waiting[0].Load()+late.disks.waiting[1].Load() > 0 })
	all.await(func() bool { return all.applied.Load() > before })
	resume()
	all.await(func() bool { return late.disks.waiting[0].Load()+late.disks.waiting[1].Load() == 0 })
	operator.expect("GET a => $-1\nCLIENT UNPAUSE => +OK")
	writer.expectReply("+OK")
}

func TestPausedWriteOfAClientThatLeftIsDropped(t *testing.T) {
	all := startRising(t, 0, nil)
	s := all.servers[0]
	operator, writer := all.dial(0), all.dial(0)
	operator.expect("CLIENT PAUSE 3600000 WRITE => +OK")
	before := s.stats.commands.Load()
	writer.send("SET a 1")
	all.await(func() bool { return s.stats.commands.Load() > before })
	writer.Close()
	time.Sleep(expiryInterval) // it is dropped only if it has begun to wait
	operator.expect("CLIENT UNPAUSE => +OK")
	all.await(func() bool { return s.clients.count() == 1 })
	operator.expect("GET a => $-1")
}

func TestSnapshotThatSkipsAKill(t *testing.T) {
	all := startRising(t, 0, nil)
	s := all.servers[0]
	victim, bystander := all.dial(0), all.dial(0)
	restore := func(kills ...kill) {
		value, _ := json.Marshal(kills)
		s.replica.Peek(func() { s.posted(store.Board{killPost + "2": string(value)}, true) })
	}
	byID := bytes.Fields([]byte("CLIENT KILL ID " + victim.id()))
	bystander.expect("PING => +PONG")
	restore(kill{1, byID})
	victim.expectReply("closed")
	bystander.expect("PING => +PONG")

	restore(slices.Repeat([]kill{{2, byID}}, keptKills)...)
	bystander.expectReply("closed")
}

func TestBoardKeepsTheLatestKills(t *testing.T) {
	all := startRising(t, 0, nil)
	c := all.dial(0)
	for i := range keptKills + 1 {
		c.expect(fmt.Sprintf("CLIENT KILL ID %d => :0", i+1))
	}
	kept := killsIn(all.servers[0].board.values()[killPost+"1"])
	if len(kept) != keptKills || string(kept[0].Args[3]) != "2" {
		t.Errorf("the board has %v", kept)
	}
}

func TestPauseWithoutAQuorumFails(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	all.stop(1)
	all.stop(2)
	all.await(func() bool { return all.servers[0].quorum.lost() != nil })
	all.dial(0).expect("CLIENT PAUSE 1 => -ERR this replica obeys, but…")
}
