//go:build system || long

package nic

import (
	"os"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"wirepaxos/internal/vethtest"
)

func rename(t *testing.T, from, to string) {
	t.Helper()
	link := vethtest.Link(t, from)
	must(t, netlink.LinkSetDown(link))
	must(t, netlink.LinkSetName(link, to))
}

func deferInterrupts(t *testing.T, o Options, name string) {
	t.Helper()
	var tuning Tuning
	deferAnyway(&tuning)
	must(t, Tune(o, name, tuning))
}

// expectRestored restores an interface whose interrupts are deferred.
func expectRestored(t *testing.T, o Options, name string) {
	t.Helper()
	if sysfsFile(t, name, "gro_flush_timeout") == "0" || list(t, o, name).Changed == 0 {
		t.Fatalf("%s is not tuned, or the list does not say so", name)
	}
	must(t, Restore(o, name))
	if got := sysfsFile(t, name, "gro_flush_timeout"); got != "0" {
		t.Errorf("gro_flush_timeout of %s stays %s", name, got)
	}
}

// The old settings follow an interface, also if another one takes its name.
func TestRestoreAfterRenaming(t *testing.T) {
	o, _ := newNet(t)
	deferInterrupts(t, o, nameA)
	rename(t, nameA, "lan0")
	rename(t, nameB, nameA)
	must(t, Restore(o, nameA))
	deferInterrupts(t, o, nameA)
	expectRestored(t, o, "lan0")
	expectRestored(t, o, nameA)
	left, err := os.ReadDir(o.Undo)
	if err != nil || len(left) != 1 {
		t.Errorf("beside the lock there are logs: %v, %v", left, err)
	}
}

func TestRestoreInAnotherNamespace(t *testing.T) {
	o, _ := newNet(t)
	deferInterrupts(t, o, nameA)
	home, err := netns.Get()
	must(t, err)
	defer home.Close()
	other, err := netns.New() // the test's thread is locked, and enters it
	must(t, err)
	defer other.Close()
	defer func() { must(t, netns.Set(home)) }()
	must(t, netns.Set(home))
	must(t, netlink.LinkSetNsFd(vethtest.Link(t, nameA), int(other)))
	must(t, netns.Set(other))
	expectRestored(t, o, nameA)
}
