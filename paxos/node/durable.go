package node

import (
	"errors"
	"fmt"
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/wire"
	"wirepaxos/paxos/wal"
)

// logged is the log of a role of this loop. Another goroutine writes it: the loop never waits for a
// disk.
type logged struct {
	log   *wal.Log
	store wal.Store
	news  bool // the log got records in this cycle

	// The loop ends the pauses of a journal in memory: a timer for each would wake another thread.
	timed bool
	ended paxos.Time // the last one

	told ailment // what people know of the disk; it belongs to Process.tell
}

// append adds what the role wants on disk. low is as in wal.Log.Append.
func (l *logged) append(records []paxos.Record, low paxos.Instance) {
	l.log.Append(records, low)
	l.news = l.news || len(records) > 0
}

// due returns when the loop has to tell the writer that a pause is over.
func (l *logged) due() paxos.Time {
	if end := l.log.PauseEnds(); l.timed && end > l.ended && l.log.Written() != l.log.Appended() {
		return end
	}
	return math.MaxInt64
}

// durable is the log of an acceptor, and the messages that wait for it.
//
// After a step, logStep gives the log what the acceptor wants on disk. Promises and votes stay in
// held until the log is on disk up to the end of the step, and sendHeld sends them in the first
// cycle that finds it there.
type durable struct {
	logged
	held      *paxos.Held
	rewriting bool
	marked    bool // it has voted before this start
}

// logRecords is the most records that a step may log.
const logRecords = 1 << 12

// openLog makes an acceptor with a log. It goes on from a log that knows its seat. A newcomer goes
// on from one without a seat: the membership may name the identity there. Any other log begins
// anew: then nothing was promised, or the promises are lost, and r.objection says so.
func (n *Node) openLog(c *Config, id uint16, s *cluster.State, ac *paxos.AcceptorConfig,
	r *acceptorRole) error {
	marked, err := s.Marked()
	if err != nil {
		return err
	}
	store, err := c.LogStore(s, cluster.Acceptor)
	if err != nil {
		return err
	}
	lc := n.logConfig(c, id)
	d := &durable{logged: logged{store: store}, marked: marked,
		held: paxos.NewHeld(2*c.Sizes.Outbox, 2*c.Sizes.Arena)}
	r.durable = d
	old, err := wal.Recover(store, lc)
	among := c.File.AcceptorsDigest()
	hasSeat := err == nil && old.State().Seat != 0
	if hasSeat && old.State().Among != among && (marked || old.State().Promised != 0) {
		r.durable, ac.Identity = nil, 0 // nor may it be let in
		r.objection = fmt.Sprintf("it has promised among other acceptors than %s names, or they had "+
			"other identities, or another distance, and its votes could contradict theirs: start it "+
			"with the file that all others have; if it has that file, remove its state directory, and "+
			"the leader lets it back in", c.File.Name)
		r.begin(ac)
		return nil
	}
	if err == nil && (hasSeat || r.objection != "") && old.State().Among == among {
		if hasSeat {
			r.objection = ""
		}
		r.Acceptor = paxos.NewAcceptor(*ac)
		r.Restore(old.State())
		if err = old.ReplayOwn(r.Replay); err == nil {
			d.log = old.Log()
			r.Recall(d.log.Newest(), int64(c.File.Timing.Retry))
		}
		return err
	}
	var damage *wal.DamageError
	if errors.As(err, &damage) {
		if marked {
			r.objection = fmt.Sprintf("it has lost promises, since %v: the leader lets it back in while "+
				"the others are a majority", damage)
		}
		err = store.SetAside()
	}
	if err != nil && !errors.Is(err, wal.ErrNone) {
		return err
	}
	r.begin(ac)
	d.log, err = wal.New(store, lc, paxos.LogState{Seat: r.Seat(), Identity: ac.Identity,
		Members: r.Members(), Among: among})
	if r.Seat() != 0 { // an old copy of a directory may have no log
		r.Recall(0, int64(c.File.Timing.Retry))
	}
	return err
}

func (n *Node) logConfig(c *Config, id uint16) wal.Config {
	return wal.Config{
		Identity: wal.Identity{Cluster: c.File.Cluster, Group: c.File.Group, Node: id},
		Largest:  paxos.LargestBatch(n.mtu, maxValue(c.File, n.mtu)),
		Memory:   c.Sizes.LogMemory, Segment: c.Sizes.LogSegment, Draw: c.Draw,
	}
}

// logStep gives the log what an acceptor wants on disk after a step, and holds promises and votes.
// It reports false if nothing waits for the disk: then they may leave at once.
func (n *Node) logStep(r *acceptorRole, s *localRole) (held bool) {
	d, a := r.durable, r.Acceptor
	d.append(s.out.Log, a.Low())
	switch {
	case d.rewriting && !a.Rewriting():
		d.rewriting = false
		d.log.RewriteEnded()
	case !d.rewriting && d.log.WantsRewrite():
		d.rewriting = true
		d.log.RewriteBegins()
		a.Rewrite()
	}
	s.due = min(s.due, a.RewriteDue(n.now))
	position := d.log.Appended()
	if d.held.Len() == 0 && d.log.Written() >= position {
		d.sign(s.out.After)
		return false
	}
	d.held.Hold(s.out.After, position)
	return true
}

// sign names the end of the log in promises and votes that leave: see paxos.Acceptor.Recall. Their
// seat is on disk too, since they were made after it was logged.
func (d *durable) sign(list []paxos.Message) {
	newest := d.log.Newest()
	for i := range list {
		wire.SetWALPosition(&list[i], newest)
	}
}

// mayLeave reports whether messages are held that may leave now.
func (d *durable) mayLeave() bool {
	return d != nil && d.held.Len() > 0 && d.held.Position() <= d.log.Written()
}

// sendHeld sends the promises and votes for which the log is far enough.
func (n *Node) sendHeld() (sent int) {
	for _, s := range n.loggers {
		if !s.durable().mayLeave() {
			continue
		}
		d := s.durable()
		list := d.held.Take(d.log.Written())
		d.sign(list)
		if n.onLeft != nil {
			n.onLeft(s.node, list)
		}
		n.send(s, list)
		sent += len(list)
	}
	return sent
}

// startWriting wakes the writers of logs that got records in this cycle, or whose pause is over.
func (n *Node) startWriting() {
	for _, s := range n.loggers {
		if due := s.logged.due(); due <= n.now {
			s.logged.news, s.logged.ended = true, due
		}
		if s.logged.news {
			s.logged.news = false
			n.logWaits(s.logged.log)
		}
	}
}

// Logs calls visit with the log of each local role that has one, for whoever writes them.
func (n *Node) Logs(visit func(l *wal.Log, s wal.Store)) {
	for _, s := range n.loggers {
		visit(s.logged.log, s.logged.store)
	}
}
