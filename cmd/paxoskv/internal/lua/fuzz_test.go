package lua

import (
	"os"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// FuzzScript looks for scripts that panic, hang or are not deterministic.
func FuzzScript(f *testing.F) {
	for _, name := range []string{"testdata/scripts.lua", "testdata/hostile.lua"} {
		data, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		for line := range strings.Lines(string(data)) {
			text, _, _ := strings.Cut(line, " -->")
			f.Add(strings.TrimSpace(text))
		}
	}
	// Results that would have no end, or no end in time, if each table were shown in full.
	f.Add("return _G")
	f.Add("local t = {} t[t] = t return t")
	f.Add("local t = {} for i = 1, 100 do t = {t, t} end return t")
	env := NewEnvironment()
	run := &Run{env: env, Level: feature.Highest}
	f.Fuzz(func(t *testing.T, text string) {
		first := doSteps(env, run, text, 20_000)
		if strings.Contains(first, "internal error") {
			t.Fatal(first)
		}
		again := doSteps(env, &Run{env: env, Level: feature.Highest}, text, 20_000)
		if again != first {
			t.Fatalf("%q, then %q", first, again)
		}
	})
}
