package paxos

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/wire"
)

// ready reports whether an instance can be delivered as soon as all earlier ones are.
func (l *Learner) ready(i Instance) bool {
	s := &l.slots[i&l.mask]
	return s.instance == i && s.chosen != 0 && s.ballot == s.chosen && i < l.high
}

// deliver delivers all instances that are next and ready.
func (l *Learner) deliver(out *Outbox) {
	if l.snapshot.frozen || l.Forked() {
		return
	}
	for l.ready(l.next) {
		s := &l.slots[l.next&l.mask]
		value := l.values.Get(s.at, s.length)
		if !l.mayDeliver(l.next, value, out) {
			break
		}
		l.deliverBatch(l.next, value, out)
		l.register.bytes += uint64(s.length)
		s.chosen, s.ballot = 0, 0
		l.next++
		l.Counters.Instances++
	}
	l.replies.Flush(l.next, out)
}

// hashPrime mixes the running hash. It is odd, so that the multiplication loses nothing.
const hashPrime = 0x9fb21c651e98df25

// addHash adds a run of delivered values, as they lie in their batch, to the running hash.
func (l *Learner) addHash(values []byte) {
	if len(values) > 0 {
		l.hash = (bits.RotateLeft64(l.hash, 29) ^ xxhash.Sum64(values)) * hashPrime
	}
}

// deliverBatch delivers the values of a batch that were not delivered before. It hashes them in
// runs, which costs much less than one by one.
func (l *Learner) deliverBatch(i Instance, batch []byte, out *Outbox) {
	if i == l.cfg.Members.First {
		l.beginCluster()
	}
	if i%sampleEvery == 0 {
		l.noteSample(i)
	}
	if wire.HasTime(batch) {
		if !l.time.Take(batch) {
			l.Counters.Overtaken++
			return
		}
		batch = batch[wire.TimeSize:]
	} else if level, ok := wire.LevelIn(batch); ok {
		l.raise(level, i, out)
		return
	}
	if len(batch) == 0 {
		l.Counters.Noops++
		return
	}
	var v Value
	first := l.count
	run := batch // begins with the first value that is not hashed yet
	for len(batch) > 0 {
		rest, ok := wire.NextValue(batch, &v)
		if !ok {
			l.Counters.Unreadable++
			outbox.Emit(out, Event{Kind: EventUnreadableBatch, Instance: i})
			break
		}
		if !l.apply(&v, i, out) {
			l.addHash(run[:len(run)-len(batch)])
			run = rest
		}
		batch = rest
	}
	l.addHash(run[:len(run)-len(batch)])
	if l.time.Ballot != l.history.terms.ballot || first == 0 {
		l.beginTerm(first)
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
		d.Instance, d.Position, d.Client, d.Sequence, d.Node, d.Data, d.Generation = i, l.count,
			v.Client, v.Sequence, v.Node, v.Data, v.Generation
		d.Time, d.Level = l.time.Now, l.levels.level
		l.count++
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
	case a.Status != StatusOpened && a.Status != StatusClosed:
		l.Counters.Rejected++
	}
	if !l.clients.Of[v.Node].Live {
		return
	}
	m := out.Send(KindSession, v.Node)
	m.Client, m.Status, m.Generation = v.Client, a.Status, a.Generation
	wire.SetNextSequence(m, a.Next)
	wire.SetOpenToken(m, a.Token)
}

// Delivered returns the delivered watermark, how many values were delivered, and the running hash
// over them. Learners with the same watermark have the same count and hash.
func (l *Learner) Delivered() (watermark Instance, values, hash uint64) {
	return l.next, l.count, l.hash
}

// applyChange applies a membership change that was chosen in instance i, and sends the result to
// the leader and to the other roles of this node. All other roles learn memberships from learners,
// directly or not.
func (l *Learner) applyChange(v *Value, i Instance, out *Outbox) {
	c := wire.ChangeOf(v.Data)
	next, ok := wire.ApplyChange(&l.voters.Membership, &c, i, l.cfg.Distance)
	if !ok || i < l.cfg.Members.First { // below First it belongs to the previous cluster
		l.Counters.VoidChanges++
		return
	}
	l.voters.Set(next, &l.acceptor)
	l.roster = l.roster.After(&c)
	outbox.SendMembers(&next, l.cfg.ID, out)
	if l.leader != 0 && l.leader != l.cfg.ID {
		outbox.SendMembers(&next, l.leader, out)
	}
}

// Members returns the latest membership that was delivered.
func (l *Learner) Members() Membership { return l.voters.Membership }

// Time returns the replicated clock as of the delivered watermark.
func (l *Learner) Time() Time { return l.time.Now }
