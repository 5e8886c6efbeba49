package aesgcm

import (
	"crypto/fips140"
	"encoding/hex"
	"os"
	"os/exec"
	"testing"
)

// The cipher gives the result of test case 2 of GCM's specification, also in the strict FIPS mode.
func TestKnownAnswer(t *testing.T) {
	const want = "0388dace60b6a392f328c2b971b2fe78" + "ab6e47d42cec13bdf53a67b21257bddf"
	zeros := make([]byte, 16)
	if got := hex.EncodeToString(New(zeros).Seal(nil, zeros[:12], zeros, nil)); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if fips140.Enforced() {
		return
	}
	strict := exec.Command(os.Args[0], "-test.run=^TestKnownAnswer$")
	strict.Env = append(os.Environ(), "GODEBUG=fips140=only")
	out, err := strict.CombinedOutput()
	if err != nil {
		t.Errorf("with fips140=only: %v\n%s", err, out)
	}
}
