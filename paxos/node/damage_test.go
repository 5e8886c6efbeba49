package node

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// An acceptor keeps each damaged log, and names it at each start, until its readmission holds.
func TestDamagedLogsOfAnAcceptorAreKept(t *testing.T) {
	t.Parallel()
	r := newRestored(t)
	r.answerRecall()
	dir := r.spec.StateDir
	path := filepath.Join(dir, r.roleOf(acceptor1, cluster.Acceptor).state.Base()+".log-1")
	for _, content := range []string{"first", "second", ""} {
		r.Close()
		if content != "" {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r = newRig(t, r.spec.File, "a", func(s *Spec) { s.StateDir = dir })
	}
	for ending, want := range map[string]string{".damaged-1": "first", ".damaged": "second"} {
		if got, err := os.ReadFile(path + ending); string(got) != want {
			t.Errorf("%s has %q, want %q: %v", ending, got, want, err)
		}
	}
	a := r.roleOf(acceptor1, cluster.Acceptor).owner.acceptor
	if a.Seat() != 0 || !strings.Contains(a.noVoteReason, path) {
		t.Errorf("join epoch %d: %s", a.Seat(), a.noVoteReason)
	}
	r.node.disk.wakeWriter = func(*wal.Log) {}
	r.answerRecall()
	readmit, beat := r.readmit(), heartbeat
	binary.LittleEndian.PutUint64(readmit.Data, uint64(a.Identity()))
	for _, beat.Low = range []paxos.Instance{0, readmit.Instance} {
		r.receive("p", r.frame(proposer9, acceptor1, r.walPosition(0), readmit, beat))
		if pending := a.durable.Loss.Pending(); a.Seat() != 2 || pending != (beat.Low == 0) {
			t.Errorf("trimmed below %d: join epoch %d, pending: %v", beat.Low, a.Seat(), pending)
		}
	}
}
