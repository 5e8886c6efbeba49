package nic

import (
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/internal/ethtool"
)

// LRO and hardware GRO join packets before an XDP program would see them. Some drivers refuse a
// native program for that, and vmxnet3 turns LRO off. For a generic program the kernel turns both
// off, and LRO also on the interfaces below (generic_xdp_install in net/core/dev.c). Nothing turns
// them on again. So we turn them off first, and record that in the undo log.

var (
	lro         = featureSetting{text: "lro", feature: ethtool.LRO}
	hardwareGRO = featureSetting{text: "rx-gro-hw", feature: ethtool.HardwareGRO}
)

// lroBelow returns the LRO of an interface below the job's.
func lroBelow(name string) featureSetting {
	return featureSetting{text: lro.text + "/" + name, feature: lro.feature, below: name}
}

// joinsPackets reports whether a setting of the undo log is LRO or hardware GRO.
func (o oldValue) joinsPackets() bool {
	kind, _, _ := strings.Cut(o.Setting, "/")
	return kind == lro.text || kind == hardwareGRO.text
}

// PrepareXDP turns LRO and hardware GRO off for an XDP program that is about to be attached, so
// that Restore can turn them on again. It reports whether it had to. If they are off or fixed, or
// if the interface has a program, it logs nothing and needs no privilege.
//
// It ignores Options.Force, since the program changes the interface anyway.
func PrepareXDP(o Options, name string) (changed bool, err error) {
	link, err := find(name)
	if err != nil {
		return false, err
	}
	return newOffloadJob(o, link).prepareXDP()
}

// newOffloadJob returns a job that has no sysfs, which a process may be unable to mount.
func newOffloadJob(o Options, link netlink.Link) *job {
	return &job{Options: o, link: link, driver: offloadDriver(link.Attrs())}
}

// offloadDriver is a variable so that tests can replace it.
var offloadDriver = func(a *netlink.LinkAttrs) driver { return &kernel{link: a} }

func (j *job) prepareXDP() (changed bool, err error) {
	if len(j.planOffloads()) == 0 {
		return false, nil
	}
	// It plans again under the lock, since another process may have been first.
	apply := func() error { return j.apply(j.planOffloads()) }
	if j.DryRun {
		return true, apply()
	}
	err = j.locked(apply)
	return err == nil, err
}

// planOffloads begins with the interfaces below, so that Restore ends with them: the kernel keeps
// their LRO off while that of the upper one is (netdev_sync_upper_features in net/core/dev.c).
func (j *job) planOffloads() (changes []change) {
	var all []featureSetting
	for _, name := range j.below() {
		all = append(all, lroBelow(name))
	}
	for _, s := range append(all, lro, hardwareGRO) {
		state, _ := s.state(j.driver) // off if the driver does not say
		if state.Active && state.Available {
			changes = append(changes, change{setting: s, old: "on", new: "off"})
		}
	}
	if len(changes) == 0 || j.hasProgram() {
		return nil
	}
	return changes
}

// holdBack returns the old values that Restore cannot put back yet, and says so. While a program is
// attached, drivers refuse or ignore LRO and hardware GRO.
func (j *job) holdBack(undo *undoLog) (held []oldValue) {
	if !slices.ContainsFunc(undo.Old, oldValue.joinsPackets) || !j.programStays() {
		return nil
	}
	for _, o := range undo.Old {
		if o.joinsPackets() {
			held = append(held, o)
			j.logf("%s stays off while an XDP program is attached: end the roles, and run `wirepaxos "+
				"nic detach %s`", o.Setting, j.name())
		}
	}
	return held
}

// programStays reports whether the interface has an XDP program for longer than the kernel needs to
// detach that of an ended process.
func (j *job) programStays() bool {
	const tries, pause = 100, 5 * time.Millisecond
	for range tries {
		if !j.hasProgram() {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// restoreOffloads undoes only prepareXDP.
func (j *job) restoreOffloads() error {
	undo, err := j.quietly().currentUndoLog()
	if err != nil || undo == nil || j.holdBack(undo) != nil {
		return err
	}
	for _, o := range slices.Backward(slices.Clone(undo.Old)) {
		if !o.joinsPackets() {
			continue
		}
		if err := j.putBack(o); err != nil {
			j.logf("%v", err) // it stays in the log, for Restore
			continue
		}
		undo.remove(o.Setting)
	}
	return writeUndoLog(undo)
}
