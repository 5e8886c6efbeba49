//go:build system || long

package main

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// fake returns a script in place of the simulator.
func fake(t *testing.T, script string) (b *bench, binary string) {
	t.Helper()
	dir := t.TempDir()
	binary = filepath.Join(dir, "wirepaxos")
	text := "#!/bin/sh\n" + script + "\n"
	if err := os.WriteFile(binary, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return &bench{dir: dir, timeout: 10 * time.Second}, binary
}

func TestSimulate(t *testing.T) {
	for _, x := range []struct {
		name, script string
		want         outcome
		err          string
	}{
		{"pass", `echo seed 5; echo seed 6`, outcome{seed: 6, seeds: 2}, ""},
		{"failure", `echo seed 5; echo failed order; exit 1`,
			outcome{caughtBy: "order", seed: 5, seeds: 1}, ""},
		{"panic", `echo seed 5; echo 'panic: index' >&2; exit 2`,
			outcome{caughtBy: "panic", seed: 5, seeds: 1}, ""},
		{"error", `echo 'no such profile' >&2; exit 2`, outcome{}, "no such profile"},
		{"failure without a result", `echo seed 5; exit 1`, outcome{}, "gives no result"},
	} {
		t.Run(x.name, func(t *testing.T) {
			b, binary := fake(t, x.script)
			o, err := b.simulate(t.Context(), binary, "calm", 5, 6)
			if x.err != "" {
				if err == nil || !strings.Contains(err.Error(), x.err) {
					t.Fatalf("error %v, want %q", err, x.err)
				}
				return
			}
			o.took, x.want.profile = 0, "calm"
			if err != nil || o != x.want {
				t.Errorf("%+v (%v), want %+v", o, err, x.want)
			}
		})
	}
}

func TestSimulateTimesOut(t *testing.T) {
	b, binary := fake(t, "exec sleep 60")
	b.timeout = 100 * time.Millisecond
	if o, err := b.simulate(t.Context(), binary, "calm", 5, 6); err != nil || !o.timedOut {
		t.Errorf("%+v (%v)", o, err)
	}
}

// Only a test that fails catches a mutant. One that does not run proves nothing.
func TestRunTest(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"go.mod": "module m\n", "m_test.go": `package m
import "testing"
func TestPasses(t *testing.T) {}
func TestSkips(t *testing.T) { t.Skip("for the test") }
func TestParts(t *testing.T) { t.Run("fails", func(t *testing.T) { t.Fail() }) }
`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b := &bench{timeout: time.Hour}
	for name, want := range map[string]string{
		"TestPasses": "SURVIVED", "TestParts/fails": "caught by TestParts/fails",
		"TestSkips": "no result", "TestParts/missing": "no result",
	} {
		o, err := b.runTest(t.Context(), test{".", name})
		said := o.String()
		if err != nil {
			said = err.Error()
		}
		if !strings.Contains(said, want) {
			t.Errorf("%s: %s, want %q", name, said, want)
		}
	}
}

// A test that fails with and without a mutant has not caught it.
func TestBrokenTestCatchesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"go.mod": "module m\n",
		"m_test.go": "package m\nimport \"testing\"\nfunc TestA(t *testing.T) { t.Fail() }\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b := &bench{dir: t.TempDir(), timeout: time.Hour}
	_, err := b.judge(t.Context(), &mutant{name: "a", test: test{".", "TestA"}})
	if err == nil || !strings.Contains(err.Error(), "fails too") {
		t.Errorf("the error is %v", err)
	}
}

func TestSampleFollowsItsSeed(t *testing.T) {
	all := make([]mutant, 300)
	for i := range all {
		all[i].seeds = i
	}
	a, again, b := sample(all, 9, "a"), sample(all, 9, "a"), sample(all, 9, "b")
	if len(a) != 9 || !reflect.DeepEqual(a, again) || reflect.DeepEqual(a, b) {
		t.Errorf("the samples are %v, %v and %v", a, again, b)
	}
}
