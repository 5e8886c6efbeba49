package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"wirepaxos/paxos"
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

	// In version 2 the log has the learner's part too.
	Version    int            `json:"version"`
	Checkpoint paxos.Instance `json:"checkpoint"` // has everything below
	Delivered  paxos.Instance `json:"delivered"`  // checkpoint and log have everything below
	Saved      paxos.Instance `json:"saved"`      // they had everything below
	VotesLost  bool           `json:"votes_lost"` // the acceptor must rejoin

	Damage *DamageError `json:"damage,omitempty"` // in version 1 only the sizes are known then
}

// Inspect reads the log base.log-* in a state directory and changes nothing. Damage is in the
// report. The log of a running node may look damaged.
func Inspect(dir, base string) (*Report, error) {
	f, err := openDir(dir, base, 0, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	made, err := f.Segments()
	if err != nil {
		return nil, err
	}
	if len(made) == 0 {
		return nil, fmt.Errorf("%s: %w", f.Path(1), ErrNone)
	}
	info, err := os.Stat(f.Path(made[0]))
	if err != nil {
		return nil, fault("read", f.Path(made[0]), err)
	}
	f.size = int(info.Size())
	report := &Report{Log: base, Segments: len(made), DiskBytes: int64(len(made)) * info.Size()}
	r, err := read(f, Config{Segment: f.size})
	if err == nil {
		err = report.read(r)
	}
	if err == nil && r.Shared() {
		err = report.readLearner(r, filepath.Join(dir, base+".checkpoint"))
	}
	if errors.As(err, &report.Damage) {
		err = nil
	}
	return report, err
}

// readLearner follows the log from the checkpoint on, and returns the first damage of the node.
func (p *Report) readLearner(r *Recovery, checkpoint string) error {
	var damage error
	file, err := os.Open(checkpoint)
	if err == nil {
		defer file.Close()
		state, application, err := ReadCheckpoint(file)
		if err == nil {
			_, err = io.Copy(io.Discard, application)
		}
		if err == nil {
			p.Checkpoint = state.Instance
		} else {
			offset, _ := file.Seek(0, io.SeekCurrent) // the end of the damaged chunk
			damage = &DamageError{File: checkpoint, Offset: offset}
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return fault("open", checkpoint, err)
	}
	p.Delivered, p.Saved, p.VotesLost = p.Checkpoint, r.Saved(), r.lost != nil
	err = r.History(p.Checkpoint).Replay(func(record *paxos.Record) error {
		if record.Instance == p.Delivered {
			p.Delivered++
		}
		return nil
	})
	// Until the change of format is complete, a journal of version 1 has the first instances.
	journal, _ := numbers(filepath.Split(strings.TrimSuffix(checkpoint, "checkpoint") + "learner"))
	if p.Delivered < p.Saved && len(journal) == 0 {
		damage = cmp.Or(damage, r.Hole(p.Delivered), error(&DamageError{File: checkpoint}))
	}
	return cmp.Or(err, r.lost, damage)
}

func (p *Report) read(r *Recovery) error {
	h, state := &r.newest().header, r.State()
	p.Cluster = fmt.Sprintf("0x%016x", h.identity.Cluster)
	p.Group, p.Node = h.identity.Group, h.identity.Node
	p.First, p.Last, p.Low = h.first, h.sequence, state.Low
	p.Promised, p.PromisedTo = state.Promised.String(), fmt.Sprintf("0x%016x", state.PromisedTo)
	p.Torn, p.Version = r.Torn(), int(h.version)
	if r.lost != nil {
		return nil
	}

	type content struct{ values, bytes int }
	held := map[paxos.Instance]content{}
	err := r.Replay(func(record *paxos.Record) error {
		if record.Kind == paxos.RecordAccept {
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

// Size returns a one-line summary of an intact log.
func (p *Report) Size() string {
	return fmt.Sprintf("sound, %d instances in %d segments", p.Instances, p.Segments)
}

// Contents describes an intact log in several lines.
func (p *Report) Contents() string {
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
	return text
}
