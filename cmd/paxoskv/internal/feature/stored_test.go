package feature_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/ports"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

func init() { tier.ManyReplicas() }

// A store replays the log of each level to the state that its writer had. The result has a line
// "QUESTION => ANSWER" for each case of cases_test.go.
func TestStoredLogs(t *testing.T) {
	for level := range uint32(feature.Highest + 1) {
		name := fmt.Sprint("level-", level)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, result := releasetest.StoredLog(t, name, func(dir string) string {
				return record(t, level, dir)
			})
			m := replay(t, dir)
			if m.firstKeys != 0 || m.AppliedLevel() != level {
				t.Fatalf("the log begins with %d keys and ends at level %d", m.firstKeys,
					m.AppliedLevel())
			}
			for line := range strings.Lines(result) {
				question, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
				if got := m.answer(t, question); got != want {
					t.Errorf("%s\n     got %s\nwriter's %s", question, got, want)
				}
			}
		})
	}
}

// replayed is a store that notes what its keys do not show.
type replayed struct {
	*store.Store
	hasApplied bool
	firstKeys  int    // before the first command: a checkpoint would hide the level's effect
	primary    string // for Sentinel clients
}

func (m *replayed) Apply(c replica.Command) []byte {
	if !m.hasApplied {
		m.hasApplied = true
		m.firstKeys, _ = m.Keys(0)
	}
	return m.Store.Apply(c)
}

// replay opens the replicas of a stored log, and returns the state of the last one.
func replay(t *testing.T, dir string) (m *replayed) {
	f, _, err := cluster.Load(filepath.Join(dir, releasetest.ClusterFile))
	must(t, err)
	port := reservePorts(t) + ports.Above
	for i := range f.Nodes {
		f.Nodes[i].Port = uint16(port + i)
	}
	var r *replica.Replica
	for _, n := range f.Nodes {
		own := &replayed{Store: store.New()}
		own.Claimed = func(p store.Primary, _ time.Duration) { own.primary = p.Address }
		opened, err := replica.Open(replica.Config{File: f, Node: n.ID, Machine: own,
			StateDir: releasetest.StateDir(dir, n.ID), Level: feature.Highest, HoldLevel: true})
		must(t, err)
		defer opened.Close()
		m, r = own, opened
	}
	ctx, cancel := context.WithTimeout(t.Context(), stalltest.Timeout)
	defer cancel()
	must(t, r.Read(ctx, func() {}))
	return m
}

func (m *replayed) answer(t *testing.T, question string) string {
	if question == askPrimary {
		return m.primary
	}
	result, _ := m.Read(&store.Request{Protocol: 2,
		Commands: [][][]byte{bytes.Fields([]byte(question))}})
	wire, _, err := kvtest.ReadReply(bufio.NewReader(bytes.NewReader(result[1:])))
	must(t, err)
	return wire
}

func reservePorts(t *testing.T) int {
	port, release, err := ports.Reserve()
	must(t, err)
	t.Cleanup(release)
	return port
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
