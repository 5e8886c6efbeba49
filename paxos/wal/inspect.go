package wal

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// Report summarizes a log for operators.
type Report struct {
	Log        string         `json:"log"` // its files begin with that name
	Cluster    string         `json:"cluster"`
	Group      uint16         `json:"group"`
	Node       uint16         `json:"node"`
	Segments   int            `json:"segments"`
	DiskBytes  int64          `json:"disk_bytes"`
	First      uint64         `json:"first_sequence"` // of the group commits that a recovery needs
	Last       uint64         `json:"last_sequence"`
	Low        paxos.Instance `json:"low"`
	Promised   string         `json:"promised"`
	PromisedTo string         `json:"promised_to"` // incarnation
	Instances  int            `json:"instances"`   // accepted, at or above Low
	From       paxos.Instance `json:"from"`        // the lowest of them
	Until      paxos.Instance `json:"until"`       // above the highest
	Values     int            `json:"values"`      // of clients, in these instances
	ValueBytes int            `json:"value_bytes"` // with their headers
	Torn       string         `json:"torn,omitempty"`
	Doubt      string         `json:"doubt,omitempty"` // see Recovery.Doubt

	// In version 2 the log has the learner's part too.
	Version    int            `json:"version"`
	Checkpoint paxos.Instance `json:"checkpoint"` // has everything below
	Delivered  paxos.Instance `json:"delivered"`  // checkpoint and log have everything below
	Saved      paxos.Instance `json:"saved"`      // they had everything below
	VotesLost  bool           `json:"votes_lost"` // the acceptor must rejoin

	// Damage is the first damage that costs votes or state. Without a Version only the sizes are
	// known then.
	Damage *DamageError `json:"damage,omitempty"`

	findings string // a line for each damage, and what a start does about it
}

// journalEnding ends the name of a learner's own log, which has version 1.
const journalEnding = ".learner"

// What a start does about damage.
const (
	rejoins = "The acceptor rejoins by itself when it starts; the others must be a majority."
	fetches = "The learner fetches the lost state when it starts; another node must have it."
	ignores = "No action is needed: a start does not need that part."
	waits   = "A start changes nothing until the disk works again, or the others have a leader."
	doubts  = "It may have been answered, so this node counts only together with a majority of " +
		"the others, or with all of them. That is usual after a power failure: start all nodes."
)

// Inspect reads the log base.log-* in a state directory, in version 2 with its checkpoint, and
// changes nothing. Damage is in the report. The log of a running node may look damaged.
func Inspect(dir, base string) (*Report, error) {
	p := &Report{Log: base}
	err := p.open(dir, base, func(r *Recovery) error {
		if err := p.read(r); err != nil || !r.Shared() {
			return err
		}
		return p.readLearner(r, dir)
	})
	var damage *DamageError
	home, isJournal := strings.CutSuffix(base, journalEnding)
	if !errors.As(err, &damage) && !(isJournal && errors.Is(err, ErrNone)) {
		return p, err
	}
	switch {
	case !isJournal:
		p.VotesLost = true
		p.note(err, rejoins)
	case isShared(dir, home): // that log's report says whether anything is lost
		p.findings += "\n  it is the rest of an old journal, which a start removes"
	case damage == nil:
		return p, err
	default:
		p.note(err, fetches)
	}
	return p, nil
}

// open reads a log, notes its size, and calls use.
func (p *Report) open(dir, base string, use func(*Recovery) error) error {
	f, err := openDir(dir, base, 0, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	if len(f.open) == 0 {
		return fmt.Errorf("%s: %w", f.Path(1), ErrNone)
	}
	sizes := map[int]int{} // the most frequent one is right
	for n, file := range f.open {
		info, err := file.Stat()
		if err != nil {
			return fault("read", f.Path(n), err)
		}
		size := roundUp(int(info.Size()))
		sizes[size]++
		if size > 0 && (f.size == 0 ||
			cmp.Or(cmp.Compare(sizes[size], sizes[f.size]), cmp.Compare(size, f.size)) > 0) {
			f.size = size
		}
		p.Segments, p.DiskBytes = p.Segments+1, p.DiskBytes+info.Size()
	}
	r, err := read(f, Config{Segment: f.size})
	if err != nil {
		return err
	}
	return use(r)
}

func isShared(dir, base string) (shared bool) {
	_ = new(Report).open(dir, base, func(r *Recovery) error { shared = r.Shared(); return nil })
	return shared
}

// note records a DamageError and its effect.
func (p *Report) note(damage error, effect string) {
	if p.Damage == nil {
		errors.As(damage, &p.Damage)
	}
	p.findings += fmt.Sprintf("\n  %v. %s", damage, effect)
}

// readLearner follows the log from the checkpoint on, as a start does.
func (p *Report) readLearner(r *Recovery, dir string) (err error) {
	checkpoint := filepath.Join(dir, p.Log+".checkpoint")
	var damage *DamageError
	_, absent := os.Lstat(checkpoint)
	if absent == nil {
		p.Checkpoint, err = ScrubCheckpoint(checkpoint, func(int) error { return nil })
		if err != nil && !errors.As(err, &damage) {
			return err
		}
	}
	p.Delivered, p.Saved = p.Checkpoint, r.Saved()
	each := func(record *paxos.Record) error {
		if record.Instance == p.Delivered {
			p.Delivered++
		}
		return nil
	}
	// Until the change of format is complete, the old journal has the first instances.
	journal := new(Report).open(dir, p.Log+journalEnding,
		func(old *Recovery) error { return old.Replay(each) })
	if err := r.History(p.Delivered).Replay(each); err != nil {
		return err
	}
	var hole, lost *DamageError
	if i := slices.IndexFunc(r.found, func(s segment) bool { return s.hole > 1 }); i >= 0 {
		at := place{r.found[i].number, r.found[i].hole - 1}
		errors.As(cmp.Or(r.Unreadable(), r.damage(at, 0)), &hole)
	} else {
		errors.As(r.misfit(), &hole)
	}
	switch {
	case p.Delivered < p.Saved:
		if !errors.As(journal, &lost) && (hole != nil || absent == nil) {
			errors.As(r.Hole(p.Delivered), &lost)
		}
		gone := &DamageError{File: checkpoint, Missing: isMissing(checkpoint)}
		if p.Checkpoint > 0 { // parity makes up for any damage
			damage = nil
		}
		p.note(cmp.Or(damage, lost, gone), fmt.Sprintf(
			"The state ends at instance %d, and had reached %d. %s", p.Delivered, p.Saved, fetches))
	case damage != nil && p.Checkpoint > 0:
		p.note(damage, "No state is lost: a start repairs the file from its parity.")
	case damage != nil:
		p.note(damage, "No state is lost: a start replays the log instead.")
	case hole != nil && r.lost == nil:
		p.findings += fmt.Sprintf("\n  %v. %s", hole, ignores)
	}
	return nil
}

func (p *Report) read(r *Recovery) error {
	h, state := &r.newest().header, r.State()
	p.Cluster = fmt.Sprintf("0x%016x", h.identity.Cluster)
	p.Group, p.Node = h.identity.Group, h.identity.Node
	p.First = h.first
	p.Last = h.sequence
	p.Low = state.Low
	p.Promised, p.PromisedTo = state.Promised.String(), fmt.Sprintf("0x%016x", state.PromisedTo)
	p.Torn, p.Version = r.Torn(), int(h.version)
	switch {
	case r.lost != nil && len(r.unusable) > 0:
		p.VotesLost = true
		p.note(r.lost, waits)
		return nil
	case r.lost != nil:
		p.VotesLost = true
		p.note(r.lost, rejoins)
		return nil
	case r.doubt != nil && !strings.HasSuffix(p.Log, journalEnding):
		p.Doubt = r.doubt.Error()
		p.findings += fmt.Sprintf("\n  %v. %s", r.doubt, doubts)
	}

	type content struct{ values, bytes int }
	held := map[paxos.Instance]content{}
	err := r.Replay(func(record *paxos.Record) error {
		if record.Kind == outbox.RecordAccept {
			held[record.Instance] = content{countValues(record.Data), len(record.Data)}
		}
		return nil
	})
	p.Instances = len(held)
	for i, c := range held {
		if p.Until == 0 || i < p.From {
			p.From = i
		}
		p.Until = max(p.Until, i+1)
		p.Values += c.values
		p.ValueBytes += c.bytes
	}
	return err
}

func countValues(batch []byte) (n int) {
	var v paxos.Value
	for len(batch) > 0 {
		var ok bool
		batch, ok = paxos.NextValue(batch, &v)
		if !ok {
			break
		}
		n++
	}
	return n
}

// Size returns a one-line summary of the log, and a line for each damage.
func (p *Report) Size() string {
	if p.Damage != nil {
		return "damaged" + p.findings
	}
	verdict := "sound"
	if p.Doubt != "" {
		verdict = "its end is in doubt"
	}
	return fmt.Sprintf("%s, %d instances in %d segments%s", verdict, p.Instances, p.Segments,
		p.findings)
}

// Contents describes the log in several lines.
func (p *Report) Contents() string {
	if p.Version == 0 || p.VotesLost {
		return p.Size()
	}
	text := fmt.Sprintf(`acceptor %d of cluster %s, group %d
  promised  ballot %s, to incarnation %s
  trimmed   below instance %d
  on disk   %d segments, %.1f MiB; a start reads the groups %d to %d
  accepted  %d instances`, p.Node, p.Cluster, p.Group, p.Promised, p.PromisedTo, p.Low, p.Segments,
		float64(p.DiskBytes)/(1<<20), p.First, p.Last, p.Instances)
	if p.Instances > 0 {
		text += fmt.Sprintf(" from %d to %d, with %d values and %d bytes", p.From, p.Until-1,
			p.Values, p.ValueBytes)
	}
	if p.Delivered > 0 {
		text += fmt.Sprintf("\n  delivered below instance %d; the checkpoint has those below %d",
			p.Delivered, p.Checkpoint)
	}
	if p.Torn != "" {
		text += "\n  torn      " + p.Torn
	}
	return text + p.findings
}
