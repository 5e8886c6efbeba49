package server

import (
	"errors"
	"testing"
	"time"
)

func TestSuspensionIsAnOutage(t *testing.T) {
	t.Parallel()
	const slept = 2 * time.Hour
	all := startRising(t, 0, nil)
	c := all.dial(0)
	c.expect("SET short v EX 3600 => +OK\nSET long v EX 36000 => +OK")
	all.awaitBound(0)
	for _, s := range all.servers {
		s.clock.suspensions.seen.Add(-int64(slept))
	}
	for _, s := range all.servers {
		s.clock.skew.Store(int64(slept))
	}
	c.expect("GET short => $-1")
	c.expectTTL("long", 10*time.Hour-slept)
}

// The second replica votes, but applies nothing, and the third is down.
func TestClockOfALaggingVoterCounts(t *testing.T) {
	t.Parallel()
	const lost = 2 * time.Hour
	all := startRising(t, 0, nil)
	s, c := all.servers[0], all.dial(0)
	c.expect("SET short v EX 3600 => +OK")
	all.awaitBound(0)
	all.stop(2)
	all.servers[1].replica.Peek(func() {
		s.replica.Peek(func() {
			s.quorum.lose(errors.New("interrupted"))
			s.clock.skew.Store(int64(lost))
			all.servers[1].clock.skew.Store(int64(lost))
		})
		all.await(func() bool { return s.quorum.lost() == nil })
		c.expect("GET short => $-1")
	})
}

func TestOnlyReadsWithoutTTLPassADebt(t *testing.T) {
	all := startRising(t, 0, nil)
	s, c := all.servers[0], all.dial(0)
	c.expect("SET plain v => +OK\nSET session v EX 3600 => +OK")
	o := &owed{paid: make(chan struct{})}
	s.clock.debt.owed.Store(o) // as if the log took no catch-up
	reader, writer := all.dial(0), all.dial(0)
	reader.send("GET session")
	writer.send("SET plain w")
	all.await(func() bool { return s.disks.waiting[0].Load()+s.disks.waiting[1].Load() == 2 })
	c.expect("GET plain => $1 v")
	all.dial(1).expect("DEL session => :1")
	s.clock.debt.settle(o)
	reader.expectReply("$-1")
	writer.expectReply("+OK")
}

func TestLaterCauseKeepsTheDebt(t *testing.T) {
	var d debt
	d.incur()
	first := d.owed.Load()
	d.incur()
	d.settle(first)
	if !d.isOwed() {
		t.Fatal("a catch-up from before the second cause has paid")
	}
	d.settle(d.owed.Load())
	<-first.paid
}
