//go:build system || long

package nic

import (
	"errors"
	"os"
	"testing"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
)

// joiningNIC returns a driver with LRO and hardware GRO, above a virtual function with LRO.
func joiningNIC() *fake {
	on := ethtool.FeatureState{Available: true, Active: true}
	f := fullNIC()
	f.features[lro.feature], f.features[hardwareGRO.feature] = on, on
	f.lowers = map[string]*fake{"vf0": {features: map[string]ethtool.FeatureState{lro.feature: on}}}
	return f
}

func expectJoining(t *testing.T, f *fake, want bool) {
	t.Helper()
	for _, s := range []featureSetting{lro, hardwareGRO, lroBelow("vf0")} {
		if state, _ := s.state(f); state.Active != want {
			t.Errorf("%s is on: %v", s.name(), state.Active)
		}
	}
}

func (w *trial) expectPrepared(t *testing.T, want bool) {
	t.Helper()
	if changed, err := w.prepareXDP(); changed != want || err != nil {
		t.Errorf("changed: %v, %v", changed, err)
	}
}

func (w *trial) expectNoUndoLog(t *testing.T) {
	t.Helper()
	if _, err := os.Stat(w.undoPath("eth7")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the undo log stays: %v", err)
	}
}

// Restore leaves the offloads in the log while a program is attached, and succeeds.
func TestOffloadsComeBackAfterTheProgram(t *testing.T) {
	w := newTrial(t, joiningNIC())
	w.DryRun = true
	w.expectPrepared(t, true)
	w.expectLine(t, "lro/vf0: on -> off")
	expectJoining(t, w.fake, true)
	w.DryRun = false
	must(t, w.tune(recipe()))
	w.expectPrepared(t, true)
	w.expectPrepared(t, false)
	w.program = true
	must(t, w.restore())
	w.expectLine(t, "rx-gro-hw stays off while an XDP program is attached")
	expectJoining(t, w.fake, false)
	w.program = false
	must(t, w.restore())
	expectJoining(t, w.fake, true)
	w.expectNoUndoLog(t)
}

func TestOffloadsThatStayUntouched(t *testing.T) {
	for name, change := range map[string]func(*fake){
		"beside a program": func(f *fake) { f.program = true },
		"fixed": func(f *fake) {
			f.features = map[string]ethtool.FeatureState{hardwareGRO.feature: {Active: true}}
			f.lowers = nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTrial(t, joiningNIC())
			change(w.fake)
			w.expectPrepared(t, false)
			w.expectChanges(t)
			if files, _ := os.ReadDir(w.Undo); len(files)+len(w.lines) > 0 {
				t.Errorf("it has written %v, and said %q", files, w.lines)
			}
		})
	}
}

func TestVirtualFunctionMayGo(t *testing.T) {
	w := newTrial(t, joiningNIC())
	w.expectPrepared(t, true)
	w.lowers["vf0"] = nil
	must(t, w.restore())
	w.expectNoUndoLog(t)
}

// onVeth is a fake with the name of a test's veth.
type onVeth struct{ *fake }

func (onVeth) name() string { return nameA }

func TestDetachUndoesTheOffloadsOfAttach(t *testing.T) {
	o, _ := newNet(t)
	f, former := joiningNIC(), offloadDriver
	offloadDriver = func(*netlink.LinkAttrs) driver { return onVeth{f} }
	defer func() { offloadDriver = former }()
	must(t, Attach(o, nameA))
	expectJoining(t, f, false)
	must(t, Detach(o, nameA))
	expectJoining(t, f, true)
}
