package paxos

import (
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// backpressureRetry is the delay before delivery is retried after backpressure.
const backpressureRetry Time = 1e6

// deliver delivers all instances that are next and ready.
func (l *Learner) deliver(now Time, out *Outbox) {
	w := &l.window
	if !l.snapshot.frozen && !l.Forked() {
		for end := w.End(); w.Next() < end && l.isNextReady(); {
			var batch []byte
			if !l.IsNextEmpty() {
				batch = w.Value()
			}
			if !l.mayDeliver(batch, out) {
				break
			}
			l.deliverBatch(w.Next(), batch, out)
			l.register.NoteDelivered(len(batch))
			w.Advance()
			l.Counters.Instances++
		}
		l.replies.Flush(w.Next(), out)
	}
	l.deliverAt = wire.Never
	if l.isNextReady() {
		l.deliverAt = now + backpressureRetry
	}
}

func (l *Learner) isNextReady() bool { return l.window.Ready(l.window.Next()) || l.IsNextEmpty() }

// IsNextEmpty reports whether the next instance is empty whatever was accepted in it, since it lies
// between a membership change and its taking effect (M8).
func (l *Learner) IsNextEmpty() bool {
	return l.window.Next() < l.group.Membership.From && l.Level().Library >= wire.LevelEmptyTail
}

// mayDeliver appends the next instance to the journal before its delivery. It reports false if the
// journal or the application is full; delivery then waits.
func (l *Learner) mayDeliver(batch []byte, out *Outbox) bool {
	switch {
	case !l.level.Admits(batch):
		return false
	case l.cfg.Takes != nil && !l.cfg.Takes(len(batch)):
		return false
	case l.group.Durable || l.copied:
		return outbox.Log(out, Record{Kind: outbox.RecordAccept, Instance: l.window.Next(),
			Data: batch})
	}
	return true
}

// deliverBatch delivers the values of a batch that were not delivered before. It hashes them in
// runs, which costs much less than one by one.
func (l *Learner) deliverBatch(i Instance, batch []byte, out *Outbox) {
	if i == l.group.First {
		l.beginCluster()
	}
	l.history.BeginBatch(i)
	var stamp []byte
	if wire.HasTime(batch) {
		if !l.time.Take(batch) {
			l.Counters.Overtaken++
			return
		}
		l.timeSessions()
		stamp, batch = batch[:wire.TimeSize], batch[wire.TimeSize:]
	} else if to, ok := wire.LevelIn(batch); ok {
		l.raiseLevel(to, i, out)
		return
	} else if run, ok := wire.RunIn(batch); ok {
		l.beginRun(run)
		return
	}
	if len(batch) == 0 {
		l.Counters.Noops++
		return
	}
	var v Value
	first := l.history.Values()
	whole := len(batch)
	run := batch // begins with the first value that is not hashed yet
	for len(batch) > 0 {
		rest, ok := wire.NextValue(batch, &v)
		if !ok {
			l.Counters.Unreadable++
			outbox.Emit(out, Event{Kind: EventUnreadableBatch, Instance: i})
			break
		}
		if !l.apply(&v, i, out) {
			l.history.AddRun(run[:len(run)-len(batch)], l.Level())
			run = rest
		}
		batch = rest
	}
	run = run[:len(run)-len(batch)]
	digest := l.history.AddRun(run, l.Level())
	if len(run) == whole { // the common case: the commit record needs no second pass
		outbox.NoteDigest(out, i, wire.CommitDigest(stamp, digest, l.Level()))
	}
	l.history.EndBatch(l.time.Ballot, first)
}

// raiseLevel applies a level upgrade that was chosen in instance i.
func (l *Learner) raiseLevel(to Level, i Instance, out *Outbox) {
	if l.Level().Library < wire.LevelEviction && to.Library >= wire.LevelEviction {
		l.sessions.Upgrade(l.time.Now)
	}
	if l.level.Raise(to) {
		outbox.Emit(out, Event{Kind: EventLevel, Instance: i, Level: l.Level()})
	}
}

// timeSessions passes the replicated clock on to the session table.
func (l *Learner) timeSessions() {
	if l.Level().Library >= wire.LevelEviction {
		l.sessions.SetTime(l.time.Now)
	}
}

// beginCluster notes that a new cluster takes over the log. Its ballots start again.
func (l *Learner) beginCluster() {
	l.time.Begin()
	l.history.BeginCluster()
	l.beginRun(0)
}

// beginRun applies the mark of a run.
func (l *Learner) beginRun(run uint64) {
	if l.group.Durable && l.Level().Library >= wire.LevelRuns {
		l.run = run
	}
}

// apply applies a chosen value and answers its client. It reports whether the value was delivered.
func (l *Learner) apply(v *Value, i Instance, out *Outbox) bool {
	switch v.Kind {
	case ValueData:
	case ValueChange:
		l.applyChange(v, i, out)
		return false
	case ValueRoster:
		l.applyRoster(v, i)
		return false
	case ValueTime, ValueLevel:
		return false // valid only at the start of a batch, where deliverBatch handles them
	default:
		l.applySession(v, i, out)
		return false
	}
	fresh, status := l.sessions.Apply(v, i)
	switch {
	case fresh:
		d := &l.delivery
		d.Instance = i
		d.Position = l.history.Count()
		d.Time = l.time.Now
		d.Level = l.Level()
		d.Run = l.Run()
		d.Client = v.Client
		d.Sequence = v.Sequence
		d.Node = v.Node
		d.Data = v.Data
		d.Generation = v.Generation
		l.Counters.Delivered++
		if l.cfg.Deliver != nil {
			l.cfg.Deliver(d)
		}
	case status == StatusDelivered || status == StatusOld:
		l.Counters.Duplicates++
	default:
		l.Counters.Rejected++
	}
	if l.clients.Of[v.Node].Live {
		l.replies.Add(v, status, out)
	}
	return fresh
}

// applySession applies a chosen request to open or close a session, and answers the client's node.
func (l *Learner) applySession(v *Value, i Instance, out *Outbox) {
	a := l.sessions.Change(v, i)
	switch {
	case a.Fresh:
		l.Counters.Opened++
		if a.Generation == 1 && !l.group.Durable {
			l.run = a.Token
		}
	case a.Status != StatusOpened && a.Status != StatusClosed:
		l.Counters.Rejected++
	}
	if !l.clients.Of[v.Node].Live {
		return
	}
	m := out.Send(wire.KindSession, v.Node)
	m.Client = v.Client
	m.Status = a.Status
	m.Generation = a.Generation
	wire.SetNextSequence(m, a.Next)
	wire.SetOpenToken(m, a.Token)
}

// Run tells the runs of a cluster apart, which all have the same cluster id. One begins when all
// nodes have been down.
//
// In memory it is the random token of the first session, so it is known before the first value,
// except after a snapshot from release 0.10.0 or earlier. With storage "wal" it is that of the last
// mark in this cluster's log, or 0.
func (l *Learner) Run() uint64 {
	if l.group.Durable && l.window.Next() <= l.group.First {
		return 0
	}
	return l.run
}

// HasService reports whether the log is that of replicas with a state machine. They apply only
// their own values.
func (l *Learner) HasService() bool { return l.sessions.HadCommands() }

// applyChange applies a membership change that was chosen in instance i, and sends the result to
// the leader and to the other roles of this node. All other roles learn memberships from learners,
// directly or not.
func (l *Learner) applyChange(v *Value, i Instance, out *Outbox) {
	c := wire.ChangeOf(v.Data)
	next, ok := wire.ApplyChange(&l.group.Membership, &c, i, l.cfg.Distance)
	if !ok || i < l.group.First { // below First it belongs to the previous cluster
		l.Counters.VoidChanges++
		return
	}
	l.group.Set(next, &l.group.Acceptor)
	l.roster = l.roster.After(&c)
	outbox.SendMembers(&next, l.cfg.ID, out)
	if l.Leader() != 0 && l.Leader() != l.cfg.ID {
		outbox.SendMembers(&next, l.Leader(), out)
	}
}

// applyRoster applies a roster that was chosen in instance i, if it is the next version and keeps
// every replica whose vote may still be needed (G1).
func (l *Learner) applyRoster(v *Value, i Instance) {
	next, ok := wire.DecodeRoster(v.Data)
	ok = ok && next.Version == l.roster.Version+1 && i >= l.group.First &&
		l.Level().Library >= wire.LevelRoster
	for _, e := range l.roster.Replicas {
		ok = ok && (next.Has(e.Node) || !l.group.NodesFrom(i).Has(e.Node))
	}
	if !ok {
		l.Counters.VoidChanges++
		return
	}
	l.roster = next
}
