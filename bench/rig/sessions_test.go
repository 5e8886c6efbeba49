//go:build system || long

package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
)

func TestSessionFileIsRead(t *testing.T) {
	f := cluster.New()
	path := filepath.Join(t.TempDir(), "sessions")
	s, ids, err := newSessionFile(path, f)
	if err != nil || len(ids) != 0 {
		t.Fatalf("no file yet: %v, %v", ids, err)
	}
	want := []client.SessionID{{Client: 77, Generation: 3}, {Client: 1 << 63, Generation: 4}}
	if err := s.keep(1, []client.SessionID{want[0], {Client: 9}}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("it was written before all sessions were open")
	}
	if err := s.keep(2, want); err != nil {
		t.Fatal(err)
	}
	_, ids, err = newSessionFile(path, f)
	if err != nil || len(ids) != 2 || ids[0] != want[0] ||
		ids[1] != want[1] {
		t.Errorf("read %v, %v", ids, err)
	}
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for text, says := range map[string]string{
		"": "not of this cluster",
		strings.Replace(string(good), "group=1", "group=2", 1):    "not of this cluster",
		string(good) + "garbage\n":                                "line 4",
		strings.Repeat(string(good), maxSessionBytes/len(good)+1): "more than 1048576 bytes",
		strings.SplitAfter(string(good), "\n")[0]:                 "no session in it",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := newSessionFile(path, f); err == nil ||
			!strings.Contains(err.Error(), says) {
			t.Errorf("%.200q: %v, want %q", text, err, says)
		}
	}
	s.path = filepath.Join(path, "below a file")
	if err := s.keep(3, want); err == nil ||
		!strings.Contains(err.Error(), "name a file that can be written") {
		t.Errorf("%v", err)
	}
}
