package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

const (
	scrubInterval = 24 * time.Hour // on average; random, so that replicas scrub at different times
	scrubIdle     = 3              // a scrub pauses this many times as long as it has read
	healRounds    = 3              // of a scrub: healing may uncover more damage
	healPoll      = 10 * time.Millisecond
	healTimeout   = time.Minute // without a checkpoint in progress
	healRetry     = time.Minute
	lossPoll      = 200 * time.Millisecond
	maxDamages    = 16 // that a status lists, unless more are unhealed
)

// scrubber reads the files of a node on a goroutine of its own, and heals damage from memory. It
// also reports when the damage that the start found is healed.
type scrubber struct {
	p         *Process
	nodeLog   *storage.NodeLog
	acceptor  *acceptorRole // nil: the node has none with a log
	learner   *learnerRole  // likewise
	losses    []loss        // pending
	requested chan struct{}
	open      map[string]*control.Damage // unhealed damage of scrubs, by file

	mu      sync.Mutex
	status  control.DiskStatus
	damages []*control.Damage
	endedAt time.Time
}

// loss is damage that the start found.
type loss struct {
	*control.Damage
	healed func() string // says how, or returns ""; runs on the loop
}

func (p *Process) addScrubbers() {
	for _, nodeLog := range p.node.disk.logs {
		id := paxos.NodeID(nodeLog.Config.Identity.Node)
		s := &scrubber{p: p, nodeLog: nodeLog, requested: make(chan struct{}, 1),
			endedAt: p.started,
			open:    map[string]*control.Damage{}, status: control.DiskStatus{ID: id}}
		l := p.node.nodes[slices.Index(p.spec.Nodes, uint16(id))]
		if r := l.acceptor; r != nil && r.durable != nil {
			s.acceptor = r
			s.addLoss(r.durable.Loss, s.votesHealed)
		}
		if r := l.learner; r != nil && r.journal != nil {
			s.learner = r
			s.addLoss(r.journal.Loss, s.stateHealed)
			if damage := r.journal.Repaired; damage != nil {
				s.losses = append(s.losses, loss{s.noteDamage(damage, true), s.checkpointHealed})
			}
		}
		p.scrubbers = append(p.scrubbers, s)
	}
}

func (s *scrubber) addLoss(l *storage.Loss, healed func() string) {
	if l.Pending() {
		s.losses = append(s.losses, loss{s.noteDamage(l.Err(), true), healed})
	}
}

func (s *scrubber) votesHealed() string {
	m := s.acceptor.Members()
	switch {
	case !s.acceptor.durable.Loss.Pending():
		return "the acceptor has rejoined, and its lost votes are obsolete"
	case s.acceptor.Heard() != 0 && !m.Has(s.status.ID):
		return "the acceptor is no member, and needs no votes"
	}
	return ""
}

func (s *scrubber) checkpointHealed() string {
	if s.learner.journal.CheckpointPending() {
		return ""
	}
	return "the node has repaired its checkpoint from parity, and written it again"
}

func (s *scrubber) stateHealed() string {
	switch {
	case s.learner.journal.Loss.Pending():
		return ""
	case s.learner.Counters.Transfers > 0:
		return "the learner has installed a snapshot"
	}
	return "the learner has fetched the missing instances"
}

// request starts a scrub, after the one in progress.
func (s *scrubber) request() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Scrubbing = true
	wait.Wake(s.requested)
}

func (s *scrubber) run(ctx context.Context) {
	soon := s.nodeLog.HadHole
	for due := time.After(nextScrub()); ctx.Err() == nil; {
		var poll <-chan time.Time
		if soon || len(s.losses) > 0 {
			poll = time.After(lossPoll)
		}
		select {
		case <-ctx.Done():
		case <-poll:
			if s.pollLosses(ctx) && soon {
				soon = false
				s.request()
			}
		case <-due:
			s.request()
		case <-s.requested:
			due = time.After(s.scrub(ctx))
		}
	}
}

func nextScrub() time.Duration { return scrubInterval/2 + rand.N(scrubInterval) }

// pollLosses notes the losses that are healed, and reports whether memory has the learner's state.
func (s *scrubber) pollLosses(ctx context.Context) (whole bool) {
	s.losses = slices.DeleteFunc(s.losses, func(l loss) bool {
		how := ""
		if s.onLoop(ctx, func() { how = l.healed() }) == nil && how != "" {
			s.noteHealed(l.Damage, how)
		}
		return how != ""
	})
	_ = s.onLoop(ctx, func() { whole = s.learner == nil || !s.learner.journal.Loss.Pending() })
	return whole
}

// scrub reads and heals in turn, and returns when the next scrub is due.
func (s *scrubber) scrub(ctx context.Context) (next time.Duration) {
	var failure error
	for round := 0; ; round++ {
		found, err := s.read(ctx)
		if err != nil {
			return healRetry // the process stops
		}
		s.compare(found)
		if len(s.open) == 0 || failure != nil || round == healRounds {
			break
		}
		failure = cmp.Or(s.healSegments(ctx, found.segments),
			s.healCheckpoint(ctx, found.checkpoint))
	}
	s.pollLosses(ctx)
	next = nextScrub()
	if len(s.open) > 0 {
		next = healRetry
		s.p.spec.warn("node %d has not healed its files, and tries again in %v: %v", s.status.ID,
			next, cmp.Or(failure, errors.New("the new files are damaged too: check the disk")))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Scrubs++
	s.status.Scrubbing, s.endedAt = len(s.requested) > 0, time.Now()
	return next
}

// findings is the damage that a scrub has found.
type findings struct{ segments, checkpoint []*wal.DamageError }

// read reads the node's files. It fails only if ctx ends.
func (s *scrubber) read(ctx context.Context) (found findings, err error) {
	checkpoint := ""
	if s.learner != nil {
		err := s.onLoop(ctx, func() { checkpoint = s.learner.journal.CheckpointPath() })
		if err != nil {
			return found, err
		}
	}
	began := time.Now()
	pause := func(read int) error {
		s.mu.Lock()
		s.status.ScrubbedBytes += uint64(read)
		s.mu.Unlock()
		err := wait.Sleep(ctx, min(scrubIdle*time.Since(began), time.Second))
		began = time.Now()
		return err
	}
	found.segments, err = s.nodeLog.WAL.Scrub(s.nodeLog.Store, pause)
	if err != nil {
		return found, err
	}
	if checkpoint != "" {
		if _, err := wal.ScrubCheckpoint(checkpoint, pause); err != nil {
			damage := &wal.DamageError{File: checkpoint}
			errors.As(err, &damage)
			found.checkpoint = []*wal.DamageError{damage}
		}
	}
	return found, ctx.Err()
}

// compare notes the files that are newly damaged, and those that are not damaged any more.
func (s *scrubber) compare(found findings) {
	open := map[string]*control.Damage{}
	for _, d := range slices.Concat(found.segments, found.checkpoint) {
		open[d.File] = s.open[d.File]
		if open[d.File] == nil {
			open[d.File] = s.noteDamage(d, false)
			s.p.spec.warn("%s", damageWarning(s.status.ID, d.Error()))
		}
	}
	for file, d := range s.open {
		if open[file] == nil {
			s.noteHealed(d, "the node has written its state again from memory, and read it back")
		}
	}
	s.open = open
}

// healSegments replaces the damaged segments of the log.
func (s *scrubber) healSegments(ctx context.Context, damages []*wal.DamageError) error {
	if len(damages) == 0 {
		return nil
	}
	var segments []int
	for _, d := range damages {
		segments = append(segments, d.Segment)
	}
	h := healing{scrubber: s, deadline: time.Now().Add(healTimeout)}
	return s.p.logs.Of(&s.nodeLog.Log).Renew(segments,
		func(live, kept bool) error { return h.wait(ctx, live, kept) })
}

// healCheckpoint replaces the checkpoint if it is damaged.
func (s *scrubber) healCheckpoint(ctx context.Context, damages []*wal.DamageError) (err error) {
	h := healing{scrubber: s, deadline: time.Now().Add(healTimeout), pending: len(damages) > 0}
	for err == nil && h.pending {
		err = h.wait(ctx, false, true)
	}
	return err
}

// healing is one attempt to heal.
type healing struct {
	*scrubber
	deadline            time.Time
	rewrite, checkpoint bool // it was requested, and is still needed
	pending             bool // that checkpoint is not on disk yet
}

// wait requests a rewrite or a checkpoint once for each time that it becomes needed, and pauses.
func (h *healing) wait(ctx context.Context, rewrite, checkpoint bool) (err error) {
	stopped := h.onLoop(ctx, func() {
		h.p.node.wakeRoles() // an idle role takes no step
		a := h.acceptor
		switch {
		case !rewrite:
			h.rewrite = false
		case !h.rewrite && a != nil:
			h.rewrite = a.durable.Rewrite(a.Acceptor)
		}
		if h.learner == nil {
			return
		}
		j := h.learner.journal
		if checkpoint && !h.checkpoint {
			j.RequestCheckpoint()
		}
		h.checkpoint, h.pending = checkpoint, j.CheckpointPending()
		switch {
		case checkpoint && j.Loss.Pending():
			err = errors.New("its learner still fetches a part of its state")
		case j.Saving() && j.CheckpointWork().Err() == nil:
			h.deadline = time.Now().Add(healTimeout)
		}
	})
	if time.Now().After(h.deadline) {
		err = errors.New("its state is not on disk again: `wirepaxos status` says why")
	}
	h.p.loop.Wake()
	return cmp.Or(stopped, err, wait.Sleep(ctx, healPoll))
}

// onLoop runs fn between two cycles. It fails only if ctx ends.
func (s *scrubber) onLoop(ctx context.Context, fn func()) (err error) {
	for err == nil && s.p.loop.Inspect(fn) != nil {
		err = wait.Sleep(ctx, inspectPause)
	}
	return err
}

func (s *scrubber) noteDamage(what error, atStart bool) *control.Damage {
	d := &control.Damage{What: what.Error(), Found: time.Now().Format(time.RFC3339),
		AtStart: atStart}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := slices.IndexFunc(s.damages, func(d *control.Damage) bool { return d.Healed != "" })
	if old >= 0 && len(s.damages) >= maxDamages {
		s.damages = slices.Delete(s.damages, old, old+1)
	}
	s.damages = append(s.damages, d)
	s.status.DamagesFound++
	return d
}

func (s *scrubber) noteHealed(d *control.Damage, how string) {
	s.p.spec.warn("node %d is healed: %s. No action is needed. The damage was: %s", s.status.ID,
		how, d.What)
	s.mu.Lock()
	defer s.mu.Unlock()
	d.Healed = how
	s.status.DamagesHealed++
}

// diskStatus returns the state of each scrubber. Any goroutine may call it.
func (p *Process) diskStatus() (all []control.DiskStatus) {
	for _, s := range p.scrubbers {
		s.mu.Lock()
		one := s.status
		one.ScrubAgeS = time.Since(s.endedAt).Seconds()
		for _, d := range s.damages {
			one.Damages = append(one.Damages, *d)
		}
		s.mu.Unlock()
		all = append(all, one)
	}
	return all
}

// damageWarning is the warning for damage that a scrub has found.
func damageWarning(id paxos.NodeID, what string) string {
	return fmt.Sprintf("node %d: %s. The node heals that from memory: keep it running until then",
		id, what)
}
