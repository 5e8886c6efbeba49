package lua

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// buildDigest builds the program in testdata/digest with more variables in the environment.
func buildDigest(t *testing.T, env ...string) string {
	program := filepath.Join(t.TempDir(), "digest")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", program, "./testdata/digest")
	build.Env = append(os.Environ(), env...)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

// checkDigest compares the command's output with the checksums of level 4. Different results need a
// new feature level.
func checkDigest(t *testing.T, command ...string) {
	t.Helper()
	want, err := os.ReadFile("testdata/digest/level4.txt")
	if err != nil {
		t.Fatal(err)
	}
	got, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, got)
	}
	if string(got) != string(want) {
		wrong := slices.DeleteFunc(strings.Split(string(got), "\n"),
			func(line string) bool { return strings.Contains(string(want), line) })
		t.Errorf("%v has other results:\n%s", command, strings.Join(wrong, "\n"))
	}
}

func TestFloatsWithAndWithoutFMA(t *testing.T) {
	tier.System(t)
	checkDigest(t, buildDigest(t))
	if runtime.GOARCH == "amd64" {
		checkDigest(t, "env", "GODEBUG=cpu.fma=off", buildDigest(t, "GOAMD64=v1"))
	}
}

func TestLongFloatsOnARM64(t *testing.T) {
	tier.Long(t)
	qemu, err := exec.LookPath("qemu-aarch64")
	if err != nil {
		t.Skip("needs qemu-aarch64, from the package qemu-user")
	}
	checkDigest(t, qemu, buildDigest(t, "GOARCH=arm64"))
}
