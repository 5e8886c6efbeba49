package replica

import (
	"compress/gzip"
	"io"
	"os"
	"testing"

	"wirepaxos/paxos/wal"
)

// restored counts the bytes of the state that it gets.
type restored struct {
	Machine
	bytes int64
}

func (m *restored) Restore(r io.Reader) (err error) {
	m.bytes, err = io.Copy(io.Discard, r)
	return err
}

// A checkpoint of a build before 0.1.0 has the position, and the parts of a command that was under
// way.
func TestReleasedCheckpoint(t *testing.T) {
	file, err := os.Open("../wal/testdata/checkpoint-1.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	in, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	_, application, err := wal.ReadCheckpoint(in)
	if err != nil {
		t.Fatal(err)
	}
	m := &restored{}
	a := applier{machine: m}
	if err := a.restore(application); err != nil {
		t.Fatal(err)
	}
	if a.position != 1578 || a.parts.values != 10105 || len(a.parts.open) != 1 ||
		len(a.parts.open[0].parts) != 128 || m.bytes != 1_105_815 {
		t.Errorf("position %d, %d values, %d open commands, a state of %d bytes", a.position,
			a.parts.values, len(a.parts.open), m.bytes)
	}
}
