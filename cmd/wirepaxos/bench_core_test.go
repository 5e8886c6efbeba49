package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

func TestBenchCore(t *testing.T) {
	tier.System(t)
	t.Parallel()
	result, profile := filepath.Join(t.TempDir(), "json"), filepath.Join(t.TempDir(), "profile")
	status, stdout, stderr := runProgram(t, "bench", "core", "--size", "1000", "--key", "yes",
		"-o", "16", "--rounds", "2", "--json", result, "--cpuprofile", profile)
	if status != 0 || !strings.Contains(stdout, "A model, not a NIC") {
		t.Fatalf("exit status %d\n%s\n%s", status, stdout, stderr)
	}
	var got struct {
		Results []struct{ Values int }
		Aim     struct{ Bound float64 }
	}
	text, _ := os.ReadFile(result)
	if err := json.Unmarshal(text, &got); err != nil || len(got.Results) != 1 ||
		got.Results[0].Values != 512 || got.Aim.Bound != 2 {
		t.Errorf("%v: %s", err, text)
	}
	if info, err := os.Stat(profile); err != nil || info.Size() == 0 {
		t.Errorf("no profile: %v", err)
	}
}
