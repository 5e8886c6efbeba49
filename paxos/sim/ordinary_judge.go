package sim

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/sim/internal/guarantee"
)

// The checks of the profile "ordinary", which hold while the history is inside the promise:
//
//   - "answered": each answer shows every write that was answered before its call began, and all
//     answers show one history (history.checkAnswer).
//   - "serves": after a quiet period, a connected majority of valid voters serves without a person.
//     Every voter that reaches the leader and a majority answers. If a member runs twice, that
//     holds once the second process is stopped (ordinary_twice.go).
//   - "named": a status names a second process that has to be stopped.
//   - "fenced": no process with a member's only valid directory is fenced.
//   - "advice": no status advises stopping or emptying such a process.
//   - "copy": a directory with old votes that has run beside the valid one never takes its place.
//     While both run, the verdict of the valid one is not "well". Beside a process without votes,
//     the verdict of neither is.

const (
	insidePromise  = "histories inside the promise"
	outsidePromise = "histories outside the promise: "
	quietPeriods   = "quiet periods"
	servicesOwed   = "quiet periods with a majority"
	allAnswersOwed = "quiet periods in which every replica must answer"

	// adviceNs is how long a status may go on with advice that was right a moment ago.
	adviceNs = 7 * s
)

// conclude counts whether the history has stayed inside the promise.
func (o *ordinary) conclude() {
	o.w.steps = o.steps
	if o.w.suite.Violation() != nil && o.w.now > o.lastAt { // it came between two steps
		o.w.steps = append(o.steps, step{afterMs: (o.w.now-o.lastAt)/ms + 1, verb: keepQuiet})
	}
	if o.model.Left == "" {
		o.w.features[insidePromise]++
		return
	}
	o.w.trace.text("the history leaves the promise: %s", o.model.Left)
	o.w.features[outsidePromise+o.model.Left]++
}

// checkService lets a quiet period pass. It lasts until copies have been noticed, and until the
// clients have had the answers that are owed to them.
func (o *ordinary) checkService() {
	w := o.w
	if o.hasSecondProcess() {
		w.pass(o.model.NoticeNs)
	}
	since := w.now
	if !w.over() && !w.quiet {
		w.features[quietPeriods]++
	}
	for !w.over() && !w.quiet {
		owed := o.model.Owed()
		if !owed.Majority {
			return
		}
		missing := o.unserved(since, owed.Each)
		if missing == "" {
			w.features[servicesOwed]++
			if owed.IsAll {
				w.features[allAnswersOwed]++
			}
			return
		}
		switch {
		case w.now-since <= owedNs:
		case o.stopSecondProcesses(missing):
			since = w.now
		default:
			w.suite.Fail("serves", "a majority of valid voters is connected, and %s in %d s%s",
				missing, owedNs/s, o.describeStatus())
		}
		w.pass(ordinaryTickNs)
	}
}

// hasSecondProcess reports whether some member runs twice, or a copy has outlived its original.
func (o *ordinary) hasSecondProcess() bool {
	var members paxos.NodeSet
	for _, v := range o.places {
		if v.process == nil || v.process.Paused {
			continue
		}
		member := paxos.NodeID(v.member)
		if members.Has(member) || (v.directory != nil && v.directory.Noticed) {
			return true
		}
		members |= paxos.SetOf(member)
	}
	return false
}

// unserved says who has not answered a call that began after some time, or returns "".
func (o *ordinary) unserved(since int64, each []*guarantee.Process) (missing string) {
	missing = "nobody answers"
	waits := ""
	for _, v := range o.running() {
		switch {
		case v.astray:
		case v.app.answeredAt > since:
			missing = ""
		default:
			if v.app.call == nil { // a light client need not be waited for
				v.app.begin()
			}
			if slices.Contains(each, v.process) {
				waits = fmt.Sprint(v, " does not answer")
			}
		}
	}
	if missing == "" {
		return waits
	}
	return missing
}

// checkNoCopy fails if the process that does something is a copy that had to be noticed.
func (o *ordinary) checkNoCopy(v *place, does string) {
	if v.directory != nil && v.directory.Noticed {
		o.w.suite.Fail("copy", "%v %s, although its old votes have run beside the member's newest%s",
			v, does, o.describeStatus())
	}
}

// says returns the lines of a process's status that an operator acts on.
func (v *place) says() []string {
	now := v.clock.local(v.w.now)
	return slices.Concat(v.node.Unready(now), v.node.Health(now).Causes)
}

// checkStatus runs the checks "fenced" and "advice".
func (o *ordinary) checkStatus() {
	running := o.running()
	said := make([]string, len(running))
	for i, v := range running {
		said[i] = strings.Join(v.says(), "\n")
	}
	all := strings.Join(said, "\n")
	for i, v := range running {
		wasFenced := v.isFenced
		v.isFenced = strings.Contains(said[i], "since it is a copy")
		if v.isFenced {
			o.model.Fenced(v.process)
		}
		if o.model.Left != "" {
			return
		}
		isNeeded := o.hasOnlyValidDirectory(v)
		o.checkWarning(v, running)
		if v.isFenced && !wasFenced && isNeeded {
			o.w.suite.Fail("fenced", "%v has the member's only valid directory, and is fenced%s", v,
				o.describeStatus())
		}
		isAccused := strings.Contains(all, "as a copy at "+v.target()) ||
			strings.Contains(said[i], "stop it for good") ||
			strings.Contains(said[i], "empty its state directory")
		switch {
		case !isAccused || !isNeeded:
			v.accusedAt = 0
		case v.accusedAt == 0:
			v.accusedAt = o.w.now
		case o.w.now-v.accusedAt > adviceNs:
			o.w.suite.Fail("advice", "%v has the member's only valid directory, and a status "+
				"advises to stop it%s", v, o.describeStatus())
		}
	}
}

// checkWarning fails if a process says that all is well, although it has run for long enough beside
// another one of its member.
func (o *ordinary) checkWarning(v *place, running []*place) {
	hasRival := slices.ContainsFunc(running, func(other *place) bool {
		isSeen := other.process.IsSeen || other.process.IsSeenWithoutVotes
		return other.member == v.member && isSeen
	})
	mustWarn := o.hasOnlyValidDirectory(v) || v.process.IsSeenWithoutVotes
	if hasRival && mustWarn && v.verdict() == control.Well {
		o.w.suite.Fail("copy", "%v says that all is well beside a second process%s", v,
			o.describeStatus())
	}
}

func (o *ordinary) hasOnlyValidDirectory(v *place) bool {
	return o.model.IsValid(v.directory) && !slices.ContainsFunc(o.places, func(other *place) bool {
		return other != v && other.member == v.member && o.model.IsValid(other.directory)
	})
}

// describeStatus returns a line for each process, with what the model and the process say.
func (o *ordinary) describeStatus() string {
	var text strings.Builder
	for _, v := range o.places {
		if v.process == nil {
			continue
		}
		says := v.unready()
		if v.up() {
			says = v.says()
		}
		fmt.Fprintf(&text, "\n    %v, valid: %v, says %q", v, o.model.IsValid(v.directory), says)
	}
	return text.String()
}
