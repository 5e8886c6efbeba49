//go:build system || long

package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// TestLongModel does what `make model` does.
func TestLongModel(t *testing.T) {
	tier.Long(t)
	var told strings.Builder
	err := check(t.Context(), "../../paxos/model", false, &told)
	if errors.Is(err, errMissing) {
		t.Skip(err)
	}
	t.Log("\n" + told.String())
	if err != nil {
		t.Error(err)
	}
}

func TestJudge(t *testing.T) {
	const whole = "State-vector 116 byte, depth reached 39, errors: 0\n   429711 states, stored\n  171.308\ttotal actual memory usage\n"
	const violated = "pan:1: assertion violated (x) (at depth 3)\nWarning: Search not completed\n" +
		"State-vector 116 byte, depth reached 9, errors: 1\n   12 states, stored\n"
	for _, c := range []struct {
		run    run
		output string
		good   bool
	}{
		{holds("paxos", "BALLOTS=3", ""), whole, true},
		{holds("paxos", "BALLOTS=3", ""), violated, false},
		{holds("paxos", "BALLOTS=3", ""), "error: max search depth too small\n" + whole, false},
		{holds("paxos", "BALLOTS=3", ""), "Warning: Search not completed\n" + whole, false},
		{breaks("paxos", "BALLOTS=2", "OWN_VALUE"), violated, true},
		{breaks("paxos", "BALLOTS=2", "OWN_VALUE"), whole, false},
		{breaks("paxos", "BALLOTS=2", "OWN_VALUE"), strings.Replace(violated, "assertion violated",
			"invalid end state", 1), false},
	} {
		f := found{output: c.output}
		if err := f.read(); err != nil {
			t.Fatal(err)
		}
		if err := f.judge(c.run); (err == nil) != c.good {
			t.Errorf("%v: %v in\n%s", c.run, err, c.output)
		}
	}
	f := found{output: whole}
	if err := f.read(); err != nil || f.states != 429711 || f.depth != 39 || f.memoryMB != 171 {
		t.Errorf("%+v, %v", f, err)
	}
	if err := (&found{output: "pan: out of memory\n"}).read(); err == nil {
		t.Error("no numbers, no complaint")
	}
}

func TestEachMacroOfTheModelsIsTried(t *testing.T) {
	tried := map[string]bool{}
	for _, r := range runs {
		for _, macro := range r.macros() {
			name, _, _ := strings.Cut(macro, "=")
			tried[r.model+" "+name] = true
		}
	}
	files, err := filepath.Glob("../../paxos/model/*.pml")
	if err != nil || len(files) != 4 {
		t.Fatalf("%d models, want 4: %v", len(files), err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		model := strings.TrimSuffix(filepath.Base(file), ".pml")
		for _, found := range regexp.MustCompile(`(?m)^#ifn?def (\w+)`).FindAllSubmatch(text, -1) {
			if macro := string(found[1]); !tried[model+" "+macro] {
				t.Errorf("%s is in %s, and no run tries it", macro, file)
			}
		}
	}
}
