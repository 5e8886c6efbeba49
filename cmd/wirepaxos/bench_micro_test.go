package main

import (
	"os/exec"
	"testing"

	"wirepaxos/internal/tier"
)

func TestLongBenchMicro(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("go"); err != nil {
		t.Skipf("needs the go command: %v", err)
	}
	s, _ := benched(t, "micro", "--rounds", "2", "--duration", "10ms", "--points", "header.Parse")
	sc := &s.Scenarios[0]
	if len(sc.Micro) == 0 || sc.Skipped != "" {
		t.Fatalf("scenario %+v", sc)
	}
	for _, m := range sc.Micro {
		if len(m.NsPerOp) != 2 || m.NsPerOp[0] <= 0 || m.AllocsPerOp != 0 {
			t.Errorf("%+v", m)
		}
	}
}
