package sim

import (
	"slices"
	"strings"
)

// While a member runs twice, service is owed only once an operator has stopped the second process.
// The operator acts as late as possible, so that the checks of safety see such processes for long.

const secondsStopped = "quiet periods in which an operator had to stop a second process"

// secondProcesses returns the processes without a valid directory whose member runs elsewhere too.
func (o *ordinary) secondProcesses() (seconds []*place) {
	for _, v := range o.places {
		isRival := func(other *place) bool {
			return other != v && other.process != nil && other.member == v.member
		}
		if v.process != nil && !o.model.IsValid(v.directory) &&
			slices.ContainsFunc(o.places, isRival) {
			seconds = append(seconds, v)
		}
	}
	return seconds
}

// stopSecondProcesses ends those processes, and reports whether there were any. It fails unless the
// status of some process names one of them.
func (o *ordinary) stopSecondProcesses(missing string) bool {
	seconds := o.secondProcesses()
	if len(seconds) == 0 {
		return false
	}
	if !slices.ContainsFunc(seconds, o.isNamed) {
		o.w.suite.Fail("named", "%s, and no status names a second process%s", missing,
			o.describeStatus())
	}
	o.w.features[secondsStopped]++
	for _, v := range seconds {
		o.w.trace.text("the operator stops %v", v)
		o.end(v, v.kill)
	}
	return true
}

// isNamed reports whether a status has the address of a process, or its own status says that it
// runs twice, is refused, or has no disk. If no member hears both, only the last is known.
func (o *ordinary) isNamed(second *place) bool {
	return slices.ContainsFunc(o.running(), func(v *place) bool {
		said := strings.Join(v.says(), "\n")
		isOwn := strings.Contains(said, "WirepaxosDuplicateNode") ||
			strings.Contains(said, "A node that is refused") ||
			strings.Contains(said, "the disk with "+stateDir+" has not answered")
		return strings.Contains(said, second.target()) || (v == second && isOwn)
	})
}
