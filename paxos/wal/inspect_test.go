package wal

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos"
)

// nodeDir is a state directory with the files n.log-*, n.learner.log-* and n.checkpoint.
type nodeDir struct {
	t   *testing.T
	dir string
}

func (d nodeDir) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d nodeDir) path(name string) string { return filepath.Join(d.dir, name) }

func (d nodeDir) sink(base string) (*Sink, *Files) {
	c := smallConfig(1000)
	f, err := OpenDir(d.dir, base, c.Segment)
	d.must(err)
	d.t.Cleanup(func() { f.Close() })
	s, err := NewSink(f, c)
	d.must(err)
	return s, f
}

func (d nodeDir) checkpoint(below paxos.Instance, size int) {
	var b bytes.Buffer
	d.must(WriteCheckpoint(&b, &paxos.LearnerState{Instance: below}, func(w io.Writer) error {
		_, err := w.Write(make([]byte, size))
		return err
	}))
	d.must(os.WriteFile(d.path("new"), b.Bytes(), 0o600))
	d.must(os.Rename(d.path("new"), d.path("n.checkpoint")))
}

func textOf(i paxos.Instance) []byte { return fmt.Appendf(nil, "the batch of instance %d.", i) }

// share writes a log of version 2 with the instances from to 9. Those below 8 are trimmed.
func (d nodeDir) share(from paxos.Instance) {
	s, _ := d.sink("n")
	s.log.Rotate()
	d.must(s.Close())
	for i := from; i < 10; i++ {
		s.log.Append(vote(i, textOf(i)), min(i, 8))
		s.log.AppendDelivered(vote(i, textOf(i)), func(*paxos.Record) bool { return true })
		s.log.NoteSaved(i + 1)
		d.must(s.Close())
	}
}

// journal writes an old journal with the instances 0 to 3.
func (d nodeDir) journal() {
	s, _ := d.sink("n.learner")
	for i := range paxos.Instance(4) {
		d.must(s.Add(&vote(i, textOf(i))[0]))
	}
	d.must(s.Close())
}

// flip damages the first file of a pattern that has text, and returns its name.
func (d nodeDir) flip(pattern string, text []byte) string {
	paths, _ := filepath.Glob(d.path(pattern))
	for _, path := range paths {
		data, err := os.ReadFile(path)
		d.must(err)
		if at := bytes.Index(data, text); at >= 0 {
			data[at] ^= 1
			d.must(os.WriteFile(path, data, 0o600))
			return filepath.Base(path)
		}
	}
	d.t.Fatalf("no %s has %q", pattern, text)
	return ""
}

func (d nodeDir) remove(name string) string { d.must(os.Remove(d.path(name))); return name }

// expect compares the report on a log. file is the damaged one, or "".
func (d nodeDir) expect(base, file string, delivered paxos.Instance, said string) {
	d.t.Helper()
	p, err := Inspect(d.dir, base)
	d.must(err)
	wrongFile := p.Damage != nil && p.Damage.File != d.path(file)
	if (p.Damage == nil) != (file == "") || wrongFile ||
		p.Delivered != delivered || p.VotesLost != (said == rejoins) ||
		!strings.Contains(p.Size(), said) || !strings.Contains(p.Contents(), said) {
		d.t.Errorf("want %q, %d, %q:\n%s\n%+v", file, delivered, said, p.Size(), p)
	}
}

func TestInspectSharedLog(t *testing.T) {
	for name, c := range map[string]struct {
		damage    func(nodeDir) (file string)
		delivered paxos.Instance
		said      string
	}{
		"intact": {func(nodeDir) string { return "" }, 10, ""},
		"not needed": {func(d nodeDir) string { d.flip("n.log-*", textOf(3)); return "" },
			10, ignores},
		"delivered": {func(d nodeDir) string { return d.flip("n.log-*", textOf(6)) }, 6, fetches},
		"vote":      {func(d nodeDir) string { return d.flip("n.log-*", textOf(8)) }, 8, rejoins},
		"checkpoint": {func(d nodeDir) string { return d.flip("n.check*", []byte("WPCK")) },
			0, fetches},
		"no checkpoint": {func(d nodeDir) string { return d.remove("n.checkpoint") }, 0,
			"had reached 10"},
		"no segment": {func(d nodeDir) string { d.remove("n.log-1"); return "" }, 10, ignores},
		"no segment and no end record": {func(d nodeDir) string {
			d.remove("n.end")
			return d.remove("n.log-1")
		}, 10, rejoins},
		"short segment": {func(d nodeDir) string {
			d.must(os.Truncate(d.path("n.log-1"), BlockSize))
			return ""
		}, 10, ignores},
		"long segment": {func(d nodeDir) string {
			d.must(os.Truncate(d.path("n.log-1"), 1<<20+1))
			return ""
		}, 10, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := nodeDir{t, t.TempDir()}
			d.share(2)
			d.checkpoint(5, 10)
			d.expect("n", c.damage(d), c.delivered, c.said)
		})
	}
}

func TestInspectCheckpointThatTheLogCovers(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	d.share(0)
	d.expect("n", "", 10, "")
	d.checkpoint(5, 10)
	d.expect("n", d.flip("n.checkpoint", []byte("WPCK")), 10, "No state is lost")
}

func TestInspectDuringTheChangeOfFormat(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	d.journal()
	d.share(4)
	d.expect("n", "", 10, "")
	d.expect("n.learner", "", 0, "")
	d.expect("n", d.flip("n.learner.log-*", textOf(1)), 0, fetches)
	d.checkpoint(6, 10)
	for range 2 { // the removal of the journal is cut short
		d.expect("n", "", 10, "")
		d.expect("n.learner", "", 0, "old journal")
		_ = os.Remove(d.path("n.learner.log-1"))
	}
}
