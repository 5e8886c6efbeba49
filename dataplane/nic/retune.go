package nic

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
)

// lasting has the parts of a Tuning that Retune keeps true. It is saved with the undo log.
type lasting struct {
	LoopCores []int `json:"loop_cores,omitempty"`

	// Deferrals has the settings that Tune made for busy polling, by queue or netdev.AnyQueue. An
	// entry without settings stands for a queue that was given explicit values.
	Deferrals map[int]map[deferralSetting]int `json:"deferrals,omitempty"`

	// Values has the settings that a driver may reset, by name (resets.go).
	Values map[string]string `json:"values,omitempty"`
}

func (l *lasting) isEmpty() bool { return len(l.LoopCores)+len(l.Deferrals)+len(l.Values) == 0 }

// setDeferral records a deferral of a queue or of netdev.AnyQueue. settings is nil unless it is for
// busy polling.
func (l *lasting) setDeferral(queue int, settings map[deferralSetting]int) {
	if queue == netdev.AnyQueue || l.Deferrals == nil {
		l.Deferrals = map[int]map[deferralSetting]int{}
	}
	l.Deferrals[queue] = settings
	if settings == nil && l.Deferrals[netdev.AnyQueue] == nil {
		delete(l.Deferrals, queue) // it has nothing to override
	}
}

func (l *lasting) deferralOf(queue int) map[deferralSetting]int {
	if own, ok := l.Deferrals[queue]; ok {
		return own
	}
	return l.Deferrals[netdev.AnyQueue]
}

// remember changes what Retune keeps true.
func (j *job) remember(change func(*lasting)) error {
	if j.DryRun {
		return nil
	}
	undo, err := j.undoLogToChange()
	if err != nil {
		return err
	}
	change(&undo.lasting)
	return writeUndoLog(undo)
}

// Retune keeps an earlier Tune true for the loop on a queue. Call it once the queue is bound, and
// whenever the link or the loop's polling has changed.
//
//   - The deferral of Tuning.BusyPolling ends if the loop does not poll, and is made again if it
//     does. A deferral that somebody else has set, or that another loop may need, stays.
//   - The coalescing and the RSS table, also that of Steer, are set again if the driver has reset
//     them.
//   - Interrupts that the driver has moved back leave Tuning.LoopCores again.
//
// Retune logs a line for each of these that it has to do. It needs root, and does nothing on an
// interface that Tune has not changed.
func Retune(o Options, name string, queue int, polls bool) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil // its settings are gone with it
	}
	undo, err := o.findUndoLog(link)
	if err != nil || undo == nil || undo.lasting.isEmpty() {
		return err
	}
	o.Force = true // Tune was allowed to change the interface
	return run(o, name, func(j *job) error { return j.retune(queue, polls) })
}

func (j *job) retune(queue int, polls bool) error {
	return errors.Join(j.undoResets(), j.followLoop(queue, polls), j.keepInterruptsOff())
}

// quietly returns a job that logs nothing.
func (j *job) quietly() *job {
	quiet := *j
	quiet.Logf = func(string, ...any) {}
	return &quiet
}

// followLoop makes or ends the deferral that Tune has recorded for a queue.
//
// It does not change a deferral that was set by hand, or by Tune without busy polling. It detects a
// manual change only by the value, so setting Tune's own value again goes unnoticed. If all queues
// share one deferral, that stays while another queue has a socket (see othersMayPoll).
func (j *job) followLoop(queue int, polls bool) error {
	undo, err := j.quietly().currentUndoLog()
	if err != nil || undo == nil || j.DryRun {
		return err
	}
	values := j.deferralToSet(undo, queue, polls)
	_, shared := j.napiSetting(queue, deferIRQs.name()) // nil if the queue has its own
	mayBeNeeded := !polls && shared != nil && len(values) > 0 && j.othersMayPoll(queue)
	if len(values) == 0 || mayBeNeeded {
		return nil
	}
	for s, value := range values {
		if shared == nil {
			err = j.setNAPISetting(queue, s.name(), value)
		} else {
			err = j.write(s.name(), strconv.Itoa(value))
		}
		if err != nil {
			return fmt.Errorf("%s: set %s: %w", j.name(), s.name(), err)
		}
	}
	if polls {
		j.logf("interrupts are deferred again as `nic tune` asked, since a loop polls queue %d",
			queue)
	} else {
		j.logf("the deferral of interrupts that `nic tune` made has ended, since no loop polls "+
			"queue %d", queue)
	}
	return nil
}

// deferralToSet returns the settings that a queue needs for a loop that polls, or for one that does
// not. It returns none if somebody has set the deferral by hand since Tune.
func (j *job) deferralToSet(undo *undoLog, queue int, polls bool) map[deferralSetting]int {
	values := map[deferralSetting]int{}
	for s, tuned := range undo.deferralOf(queue) {
		untuned, ours := undo.deferralBefore(s, queue)
		if !ours || untuned == tuned {
			continue
		}
		text, _ := j.read(s.name())
		all, unread := strconv.Atoi(text)
		now, shared := j.napiSetting(queue, s.name())
		if shared != nil {
			now = all
		}
		isOtherValue := now != tuned && now != untuned
		isWidened := all == tuned && undo.Deferrals[netdev.AnyQueue] == nil // to all queues
		if unread != nil || isOtherValue || isWidened {
			return nil
		}
		want := untuned
		if polls {
			want = tuned
		}
		if now != want {
			values[s] = want
		}
	}
	return values
}

// othersMayPoll reports whether another queue has an AF_XDP socket. Debian 12's kernel does not say
// which queues have one. There any other socket of the network namespace counts.
func (j *job) othersMayPoll(queue int) bool {
	holders, err := j.holders()
	if err != nil {
		return j.hasOtherSockets()
	}
	return slices.ContainsFunc(holders, func(h Holder) bool { return h.Queue != queue })
}

// keepInterruptsOff moves interrupts off the loops' cores again. Some drivers request their
// interrupts anew for an XDP program or when the interface comes up (ixgbe_setup_tc,
// ena_request_io_irq, bnxt_request_irq).
func (j *job) keepInterruptsOff() error {
	quiet := j.quietly()
	undo, err := quiet.currentUndoLog()
	if err != nil || undo == nil || len(undo.LoopCores) == 0 {
		return err
	}
	changes, err := quiet.planInterrupts(undo.LoopCores)
	if err != nil || len(changes) == 0 {
		return err
	}
	if err := quiet.apply(changes); err != nil {
		return err
	}
	left, err := quiet.planInterrupts(undo.LoopCores) // those that only the kernel may move
	if len(left) < len(changes) {
		j.logf("the driver has moved interrupts to the loops' cores (%s): they are moved off again",
			dataplane.FormatCores(undo.LoopCores))
	}
	return err
}
