package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// simulator is the program that is built for each mutant.
const simulator = "./tools/mutants/seeds"

// bench builds mutants and runs them in the simulator.
type bench struct {
	dir     string // for all files that it writes
	timeout time.Duration

	schemata  string          // the path of their overlay
	shared    map[string]bool // the mutants that the schemata contain
	unchanged string          // the simulator of the schemata, with no mutant selected
}

// share writes the schemata of the mutants.
func (b *bench) share(all []mutant) error {
	s, err := combine(os.DirFS("."), all)
	if err != nil {
		return err
	}
	b.shared = s.contains
	b.schemata, err = b.writeOverlay(s.files)
	return err
}

// flags returns the flags with which the go command builds a mutant.
func (b *bench) flags(m *mutant) ([]string, error) {
	if b.shared[m.name] {
		selection := fmt.Sprintf("-ldflags=-w -X %s.Name=%s", selectorPackage, m.name)
		return []string{"-overlay", b.schemata, selection}, nil
	}
	files, err := m.apply(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	overlay, err := b.writeOverlay(files)
	return []string{"-overlay", overlay}, err
}

// outcome is what the simulator found in the seeds of a mutant.
type outcome struct {
	caughtBy string // a checker, "panic", or a test; "": the mutant survived
	profile  string // the last that ran; "": a test ran
	seed     int    // the last that ran
	seeds    int    // that ran
	took     time.Duration
	timedOut bool
}

func (o *outcome) String() string {
	switch {
	case o.profile == "" && o.caughtBy != "":
		return "caught by " + o.caughtBy
	case o.profile == "":
		return "SURVIVED its test"
	case o.caughtBy != "":
		return fmt.Sprintf("caught by %s, profile %s, seed %d, after %d seeds and %.0f s",
			o.caughtBy, o.profile, o.seed, o.seeds, o.took.Seconds())
	case o.timedOut:
		return fmt.Sprintf("SURVIVED: profile %s timed out (-timeout)", o.profile)
	}
	return fmt.Sprintf("SURVIVED %d seeds, %.0f s", o.seeds, o.took.Seconds())
}

// judge runs a mutant. What catches it counts only if the unchanged program passes there.
func (b *bench) judge(ctx context.Context, m *mutant) (outcome, error) {
	o, err := b.runMutant(ctx, m)
	if err != nil || o.caughtBy == "" {
		return o, err
	}
	var control outcome
	if m.test.name != "" {
		control, err = b.runTest(ctx, m.test, "-overlay", b.schemata)
	} else {
		control, err = b.simulate(ctx, b.unchanged, o.profile, o.seed, o.seed)
	}
	if err == nil && (control.caughtBy != "" || control.timedOut) {
		err = fmt.Errorf("mutant %s: the unchanged program fails too: %v", m.name, &control)
	}
	return o, err
}

// runMutant builds a mutant and runs its profiles in turn until one catches it.
func (b *bench) runMutant(ctx context.Context, m *mutant) (total outcome, err error) {
	flags, err := b.flags(m)
	if err != nil {
		return total, err
	}
	if m.test.name != "" {
		return b.runTest(ctx, m.test, flags...)
	}
	binary := filepath.Join(b.dir, m.name+".sim")
	defer os.Remove(binary) // 70 of them would fill the disk
	if err := build(ctx, append(flags, "-o", binary, simulator)...); err != nil {
		return total, fmt.Errorf("mutant %s: %w", m.name, err)
	}
	for _, profile := range m.profiles {
		o, err := b.simulate(ctx, binary, profile, 1, m.seeds)
		o.seeds, o.took = o.seeds+total.seeds, o.took+total.took
		total = o
		if err != nil || o.caughtBy != "" {
			return total, err
		}
	}
	return total, nil
}

// runTest runs a test with flags of go test. A test that neither passes nor fails is an error: it
// does not build, is skipped, or does not exist.
func (b *bench) runTest(ctx context.Context, t test, flags ...string) (o outcome, err error) {
	pattern := "^" + strings.ReplaceAll(t.name, "/", "$/^") + "$"
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"test", "-v", "-vet=off"}, flags,
		[]string{"-timeout", b.timeout.String(), "-run", pattern, "./" + t.folder})...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	text, failure := cmd.CombinedOutput()
	switch {
	case bytes.Contains(text, []byte("--- FAIL: "+t.name+" ")):
		o.caughtBy = t.name + " in " + t.folder
	case !bytes.Contains(text, []byte("--- PASS: "+t.name+" ")):
		err = fmt.Errorf("%v gives no result (%v)\n%s", cmd, failure, text)
	}
	return o, err
}

// check compiles the schemata, and each mutant that they lack.
func (b *bench) check(ctx context.Context, all []mutant) error {
	errs := []error{compile(ctx, []string{"-overlay", b.schemata}, all...)}
	for _, m := range all {
		if b.shared[m.name] {
			continue
		}
		flags, err := b.flags(&m)
		if err != nil {
			return err
		}
		if err := compile(ctx, flags, m); err != nil {
			errs = append(errs, fmt.Errorf("mutant %s: %w", m.name, err))
		}
	}
	return errors.Join(errs...)
}

// compile builds the packages that the mutants change.
func compile(ctx context.Context, flags []string, all ...mutant) error {
	args := append(flags, "-o", os.DevNull)
	for _, m := range all {
		for _, e := range m.edits {
			if p := "./" + path.Dir(e.path); !slices.Contains(args, p) {
				args = append(args, p)
			}
		}
	}
	return build(ctx, args...)
}

// writeOverlay writes changed files, and the list of them for -overlay.
func (b *bench) writeOverlay(files map[string]string) (list string, err error) {
	dir, err := os.MkdirTemp(b.dir, "overlay")
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, text := range files {
		changed := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[name] = changed
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	list = filepath.Join(dir, "overlay.json")
	return list, os.WriteFile(list, text, 0o600)
}

func build(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", append([]string{"build", "-ldflags=-w"}, args...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, text)
	}
	return nil
}

// simulate runs the seeds first to last of a profile, until one fails.
func (b *bench) simulate(ctx context.Context, binary, profile string,
	first, last int) (o outcome, err error) {
	start := time.Now()
	limited, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	cmd := exec.CommandContext(limited, binary, "-profile", profile, "-first", fmt.Sprint(first),
		"-last", fmt.Sprint(last))
	cmd.Env = append(os.Environ(), "GOGC=400")
	text, failure := cmd.CombinedOutput()
	o = outcome{profile: profile, took: time.Since(start), timedOut: limited.Err() != nil}
	for line := range strings.Lines(string(text)) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch word {
		case "seed":
			o.seed, o.seeds = first+o.seeds, o.seeds+1
		case "failed":
			o.caughtBy = rest
		case "panic:", "fatal":
			o.caughtBy = "panic"
		}
	}
	if !o.timedOut && (failure == nil) != (o.caughtBy == "") {
		return o, fmt.Errorf("%v gives no result (%v)\n%s", cmd, failure, text)
	}
	return o, ctx.Err()
}
