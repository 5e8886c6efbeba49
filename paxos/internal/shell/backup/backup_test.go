package backup

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

// example returns a backup of two groups, whose states are their names.
func example(t testing.TB) []byte {
	m := &Manifest{Cluster: 1<<64 - 1, Node: 2}
	var states bytes.Buffer
	for i, name := range []string{"first", "second"} {
		g, err := Write(&states, uint16(i+1), &paxos.LearnerState{Instance: 7},
			func(w io.Writer) error {
				_, err := io.WriteString(w, name)
				return err
			})
		if err != nil {
			t.Fatal(err)
		}
		m.Groups = append(m.Groups, g)
	}
	return append(m.Head(), states.Bytes()...)
}

// The file is an example that format 1 has written. It must always open.
func TestBackupHasEachGroup(t *testing.T) {
	file, m, err := Open("testdata/format-1.backup")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if m.Cluster != 1<<64-1 {
		t.Errorf("the cluster is %#x", m.Cluster)
	}
	var state strings.Builder
	v, err := wal.VerifyCheckpoint(m.Checkpoint(file, 1), &state)
	if err != nil || v.Instance != 7 || state.String() != "second" {
		t.Errorf("the second checkpoint has %+v and %q: %v", v, state.String(), err)
	}
}

func TestEachDamageIsRefused(t *testing.T) {
	whole := example(t)
	if _, err := Verify(bytes.NewReader(whole)); err != nil {
		t.Fatal(err)
	}
	refuse := func(b []byte, want string) {
		t.Helper()
		_, err := Verify(bytes.NewReader(b))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gets %v, want %q", b, err, want)
		}
	}
	for i := range whole {
		refuse(whole[:i], "incomplete")
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1
		refuse(flipped, "")
	}
	refuse(append(bytes.Clone(whole), 0), "other bytes follow")
	refuse(bytes.ReplaceAll(whole, []byte("\n"), []byte("\r\n")), "line ends")
	refuse([]byte("\x1f\x8b\x08"), "compressed")
}

func FuzzVerify(f *testing.F) {
	f.Add(example(f))
	f.Fuzz(func(_ *testing.T, b []byte) { _, _ = Verify(bytes.NewReader(b)) })
}
