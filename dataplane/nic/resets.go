package nic

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Some drivers return to their defaults when an XDP program is attached or detached. i40e resets
// its coalescing (i40e_xdp_setup leads to i40e_alloc_rings), and ixgbe its RSS table
// (ixgbe_setup_reta, also when the interface comes up). So Tune and Steer record those values, and
// Retune and Attach set them again.

// coalescing has the settings of Tuning.CoalesceUsecs, in the order in which drivers take them: ice
// and i40e refuse a new time while the adaptive mode is on.
var coalescing = []setting{adaptiveRx, adaptiveTx, coalesceRx, coalesceTx}

// keep records the present values of settings. They are not always the requested ones, which the
// driver may have rounded or refused.
func (j *job) keep(settings ...setting) error {
	values := map[string]string{}
	for _, s := range settings {
		value, err := s.get(j.driver)
		if err != nil {
			return nil // the plan has reported it
		}
		values[s.name()] = value
	}
	return j.remember(func(l *lasting) {
		if l.Values == nil {
			l.Values = map[string]string{}
		}
		maps.Copy(l.Values, values)
	})
}

// keepTable is keep for the RSS table. It leaves out the driver's own, which changes with the
// number of queues.
func (j *job) keepTable() error {
	if j.hasDefaultTable() {
		return j.remember(func(l *lasting) { delete(l.Values, indirectionSetting{}.name()) })
	}
	return j.keep(indirectionSetting{})
}

// undoResets sets the recorded values again that the driver has reset. It leaves a value alone that
// is neither the driver's default nor the one before Tune, since somebody has set that by hand.
func (j *job) undoResets() error {
	undo, err := j.quietly().currentUndoLog()
	if err != nil || undo == nil {
		return err
	}
	adaptive, _ := adaptiveRx.get(j.driver) // "0" after an error
	if adaptive != "0" || j.isAsBefore(undo, coalesceRx) {
		err = j.setAgain(undo, "coalescing", coalescing...)
	}
	// The table comes second, since ixgbe_set_coalesce may reset the NIC.
	if j.hasDefaultTable() || j.isAsBefore(undo, indirectionSetting{}) {
		err = errors.Join(err, j.setAgain(undo, "RSS table", indirectionSetting{}))
	}
	return err
}

// isAsBefore reports whether a setting has the value that it had before our first change.
func (j *job) isAsBefore(undo *undoLog, s setting) bool {
	now, err := s.get(j.driver)
	isOld := func(o oldValue) bool { return o.Setting == s.name() && o.Value == now }
	return err == nil && slices.ContainsFunc(undo.Old, isOld)
}

// setAgain gives settings their recorded values. what names them all.
func (j *job) setAgain(undo *undoLog, what string, settings ...setting) error {
	changed := false
	for _, s := range settings {
		want, isKept := undo.Values[s.name()]
		now, err := s.get(j.driver)
		if !isKept || err != nil || now == want {
			continue
		}
		if err := j.put(s, want); err != nil {
			return fmt.Errorf("%s: the driver has reset its %s, and refuses the tuned %s: %w: run "+
				"`wirepaxos nic restore %[1]s`, and tune it again", j.name(), what, label(s), err)
		}
		changed = true
	}
	if changed {
		j.logf("the driver has reset its %s: the tuned values are set again", what)
	}
	return nil
}

// toPutBack returns the old values, in the order of the changes. They begin with the recorded
// values that needed no change, if the driver has reset those. Other values were set by hand.
func (j *job) toPutBack(u *undoLog) (all []oldValue) {
	adaptive, _ := adaptiveRx.get(j.driver) // "0" after an error
	for _, s := range settings {
		isReset := adaptive != "0"
		if s.name() == (indirectionSetting{}).name() {
			isReset = j.hasDefaultTable()
		}
		if value, ok := u.Values[s.name()]; ok && isReset && !u.has(s.name()) {
			all = append(all, oldValue{Setting: s.name(), Value: value})
		}
	}
	return append(all, u.Old...)
}
