package vmclock

import (
	"path/filepath"
	"testing"

	"wirepaxos/paxos/internal/shell/vmclock/vmclocktest"
)

func TestOnlyAResumptionEndsAGeneration(t *testing.T) {
	device := vmclocktest.New(t, true)
	page := Map(device.Path)
	first := page.Generation()
	if device.Migrate(); first.HasEnded() {
		t.Error("a migration has ended it")
	}
	if device.Resume(); !first.HasEnded() {
		t.Error("it goes on after a resumption")
	}
	if page.Generation().HasEnded() {
		t.Error("the next one has ended too")
	}
}

func TestMachinesWithoutACounter(t *testing.T) {
	for _, path := range []string{vmclocktest.New(t, false).Path, "/dev/zero",
		filepath.Join(t.TempDir(), "missing")} {
		if page := Map(path); page != nil || page.Generation().HasEnded() {
			t.Errorf("%s has a counter", path)
		}
	}
}
