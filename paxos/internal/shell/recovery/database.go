package recovery

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/storage"
)

// This file fits the new cluster to applications that keep their state in a database. The recovery
// cannot read or change one. A database is of use if it has a part of the new history that reaches
// the checkpoint. One that has less gets a snapshot. With more, its replica does not start.

// needs returns the instance that a database must have reached to start from this base.
func (r *survivor) needs() paxos.Instance {
	if r.omits && r.checkpoint != nil {
		return r.begin
	}
	return 0
}

// widen gives a history the base that needs least of the databases. A checkpoint that omits the
// state serves any database that is at least as far.
func (s *branch) widen(h *timeline) error {
	bases := s.bases()
	slices.SortStableFunc(bases, func(x, y *survivor) int {
		return cmp.Or(cmp.Compare(x.needs(), y.needs()), cmp.Compare(y.begin, x.begin))
	})
	for _, base := range bases {
		if base.needs() >= h.base.needs() || base.begin > h.First {
			continue
		}
		wider, err := s.extend(base, h.First)
		if err != nil {
			return err
		}
		if wider.First == h.First && wider.Known >= h.Known &&
			!wider.learner.Contradicts(h.learner) {
			h.base, h.more = base, wider.more
		}
	}
	return nil
}

// stuckIn returns the furthest command of an instance at which a replica has stopped, or nil.
func (s *branch) stuckIn(i paxos.Instance) (last *storage.Stuck) {
	for _, r := range s.learners {
		if r.stuck != nil && r.stuck.Instance == i && (last == nil || last.Place < r.stuck.Place) {
			last = r.stuck
		}
	}
	return last
}

// keepApplied extends a history that was cut before an instance by the commands in it that precede
// the one that never ends. The databases have them, and cannot take them back.
func (s *branch) keepApplied(h *timeline) error {
	i := h.First
	stuck := s.stuckIn(i)
	if stuck == nil {
		return nil
	}
	var bad *paxos.Delivery
	s.deliver = func(d *paxos.Delivery) {
		if d.Instance == i && d.Position == stuck.Place.Value() {
			found := *d
			bad = &found
		}
	}
	with, err := s.extend(h.base, i+1)
	s.deliver = nil
	if err != nil || bad == nil || with.Known <= i { // a guess may not be what they have applied
		return err
	}
	t, err := s.readTail(i)
	if err != nil {
		return err
	}
	h.stuckAt = i + 1
	if stuck.Place == storage.PlaceOf(h.values()) {
		return nil // it is the first
	}
	record := paxos.Record{Kind: outbox.RecordAccept, Instance: i, Incarnation: t.votes[i].began,
		Data: cutBatch(t.votes[i].value, bad, stuck.Place.Calls())}
	h.more = append(h.more, record)
	h.learner.Redeliver(&record, outbox.NewOutboxOf(0, 0))
	if h.Known == i {
		h.Known++
	}
	h.First++
	s.printf("instance %d keeps the commands before the one that did not end", i)
	return nil
}

// cutBatch returns the part of a batch before a delivered value, with that value's first calls.
func cutBatch(batch []byte, bad *paxos.Delivery, calls int) []byte {
	var v paxos.Value
	for rest, ok := batch, true; ok && len(rest) > 0; {
		at := len(batch) - len(rest)
		rest, ok = paxos.NextValue(rest, &v)
		if v.Kind != paxos.ValueData || v.Client != bad.Client || v.Generation != bad.Generation ||
			v.Sequence != bad.Sequence {
			continue
		}
		if calls == 0 || !call.Valid(v.Data) {
			return batch[:at]
		}
		dropped := v.Data[call.HeadSize:]
		for ; calls > 0 && len(dropped) > 0; calls-- {
			_, dropped = call.Cut(dropped)
		}
		kept := bytes.Clone(batch[:len(batch)-len(rest)-len(dropped)])
		length := binary.LittleEndian.Uint32(kept[at:]) // in its low bits, for both kinds of header
		binary.LittleEndian.PutUint32(kept[at:], length-uint32(len(dropped)))
		return kept
	}
	return nil
}

// databases sorts the learners that have one by what their files say about it.
type databases struct {
	fit     []*survivor
	behind  []*survivor // it ends before the checkpoint
	lost    []*survivor // a start has found it missing or old
	ahead   []*survivor // it may have commands that the new cluster lacks
	foreign []*survivor // it may have another history or a wrong state
}

// databaseFacts is what the files of a node say about its database.
type databaseFacts struct {
	exists   bool
	suspect  bool // nothing confirms its state
	onBranch bool // its history is of this branch only
	end      paxos.Instance
}

// databaseOf judges a node's database. If the node has delivered nothing since it lost its state
// record, the database still belongs to the files that it set aside then.
func (s *branch) databaseOf(r *survivor) databaseFacts {
	isOrphaned := r.end == 0 && r.hasOrphans()
	db := databaseFacts{suspect: r.suspect || isOrphaned, onBranch: len(s.all) <= 1}
	own := s.own(s.all)
	for _, part := range s.survivors {
		isRemnant := isOrphaned && part.State == r.State
		if part == r || isRemnant {
			db.exists = db.exists || part.database
			db.onBranch = db.onBranch || slices.Contains(own, part)
			db.end = max(db.end, part.end, part.reached)
		}
	}
	return db
}

func (s *branch) sortDatabases(h *timeline) (d databases) {
	for _, r := range s.survivors {
		db := s.databaseOf(r)
		if !db.exists || r.isPart {
			continue
		}
		end := db.end
		if r.stuck != nil && r.stuck.Instance < max(h.First, h.stuckAt) {
			end = min(end, r.stuck.Instance)
		}
		list := &d.fit
		switch {
		case !db.onBranch, db.suspect && r.id != s.dirs.Keep:
			list = &d.foreign
		case r.lostDatabase:
			list = &d.lost
		case end > h.First:
			list = &d.ahead
		case end < h.base.needs():
			list = &d.behind
		}
		*list = append(*list, r)
	}
	return d
}

// check refuses a history that no database may serve, or only one while there is an alternative.
// With --keep the operator vouches for a database.
func (d *databases) check(h *timeline, keep uint16) error {
	usable := slices.Concat(d.fit, d.behind, d.lost, d.ahead)
	switch {
	case len(usable) == 0 && len(d.foreign) > 0:
		return fmt.Errorf("the databases of %s may be wrong: name the directory of another "+
			"replica with --state, or choose one with --keep; nothing was changed",
			names("learner", d.foreign))
	case h.base.needs() == 0 || keep != 0:
		return nil
	case len(d.fit) == 0 && len(d.ahead) > 0:
		return fmt.Errorf("the databases of %s may have commands from instance %d on, and cannot "+
			"take them back. If a command there never ends, start a replica until it names that "+
			"instance, and run this again. Otherwise give a learner a copy of the database from "+
			"between the instances %d and %[2]d, and name it with --keep; nothing was changed",
			names("learner", d.ahead), h.First, h.base.needs())
	case len(d.fit) == 0:
		return fmt.Errorf("no learner is known to have a database that has reached instance %d: "+
			"put one back, and name its learner with --keep; nothing was changed", h.base.needs())
	case len(d.fit) == 1 && len(d.behind) > 0:
		return fmt.Errorf("only the database of learner %d can reach instance %d, and this "+
			"command cannot read it: if it is intact, say so with --keep %[1]d. Otherwise --keep "+
			"%[3]d goes on from that learner's, and loses the later values; nothing was changed",
			d.fit[0].id, h.First, slices.MaxFunc(d.behind,
				func(x, y *survivor) int { return cmp.Compare(x.end, y.end) }).id)
	}
	return nil
}

// report says what the new cluster needs of the databases.
func (d *databases) report(g *groupRecovery, h *timeline) {
	if h.base.needs() > 0 && len(d.fit) > 0 {
		g.printf("the state is in databases, which this command cannot read: the new cluster "+
			"needs at least one from %s", names("learner", d.fit))
	}
	if len(d.ahead) > 0 {
		g.printf("a database of %s may have commands that the new cluster lacks: its replica then "+
			"refuses to start until you empty it", names("learner", d.ahead))
	}
	if len(d.foreign) > 0 {
		g.printf("a database of %s may have another state: start its replica with an empty one, "+
			"and it takes a snapshot", names("learner", d.foreign))
	}
}
