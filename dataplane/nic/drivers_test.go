//go:build system || long

package nic

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/safchain/ethtool"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// models turn a fake into a real driver on Debian 12's kernel. Each quirk names its place in the
// source of Linux 6.1, below drivers/net/ethernet.
var models = map[string]func(f *fake){
	"mlx5_core": func(f *fake) { // netdev.Polling knows that it has no NAPI id for zero-copy
		f.own(8, 256, adaptive(8))
	},
	"ice": func(f *fake) {
		f.own(32, 2048, adaptive(50))
		f.needsKey = true            // ice_get_rss_key in ice_main.c
		f.coalesces = unlessAdaptive // ice_set_rc_coalesce in ice_ethtool.c
	},
	"i40e": func(f *fake) {
		f.maxRSS = 64 // rss_size_max in i40e_main.c
		f.own(96, 512, adaptive(50))
		f.coalesces = unlessAdaptive                    // __i40e_set_coalesce in i40e_ethtool.c
		f.reset = func() { *f.coalesce = adaptive(50) } // i40e_alloc_rings in i40e_main.c
	},
	"ixgbe":                func(f *fake) { ixgbe(f, 8) },
	"ixgbe with 32 queues": func(f *fake) { ixgbe(f, 32) },
	"igc": func(f *fake) {
		f.own(4, 128, ethtool.Coalesce{RxCoalesceUsecs: 3, TxCoalesceUsecs: 3})
		f.coalesces = func(old ethtool.Coalesce, c *ethtool.Coalesce) bool {
			keepsTx := c.TxCoalesceUsecs == old.TxCoalesceUsecs // igc_ethtool_set_coalesce
			c.TxCoalesceUsecs = c.RxCoalesceUsecs
			return keepsTx
		}
	},
	"igb": func(f *fake) {
		f.own(8, 128, ethtool.Coalesce{RxCoalesceUsecs: 3})
		f.coalesces = withoutTx // igb_set_coalesce in igb_ethtool.c
	},
	"bnxt_en": func(f *fake) {
		f.own(8, 128, ethtool.Coalesce{RxCoalesceUsecs: 6, TxCoalesceUsecs: 28})
		f.reset = f.resetInterrupts // bnxt_request_irq in bnxt.c
	},
	"ena": func(f *fake) {
		f.own(4, 128, ethtool.Coalesce{TxCoalesceUsecs: 64})
		f.reset = f.resetInterrupts // ena_request_io_irq in ena_netdev.c
	},
}

func ixgbe(f *fake, queues uint32) {
	f.driver = "ixgbe"
	f.maxRSS = 16 // ixgbe_rss_indir_tbl_max in ixgbe_ethtool.c
	f.own(queues, 128, ethtool.Coalesce{RxCoalesceUsecs: 1})
	f.coalesces = withoutTx // ixgbe_set_coalesce in ixgbe_ethtool.c
	f.reset = func() {      // ixgbe_setup_tc and ixgbe_setup_reta in ixgbe_main.c
		f.resetInterrupts()
		f.resetTable()
	}
}

func adaptive(usecs uint32) ethtool.Coalesce {
	return ethtool.Coalesce{RxCoalesceUsecs: usecs, TxCoalesceUsecs: usecs,
		UseAdaptiveRxCoalesce: 1, UseAdaptiveTxCoalesce: 1}
}

func unlessAdaptive(old ethtool.Coalesce, c *ethtool.Coalesce) bool {
	rx := c.UseAdaptiveRxCoalesce == 0 || c.RxCoalesceUsecs == old.RxCoalesceUsecs
	tx := c.UseAdaptiveTxCoalesce == 0 || c.TxCoalesceUsecs == old.TxCoalesceUsecs
	return rx && tx
}

func withoutTx(_ ethtool.Coalesce, c *ethtool.Coalesce) bool { return c.TxCoalesceUsecs == 0 }

// own gives a fake the settings with which its driver begins.
func (f *fake) own(channels uint32, entries int, c ethtool.Coalesce) {
	f.channels = queues(channels, channels)
	f.coalesce = &c
	f.table = make([]uint32, entries)
	f.resetTable()
	f.resetInterrupts()
}

func (f *fake) resetInterrupts() { f.irqs = map[int]string{30: "0-3", 31: "0-3"} }

// modelTrial returns a trial on one of the models. Its kernel does not list AF_XDP sockets.
func modelTrial(t *testing.T, name string) *trial {
	f := fullNIC()
	f.driver = name
	f.facts = netdev.Polling{Kernel: "6.1.0", Version: "6.1.0", ZeroCopy: true}
	f.refuses = map[string]error{"holders": errors.New("the kernel does not say")}
	f.reset = func() {}
	models[name](f)
	return newTrial(t, f)
}

// recipe returns the tuning of the README.
func recipe() *Tuning {
	t := &Tuning{LoopQueue: new(uint32(0)), LoopCores: []int{2}, CoalesceUsecs: new(uint32(0))}
	t.BusyPolling()
	return t
}

func (w *trial) state() string { return fmt.Sprint(settingsOf(w.fake), w.table, w.tableIsUsers) }

// expectTuned fails unless the NIC is as the recipe asks, for a loop that polls or does not.
func (w *trial) expectTuned(t *testing.T, polls bool) {
	t.Helper()
	if *w.coalesce != (ethtool.Coalesce{}) {
		t.Errorf("the coalescing is %+v", *w.coalesce)
	}
	isTuned := !slices.Contains(w.table[1:], 0)
	if netdev.HashesRaw(w.fake.driver) {
		isTuned = slices.Max(w.table) == 0
	}
	if !isTuned {
		t.Errorf("the RSS table is %v", w.table)
	}
	if w.irqs[30] != "0-1,3" {
		t.Errorf("the interrupts have the cores %v", w.irqs)
	}
	if isDeferred := w.files[flushTimeout.name()] != "0"; isDeferred != polls {
		t.Errorf("%v, and a loop polls: %v", w.files, polls)
	}
}

// The README's recipe holds while a node runs, also a second one, and leaves the NIC as it was.
func TestRecipeOnEachDriver(t *testing.T) {
	fixed := func(usecs uint32) func(*trial) {
		return func(w *trial) {
			w.coalesce = &ethtool.Coalesce{RxCoalesceUsecs: usecs,
				TxCoalesceUsecs: min(w.coalesce.TxCoalesceUsecs, 1) * usecs}
		}
	}
	owners := map[string]func(*trial){
		"untouched":             func(*trial) {},
		"coalescing of 20 µs":   fixed(20),
		"coalescing turned off": fixed(0),
		"the owner's table": func(w *trial) {
			must(t, writeIndirection(w.fake, slices.Repeat([]uint32{0, 1}, len(w.table)/2)))
		},
	}
	for _, name := range slices.Sorted(maps.Keys(models)) {
		for owner, prepare := range owners {
			t.Run(name+", "+owner, func(t *testing.T) {
				w := modelTrial(t, name)
				prepare(w)
				before := w.state()
				must(t, w.tune(recipe()))
				canPoll := !slices.Contains([]string{"mlx5_core", "igb", "bnxt_en", "ena"}, name)
				w.expectTuned(t, canPoll)
				for _, polls := range []bool{false, canPoll} {
					w.reset() // a node attaches the program
					must(t, w.retune(0, polls))
					w.expectTuned(t, polls)
					w.did = nil
					must(t, w.retune(0, polls)) // after an event of the link
					w.expectChanges(t)
					w.reset() // it stops
				}
				must(t, w.restore())
				if after := w.state(); after != before {
					t.Errorf("it was\n%s\nand is\n%s", before, after)
				}
				if _, err := os.Stat(w.undoPath("eth7")); !errors.Is(err, os.ErrNotExist) {
					t.Errorf("the undo log stays: %v", err)
				}
			})
		}
	}
}

func TestValuesSetByHandStay(t *testing.T) {
	w := modelTrial(t, "ice")
	must(t, w.tune(recipe()))
	w.coalesce.RxCoalesceUsecs = 20
	w.table[5] = 0
	w.did = nil
	must(t, w.retune(0, true))
	w.expectChanges(t)
}

func TestRestoreLeavesWhatTuneDidNotChange(t *testing.T) {
	w := modelTrial(t, "ice")
	w.coalesce = &ethtool.Coalesce{}
	must(t, w.tune(recipe()))
	w.coalesce.RxCoalesceUsecs = 20
	must(t, w.restore())
	if w.coalesce.RxCoalesceUsecs != 20 {
		t.Errorf("the coalescing is %+v", *w.coalesce)
	}
}

func TestSteeredTableIsSetAgain(t *testing.T) {
	w := modelTrial(t, "ixgbe")
	must(t, w.steer(&Rule{UDPPort: 7471, Queue: 3}, SteerRSS))
	w.reset()
	must(t, w.retune(3, false))
	w.expectLine(t, "has reset its RSS table")
	if slices.Min(w.table) != 3 || slices.Max(w.table) != 3 {
		t.Errorf("the RSS table is %v", w.table)
	}
}

// With one queue the tuned table is the driver's own, which must follow a new number of queues.
func TestOwnTableIsNotKept(t *testing.T) {
	w := modelTrial(t, "i40e")
	must(t, w.tune(&Tuning{Queues: new(uint32(1)), LoopQueue: new(uint32(0))}))
	must(t, w.tune(&Tuning{Queues: new(uint32(4))}))
	w.did = nil
	must(t, w.retune(0, false))
	w.expectChanges(t)
}

// A value that the driver refuses is reported, and keeps Retune from nothing else.
func TestRefusalAfterReset(t *testing.T) {
	w := modelTrial(t, "ixgbe")
	must(t, w.tune(recipe()))
	w.reset()
	w.refuses["indirection"] = unix.EINVAL
	expect(t, w.retune(0, false), "has reset its RSS table", "nic restore eth7")
	if w.irqs[30] != "0-1,3" || w.files[flushTimeout.name()] != "0" {
		t.Errorf("%v, %v", w.irqs, w.files)
	}
}

func TestUnreadableTableIsNoMissingTable(t *testing.T) {
	w := modelTrial(t, "ice")
	w.refuses["table"] = unix.EIO
	expect(t, w.tune(recipe()), "1 refused")
	w.expectLine(t, "the RSS table cannot be read", "input/output error")
	if table, err := readIndirection(w.fake); table != nil || err == nil {
		t.Errorf("%v, %v", table, err)
	}
}

// mlx5 hashes both directions of a flow alike. No table changes that, and none turns it on.
func TestTablesKeepTheHash(t *testing.T) {
	for _, symmetric := range []bool{true, false} {
		f := &fake{driver: "mlx5_core", symmetric: symmetric}
		models[f.driver](f)
		before := slices.Clone(f.table)
		w := newTrial(t, f)
		must(t, w.tune(&Tuning{LoopQueue: new(uint32(0))}))
		if slices.Equal(f.table, before) || f.symmetric != symmetric {
			t.Errorf("tuned: symmetric %t, was %t; table %v", f.symmetric, symmetric, f.table)
		}
		must(t, w.restore())
		if !slices.Equal(f.table, before) || f.tableIsUsers || f.symmetric != symmetric {
			t.Errorf("restored: symmetric %t, was %t; table %v", f.symmetric, symmetric, f.table)
		}
	}
}
