package control

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestPermitEndsWithItsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Permit
		p.Report(Bootstrap{State: BootstrapExists})
		p.ask(false)
		p.Report(Bootstrap{State: BootstrapWaits})
		if p.IsGiven() {
			t.Error("a request that was refused gives the permission")
		}
		p.ask(false)
		if !p.IsGiven() {
			t.Error("a request does not give the permission")
		}
		time.Sleep(PermitFor)
		if p.IsGiven() {
			t.Error("the permission outlasts the requests")
		}
	})
}

func TestOnlyItsOwnerReadsACapture(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "old"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"new", "old"} {
		file, err := createPrivate(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if info, err := file.Stat(); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the %s file is %v, %v", name, info.Mode(), err)
		}
	}
}
