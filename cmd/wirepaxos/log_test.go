package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

// writeLog writes the log of an acceptor with so many instances, and returns its first segment.
func writeLog(t *testing.T, dir string, node uint16, instances int) (path string) {
	t.Helper()
	base := "c0000000000000007-g1-n" + string(rune('0'+node))
	f, err := wal.OpenDir(dir, base, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	l, err := wal.New(f, wal.Config{Identity: wal.Identity{Cluster: 7, Group: 1, Node: node},
		Largest: 1000, Memory: 1 << 16, Segment: 1 << 20, Draw: func() uint64 { return 99 }},
		paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	w := wal.Start(l, f, false, func() {})
	for i := range instances {
		l.Append([]paxos.Record{{Kind: paxos.RecordAccept, Ballot: 65537, Incarnation: 5,
			Instance: paxos.Instance(i), Data: bytes.Repeat([]byte("x"), 100)}}, 0)
	}
	w.Stop()
	return f.Path(1)
}

// The commands tell of every log in a directory. Damage is status 1, and found in both.
func TestLogs(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	writeLog(t, dir, 1, 7)
	second := writeLog(t, dir, 2, 30)
	run := func(want int, args ...string) (stdout, stderr string) {
		t.Helper()
		status, stdout, stderr := runProgram(t, append([]string{"log"}, args...)...)
		if status != want {
			t.Errorf("%v: status %d, want %d\n%s\n%s", args, status, want, stdout, stderr)
		}
		return stdout, stderr
	}
	read := func(want int, name string) (all []map[string]any) {
		t.Helper()
		stdout, _ := run(want, name, dir, "--json")
		if err := json.Unmarshal([]byte(stdout), &all); err != nil || len(all) != 2 {
			t.Fatalf("%s --json: %v\n%s", name, err, stdout)
		}
		return all
	}

	if text, _ := run(0, "verify", dir); text !=
		"c0000000000000007-g1-n1: sound, 7 instances in 2 segments\n"+
			"c0000000000000007-g1-n2: sound, 30 instances in 2 segments\n" {
		t.Errorf("verify:\n%s", text)
	}
	text, _ := run(0, "inspect", dir)
	for _, want := range []string{"acceptor 2 of cluster 0x0000000000000007, group 1",
		"ballot 1.1", "7 instances from 0 to 6, with", "30 instances from 0 to 29, with"} {
		if !strings.Contains(text, want) {
			t.Errorf("inspect: %q is missing in:\n%s", want, text)
		}
	}
	if all := read(0, "inspect"); all[1]["log"] != "c0000000000000007-g1-n2" ||
		all[1]["instances"] != 30.0 || all[1]["damage"] != nil {
		t.Errorf("inspect --json: %v", all)
	}

	content, err := os.ReadFile(second)
	if err != nil {
		t.Fatal(err)
	}
	content[bytes.Index(content, []byte("xxxx"))]++
	if err := os.WriteFile(second, content, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"inspect", "verify"} {
		stdout, stderr := run(1, name, dir)
		if !strings.Contains(stdout, second) || !strings.Contains(stdout, "damaged at offset") ||
			!strings.Contains(stdout, "g1-n1: ") || !strings.Contains(stderr, "1 of 2 logs") {
			t.Errorf("%s:\n%s\n%s", name, stdout, stderr)
		}
		if all := read(1, name); all[0]["damage"] != nil || all[1]["damage"] == nil {
			t.Errorf("%s --json: %v", name, all)
		}
	}

	refused(t, []string{"log", "verify", shortDir(t)}, "has no log", "--state-dir")
	refused(t, []string{"log", "inspect", filepath.Join(dir, "none")}, "none", "cannot be read")
}
