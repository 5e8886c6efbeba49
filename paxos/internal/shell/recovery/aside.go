package recovery

import (
	"bytes"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// This file reads what a start cannot use: the files that were set aside, and damaged logs.
//
// Each such checkpoint or log becomes a survivor of its own, so it is compared with all others. It
// may be the base, and its delivered values are certain. Its votes count towards no majority, since
// others may be missing. They still compete: no vote outranks a chosen value with another one.

// openRemains adds these survivors for a node.
func (g *groupRecovery) openRemains(r *survivor, roles cluster.Roles) error {
	for _, f := range r.files {
		if f.role != 0 || !f.aside {
			continue
		}
		part := r.part()
		part.saved, part.suspect = f, r.suspect || f.orphan
		if err := g.openPart(part, true); err != nil {
			return err
		}
		if part.checkpoint != nil {
			g.printf("%s is intact, and has all below instance %d", f.path, part.begin)
		}
	}
	for _, role := range []cluster.Roles{cluster.Acceptor, cluster.Learner} {
		files := slices.DeleteFunc(slices.Clone(r.files),
			func(f *file) bool { return f.role != role })
		if !r.damaged && !r.gapped &&
			!slices.ContainsFunc(files, func(f *file) bool { return f.aside }) {
			continue
		}
		if err := g.glean(r, files, roles.Has(cluster.Learner)); err != nil {
			return err
		}
	}
	return nil
}

// part returns a survivor for some remains of a node.
func (r *survivor) part() *survivor {
	return &survivor{State: r.State, dir: r.dir, id: r.id, files: r.files, isPart: true,
		damaged: true}
}

// hasOrphans reports whether a start has set the node's files aside for a lost state record.
func (r *survivor) hasOrphans() bool {
	return slices.ContainsFunc(r.files, func(f *file) bool { return f.orphan })
}

func (g *groupRecovery) openPart(part *survivor, isLearner bool) error {
	g.survivors = append(g.survivors, part)
	if !isLearner {
		return nil
	}
	return g.openLearner(part)
}

// glean adds a survivor for each log that has group commits in some segments of one kind. Those in
// use are among them: a commit in one segment may name a vote in another.
func (g *groupRecovery) glean(r *survivor, files []*file, isLearner bool) error {
	var remnants []wal.Remnant
	for _, f := range files {
		remnants = append(remnants, wal.Remnant{Segment: f.segment, Read: f.readSegment})
	}
	isJournal, among := len(files) > 0 && files[0].role == cluster.Learner, uint64(0)
	if !isJournal {
		among = g.old.AcceptorsDigest()
	}
	logs, useless, err := wal.Glean(remnants, g.logConfig(g.old, r.id), among)
	if err != nil {
		return err
	}
	for _, k := range useless {
		g.printf("%s is left out: it has no intact part of a log", files[k].path)
	}
	for _, log := range logs {
		part := r.part()
		part.reached, part.journal = log.Delivered, []replayer{log}
		if isJournal {
			part.journal[0] = replayFunc(log.Accepts)
		} else if err := log.Accepts(part.addVote); err != nil {
			return err
		}
		if err := g.openPart(part, isLearner); err != nil {
			return err
		}
		if n := part.countDelivered(); n+len(part.accepted) > 0 {
			g.printf("the log with %s has %d delivered instances and %d votes in its intact parts",
				files[log.Files[0]].path, n, len(part.accepted))
		}
	}
	return nil
}

type replayFunc func(each func(*paxos.Record) error) error

func (f replayFunc) Replay(each func(*paxos.Record) error) error { return f(each) }

// addVote keeps the vote with the highest ballot in each instance.
func (r *survivor) addVote(record *paxos.Record) error {
	if r.accepted == nil {
		r.accepted = map[paxos.Instance]vote{}
	}
	if record.Ballot > r.accepted[record.Instance].ballot {
		r.accepted[record.Instance] = vote{ballot: record.Ballot, value: bytes.Clone(record.Data)}
	}
	return nil
}

// countDelivered counts the distinct instances in the journal.
func (r *survivor) countDelivered() int {
	others := map[paxos.Instance]bool{}
	for _, e := range r.strays {
		if e.instance < r.oldest || e.instance >= r.end {
			others[e.instance] = true
		}
	}
	return len(r.digests) + len(others)
}
