//go:build system || long

package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"wirepaxos/tools/vmlab/internal/script"
)

func countOf(all, leader float64) script.Count {
	return script.Count{All: script.Split{Total: all, Kernel: all / 4},
		Leader: script.Split{Total: leader, Kernel: leader / 2}}
}

func TestRiseOfACountFails(t *testing.T) {
	before := counts{"udp-64x64-key": countOf(1000, 400), "udp-64x1-key": countOf(1000, 400)}
	recorded, err := parseRecord(newRecord("these tools", before).String())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name        string
		all, leader float64
		fails       bool
	}{
		{"udp-64x64-key", 1009, 403, false},
		{"udp-64x64-key", 500, 200, false},
		{"udp-64x64-key", 1011, 400, true},
		{"udp-64x64-key", 1000, 405, true},
		{"udp-64x64-plain", 1, 1, true}, // it is not recorded
		{"udp-64x1-key", 1000, 405, true},
	} {
		now := newRecord("these tools", counts{c.name: countOf(c.all, c.leader)})
		err := recorded.compare(now, io.Discard)
		if errors.Is(err, errFailed) != c.fails {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestCountsOfOtherToolsAreNotMixed(t *testing.T) {
	recorded := newRecord("old", counts{"a": countOf(1000, 400), "b": countOf(1000, 400)})
	risen := counts{"a": countOf(2000, 800)}
	for tools, want := range map[string]int{"old": 2, "new": 1} {
		if got := recorded.with(newRecord(tools, risen)).points; len(got) != want {
			t.Errorf("with %s tools the record has %v", tools, got)
		}
	}
}

// A stand-in for go shows which tree is counted: it keeps that tree's record, and adds to it.
func TestRecountTakesTheCommitOfTheRecord(t *testing.T) {
	t.Chdir(t.TempDir())
	const setUp = `git init -q; mkdir bench bin
		commit() { git add -A; git -c user.name=a -c user.email=a@localhost commit -qm x; }
		echo 'a 1 1' > bench/instructions.txt; echo 'b 2 2' > code; commit
		echo 'b 3 3' > code; commit
		echo 'cat "$2/code" >> "$2/bench/instructions.txt"' > line
		echo '#!/bin/sh' | cat - line > bin/go; chmod +x bin/go`
	if said, err := exec.Command("sh", "-ec", setUp).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	bin, _ := filepath.Abs("bin")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	r, err := new(options).recount(t.Context(), t.Output())
	if err != nil || r.points["b"] != [2]float64{2, 2} {
		t.Errorf("%v, %v", r, err)
	}
}

func TestEveryPointIsRecorded(t *testing.T) {
	recorded, err := readRecord("../..")
	if err != nil {
		t.Fatal(err)
	}
	steps := new(options).countSteps()
	for _, step := range steps {
		if _, ok := recorded.points[step.Name]; !ok {
			t.Errorf("%s lacks %s: run `make instructions UPDATE=1`", recordFile, step.Name)
		}
	}
	if len(recorded.points) != len(steps) {
		t.Errorf("%s has %d points, want %d", recordFile, len(recorded.points), len(steps))
	}
}

// The counted loop has no backoff, and nothing else is changed.
func TestOverlayRemovesTheBackoff(t *testing.T) {
	overlay, err := writeCountingOverlay("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var list struct{ Replace map[string]string }
	if err := json.Unmarshal([]byte(readText(t, overlay)), &list); err != nil {
		t.Fatal(err)
	}
	original, _ := filepath.Abs("../../" + lingerFile)
	before := strings.Split(readText(t, original), "\n")
	added := slices.DeleteFunc(strings.Split(readText(t, list.Replace[original]), "\n"),
		func(line string) bool { return slices.Contains(before, line) })
	words := strings.Fields(strings.Join(added, " "))
	if !slices.Equal(words, []string{"minBackoffNs", "=", "0"}) {
		t.Errorf("the overlay has the lines %q", added)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestCountsAsText(t *testing.T) {
	zeroCopy := countOf(600, 200)
	zeroCopy.Functions = map[string]float64{"kernel.igb_poll": 100, "kernel.xsk_poll": 50,
		"a/b.(*T).f": 300, "a/b.g[go.shape.c/d.E]": 150}
	var b strings.Builder
	c := counts{"zerocopy-1000x64-key": zeroCopy, "udp-1000x64-key": countOf(1000, 250)}
	c.writeProfiles(&b)
	c.writeTables(&b)
	text := strings.Join(strings.Fields(b.String()), " ")
	for _, want := range []string{"by package: 450 75.0 % a/b 150 25.0 % kernel ",
		"1000 64 yes 600 25 % 1000 25 % 0.60 ", "1000 64 yes 200 50 % 250 50 % 0.80 "} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
}
