//go:build system || long

package nic

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/safchain/ethtool"
	"golang.org/x/sys/unix"
)

// fullNIC returns a driver with every setting that Tune knows.
func fullNIC() *fake {
	return &fake{
		channels: queues(4, 8),
		ring: &ethtool.Ring{RxPending: 256, TxPending: 512, RxMaxPending: 4096,
			TxMaxPending: 4096},
		coalesce: &ethtool.Coalesce{RxCoalesceUsecs: 50, TxCoalesceUsecs: 60,
			UseAdaptiveRxCoalesce: 1, RxMaxCoalescedFrames: 77},
		features: map[string]ethtool.FeatureState{
			stripTags.feature:  {Available: true, Active: true},
			vlanFilter.feature: {Available: true, Active: true}},
		files: map[string]string{"napi_defer_hard_irqs": "0", "gro_flush_timeout": "0"},
		irqs:  map[int]string{30: "0-3", 31: "2", 32: "0-1", 33: "1-3"}, managed: []int{33},
		host: host("0-3", ""),
	}
}

// settingsOf returns everything about a fake that Restore must put back.
func settingsOf(f *fake) string {
	return fmt.Sprint(*f.channels, *f.ring, *f.coalesce, f.features, f.files, f.irqs)
}

func everything() *Tuning {
	t := &Tuning{Queues: new(uint32(2)), RxRing: new(uint32(1024)), TxRing: new(uint32(1024)),
		CoalesceUsecs: new(uint32(0)), KeepTags: true, LoopCores: []int{2, 3}}
	t.BusyPolling()
	return t
}

// Tune changes one value at a time and leaves the others alone. Restore puts all back, the last
// change first.
func TestTuneAndRestore(t *testing.T) {
	f := fullNIC()
	w := newTrial(t, f)
	must(t, w.tune(everything()))
	w.expectChanges(t, "coalesce", "coalesce", "coalesce", "queues", "ring", "ring", "feature",
		"feature", "file napi_defer_hard_irqs=2", "file gro_flush_timeout=200000", "irq 30=0-1",
		"irq 31=0-1")
	if f.channels.CombinedCount != 2 || f.ring.RxPending != 1024 || f.ring.TxPending != 1024 ||
		f.ring.RxMaxPending != 4096 || f.features[stripTags.feature].Active ||
		f.features[vlanFilter.feature].Active ||
		*f.coalesce != (ethtool.Coalesce{RxMaxCoalescedFrames: 77}) {
		t.Error(settingsOf(f))
	}
	w.expectLine(t, "coalesce/adaptive-tx: 0 already")
	w.expectLine(t, "queues: rx 0 tx 0 combined 4 -> rx 0 tx 0 combined 2")
	w.expectLine(t, "irq/31: 2 -> 0-1")
	w.expectLine(t, "irq/33 is skipped", "the kernel places this interrupt itself", "another core")
	must(t, w.restore())
	if got, want := settingsOf(f), settingsOf(fullNIC()); got != want {
		t.Errorf("restored\n%s\nwant\n%s", got, want)
	}
	if last := f.did[len(f.did)-1]; last != "coalesce" {
		t.Errorf("restored last: %s, want the first change", last)
	}
	must(t, w.restore())
	w.expectLine(t, "no setting was changed")
}

// spy calls a function before each change of the queues.
type spy struct {
	*fake
	before func()
}

func (s *spy) SetChannels(name string, c ethtool.Channels) (ethtool.Channels, error) {
	s.before()
	return s.fake.SetChannels(name, c)
}

func TestOldValuesAreSavedBeforeTheFirstChange(t *testing.T) {
	w := newTrial(t, fullNIC())
	saved := 0
	w.job.driver = &spy{fake: w.fake, before: func() {
		undo, err := readUndoLog(w.undoPath("eth7"))
		if err == nil && undo != nil {
			saved = len(undo.Old)
		}
	}}
	must(t, w.tune(everything()))
	if saved != 8 { // all but the deferral and the interrupts, which depend on the queues
		t.Errorf("%d values were saved before the first change", saved)
	}
}

// A second Tune, also after a crash in the middle of the first, does not replace the saved values.
func TestFirstOldValueStays(t *testing.T) {
	f := fullNIC()
	w := newTrial(t, f)
	must(t, w.tune(&Tuning{RxRing: new(uint32(1024))}))
	must(t, w.tune(&Tuning{RxRing: new(uint32(2048)), GroFlushTimeout: new(time.Duration)}))
	if f.ring.RxPending != 2048 {
		t.Fatalf("ring %d", f.ring.RxPending)
	}
	must(t, w.restore())
	if f.ring.RxPending != 256 {
		t.Fatalf("ring restored to %d", f.ring.RxPending)
	}
	// The crash: the ring was saved and not changed.
	undo := w.newUndoLog(w.link)
	undo.add(ringRx.name(), "256")
	undo.add(deferIRQs.name(), "0")
	must(t, writeUndoLog(undo))
	f.files["napi_defer_hard_irqs"] = "9"
	must(t, w.restore())
	if f.files["napi_defer_hard_irqs"] != "0" || f.ring.RxPending != 256 {
		t.Error(settingsOf(f))
	}
}

func TestDryRun(t *testing.T) {
	w := newTrial(t, fullNIC())
	w.DryRun = true
	must(t, w.tune(everything()))
	w.expectChanges(t)
	w.expectLine(t, "ring/rx: 256 -> 1024")
	if left, err := os.ReadDir(w.Undo); err != nil || len(left) != 0 {
		t.Errorf("wrote %v, %v", left, err)
	}
}

// Tune skips what the driver does not have. If the driver refuses a change, Tune makes the others
// and fails; Restore works afterwards.
func TestRefusals(t *testing.T) {
	f := &fake{files: map[string]string{"gro_flush_timeout": "0"},
		features: map[string]ethtool.FeatureState{stripTags.feature: {Active: true}}}
	w := newTrial(t, f)
	must(t, w.tune(&Tuning{Queues: new(uint32(2)), RxRing: new(uint32(64)),
		CoalesceUsecs: new(uint32(1)), DeferHardIRQs: new(uint32(2)), KeepTags: true,
		LoopCores: []int{1}}))
	for _, word := range []string{"queues", "ring/rx", "coalesce/rx-usecs", "napi_defer_hard_irqs",
		"rx-vlan-offload", "irq affinity"} {
		w.expectLine(t, word+" is skipped")
	}
	must(t, w.restore())

	f = fullNIC()
	w = newTrial(t, f)
	f.refuses = map[string]error{"queues": unix.EBUSY}
	err := w.tune(&Tuning{Queues: new(uint32(1)), LoopCores: []int{3}})
	if !errors.Is(err, ErrPartly) {
		t.Fatal(err)
	}
	expect(t, err, "1 refused", "nic restore eth7")
	w.expectLine(t, "queues stays", "busy")
	if f.irqs[30] != "0-2" {
		t.Fatalf("the other changes were not made: %v", f.irqs)
	}
	must(t, w.restore())
	if got, want := settingsOf(f), settingsOf(fullNIC()); got != want {
		t.Errorf("restored\n%s\nwant\n%s", got, want)
	}
}

// virtio_net always filters VLANs: the id has to be registered.
func TestFixedVLANFilter(t *testing.T) {
	w := newTrial(t, &fake{features: map[string]ethtool.FeatureState{
		vlanFilter.feature: {Active: true, NeverChanged: true}}})
	must(t, w.tune(&Tuning{KeepTags: true}))
	w.expectChanges(t)
	w.expectLine(t, "rx-vlan-filter is skipped", "it is fixed", "register", "type vlan id")
}

func TestTuneBounds(t *testing.T) {
	w := newTrial(t, fullNIC())
	expect(t, w.tune(&Tuning{Queues: new(uint32(9))}), "at most 8, not 9")
	expect(t, w.tune(&Tuning{TxRing: new(uint32(8192)), Queues: new(uint32(1))}), "ring/tx",
		"at most 4096, not 8192")
	w.expectChanges(t)
	expect(t, Tune(w.Options, "nonexistent0", Tuning{}), "say what to set")
	expect(t, Tune(w.Options, "nonexistent0", Tuning{Queues: new(uint32(0))}), "--queues 0")
	expect(t, Tune(w.Options, "nonexistent0", Tuning{Queues: new(uint32(1))}), "nonexistent0",
		"does not exist")
}

// Restore ignores an undo log from before a reboot, or of another interface, and removes it.
func TestUndoLogOfAnother(t *testing.T) {
	for name, spoil := range map[string]func(*undoLog){
		"boot": func(u *undoLog) { u.Boot = "another" }, "index": func(u *undoLog) { u.Index = 99 },
		"namespace": func(u *undoLog) { u.Namespace++ },
	} {
		w := newTrial(t, fullNIC())
		undo := w.newUndoLog(w.link)
		undo.add(ringRx.name(), "64")
		spoil(undo)
		must(t, writeUndoLog(undo))
		must(t, w.restore())
		w.expectLine(t, "old settings are dropped")
		w.expectChanges(t)
		if undo, err := readUndoLog(w.undoPath("eth7")); undo != nil || err != nil {
			t.Errorf("%s: the log is still there: %v, %v", name, undo, err)
		}
	}
	w := newTrial(t, fullNIC())
	must(t, os.WriteFile(w.undoPath("eth7"), []byte("{"), 0o600))
	expect(t, w.restore(), "eth7", "remove it")
}

// For each setting and each reason to refuse it: Tune says which one and why, makes the other
// changes, and keeps no old value of it.
func TestEachRefusal(t *testing.T) {
	const all = 12
	for _, k := range []struct {
		kind   string
		names  []string // settings of that kind that everything changes
		advice map[error]string
	}{
		{"queues", []string{"queues"}, map[error]string{unix.EINVAL: "AF_XDP socket",
			unix.EBUSY: "AF_XDP socket"}},
		{"ring", []string{"ring/rx", "ring/tx"}, map[error]string{unix.EINVAL: "powers of two",
			unix.ENOMEM: "powers of two", unix.EBUSY: "end the roles"}},
		{"coalesce", []string{"coalesce/adaptive-rx", "coalesce/rx-usecs", "coalesce/tx-usecs"},
			map[error]string{unix.EINVAL: "both directions", unix.EBUSY: "end the roles"}},
		{"feature", []string{"rx-vlan-offload", "rx-vlan-filter"}, map[error]string{unix.EBUSY: "end the roles"}},
		{"file", []string{"napi_defer_hard_irqs", "gro_flush_timeout"},
			map[error]string{unix.EBUSY: "end the roles", unix.EPERM: "run as root"}},
		{"irq", []string{"irq/30", "irq/31"}, map[error]string{unix.ENOSPC: "interrupt vector",
			unix.EBUSY: "end the roles"}},
	} {
		for _, errno := range []error{unix.EOPNOTSUPP, unix.EINVAL, unix.EBUSY, unix.EPERM,
			unix.ENOSPC, unix.ENOMEM} {
			t.Run(fmt.Sprintf("%s %v", k.kind, errno), func(t *testing.T) {
				f := fullNIC()
				f.refuses = map[string]error{k.kind: errno}
				w := newTrial(t, f)
				err := w.tune(everything())
				// These say that the setting can never be changed, which is no failure.
				never := errno == unix.EOPNOTSUPP || errno == unix.EPERM && k.kind == "irq"
				if errors.Is(err, ErrPartly) == never || !never &&
					!strings.Contains(err.Error(), fmt.Sprintf("%d refused", len(k.names))) {
					t.Error(err)
				}
				for _, name := range k.names {
					if never {
						w.expectLine(t, name+" is skipped: the driver refuses it")
					} else {
						w.expectLine(t, name+" stays", errno.Error(), k.advice[errno])
					}
				}
				undo, err := readUndoLog(w.undoPath("eth7"))
				must(t, err)
				for _, name := range k.names {
					if undo.has(name) {
						t.Errorf("the old value of %s is kept, and it was not changed", name)
					}
				}
				if len(undo.Old) != all-len(k.names) {
					t.Errorf("kept %v, want %d values", undo.Old, all-len(k.names))
				}
				must(t, w.restore())
				if got, want := settingsOf(f), settingsOf(fullNIC()); got != want {
					t.Errorf("restored\n%s\nwant\n%s", got, want)
				}
			})
		}
	}
}

// Restore goes on after a refusal and keeps only the refused values, for the next try.
func TestRestoreGoesOn(t *testing.T) {
	for _, kind := range []string{"queues", "ring", "coalesce", "feature", "file", "irq"} {
		f := fullNIC()
		w := newTrial(t, f)
		must(t, w.tune(everything()))
		f.refuses = map[string]error{kind: unix.EBUSY}
		expect(t, w.restore(), "not everything could be done", "try again")
		undo, err := readUndoLog(w.undoPath("eth7"))
		must(t, err)
		if undo == nil || len(undo.Old) == 0 || len(undo.Old) > 3 {
			t.Errorf("%s: kept %+v", kind, undo)
		}
		f.refuses = nil
		must(t, w.restore())
		if got, want := settingsOf(f), settingsOf(fullNIC()); got != want {
			t.Errorf("%s: restored\n%s\nwant\n%s", kind, got, want)
		}
	}
}

// ENODEV says that the interface is gone, not that the driver lacks the setting.
func TestInterfaceGone(t *testing.T) {
	f := fullNIC()
	f.refuses = map[string]error{"ring": unix.ENODEV}
	w := newTrial(t, f)
	expect(t, w.tune(&Tuning{RxRing: new(uint32(512))}), "1 refused")
	w.expectLine(t, "ring/rx stays 256", "the interface is gone")
}

// The name of each setting, as it stands in undo logs, leads back to it.
func TestSettingOf(t *testing.T) {
	rule := ruleSetting{place: 7, rule: Rule{UDPPort: 1}}
	for _, s := range append(settings, irqSetting(30), rule) {
		got, err := settingOf(s.name())
		if err != nil || reflect.TypeOf(got) != reflect.TypeOf(s) || got.name() != s.name() {
			t.Errorf("%s: %v, %v", s.name(), got, err)
		}
	}
	for _, name := range []string{"rule/x", "rule/7", "rule/7/nonsense", "irq/x", "irq/-1",
		"colour"} {
		if s, err := settingOf(name); err == nil {
			t.Errorf("%s: %v", name, s)
		}
	}
}

// host has up to eight cores. Neighbours are siblings, and a NUMA node has four cores.
func host(online, isolated string) fstest.MapFS {
	const dir = "sys/devices/system/cpu/"
	files := fstest.MapFS{dir + "online": {Data: []byte(online + "\n")},
		dir + "isolated": {Data: []byte(isolated + "\n")}}
	for id := range 8 {
		core := fmt.Sprint(dir, "cpu", id)
		files[fmt.Sprint(core, "/node", id/4)] = &fstest.MapFile{}
		files[core+"/topology/thread_siblings_list"] = &fstest.MapFile{
			Data: fmt.Appendf(nil, "%d-%d\n", id&^1, id|1)}
	}
	return files
}

func TestInterruptLeavesItsOnlyCore(t *testing.T) {
	for _, c := range []struct {
		online, isolated string
		node             int
		want, line       string
	}{
		{"0-7", "", -1, "0-1,4-7", "->"}, {"0-7", "", 1, "4-7", "->"}, {"0-7", "1-7", 1, "0", "->"},
		{"2-3", "3", 0, "3", "->"}, {"2", "", 0, "2", "leaves no core"},
	} {
		w := newTrial(t, &fake{irqs: map[int]string{30: "2"}, node: c.node,
			host: host(c.online, c.isolated)})
		must(t, w.tune(&Tuning{LoopCores: []int{2}}))
		w.expectLine(t, "irq/30", c.line)
		if w.irqs[30] != c.want || len(w.lines) != 1 {
			t.Errorf("%+v: it is on %s: %q", c, w.irqs[30], w.lines)
		}
	}
}

func TestTuneWarnsOfIRQBalance(t *testing.T) {
	w := newTrial(t, fullNIC())
	w.host["proc/77/comm"] = &fstest.MapFile{Data: []byte("irqbalance\n")}
	must(t, w.tune(&Tuning{LoopCores: []int{2}}))
	w.expectLine(t, "systemctl stop irqbalance")
}

func TestQueuesBusyWithRDMA(t *testing.T) {
	for driver, want := range map[string]string{"ice": "irdma", "igb": "AF_XDP socket"} {
		w := newTrial(t, &fake{driver: driver, channels: queues(4, 4), refuse: unix.EBUSY})
		expect(t, w.tune(&Tuning{Queues: new(uint32(1))}), "1 refused")
		w.expectLine(t, "queues stays", want)
	}
}

// i40e resets its coalescing with the number of queues, after Tune has found it to be right.
func TestCoalescingOutlastsNewQueues(t *testing.T) {
	f := &fake{driver: "i40e", channels: queues(4, 4), coalesce: &ethtool.Coalesce{}}
	w := newTrial(t, f)
	w.job.driver = &spy{f, func() { f.coalesce.RxCoalesceUsecs = 50 }}
	must(t, w.tune(&Tuning{Queues: new(uint32(1)), CoalesceUsecs: new(uint32(0))}))
	tuned := f.coalesce.RxCoalesceUsecs
	must(t, w.restore())
	if tuned != 0 || f.coalesce.RxCoalesceUsecs != 0 {
		t.Errorf("rx-usecs is %d, and after Restore %d, want 0", tuned, f.coalesce.RxCoalesceUsecs)
	}
	f.refuses = map[string]error{"coalesce": unix.EINVAL}
	expect(t, w.tune(&Tuning{Queues: new(uint32(1))}), "1 refused")
}
