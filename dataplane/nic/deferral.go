package nic

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/dataplane/netdev"
)

// deferralSetting is a file of the interface in sysfs that each queue's NAPI instance can override.
// A write to the file overwrites all queues, so they are saved and restored as one value. The value
// is the file's, followed by the queues that differ: "0, 2 on queue 1".
type deferralSetting string

const overrideFormat = "%d on queue %d"

func (s deferralSetting) name() string { return string(s) }

func (s deferralSetting) get(d driver) (string, error) {
	all, err := d.read(s.name())
	if err != nil {
		return "", err
	}
	return formatDeferral(all, s.byQueue(d)), nil
}

// byQueue returns the value of each queue, as far as kernel and driver report it.
func (s deferralSetting) byQueue(d driver) map[int]int {
	values := map[int]int{}
	for queue := 0; ; queue++ {
		value, err := d.napiSetting(queue, s.name())
		if err != nil {
			return values
		}
		values[queue] = value
	}
}

func formatDeferral(all string, byQueue map[int]int) string {
	parts := []string{all}
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		if strconv.Itoa(byQueue[queue]) != all {
			parts = append(parts, fmt.Sprintf(overrideFormat, byQueue[queue], queue))
		}
	}
	return strings.Join(parts, ", ")
}

// parseDeferral is the inverse of formatDeferral.
func parseDeferral(text string) (all string, byQueue map[int]int, err error) {
	parts := strings.Split(text, ", ")
	byQueue = map[int]int{}
	for _, part := range parts[1:] {
		var value, queue int
		if _, err := fmt.Sscanf(part, overrideFormat, &value, &queue); err != nil {
			return "", nil, fmt.Errorf("%q is not the value of a queue: %w", part, err)
		}
		byQueue[queue] = value
	}
	return parts[0], byQueue, nil
}

func (s deferralSetting) set(d driver, text string) error {
	all, byQueue, err := parseDeferral(text)
	if err != nil {
		return err
	}
	if err := d.write(s.name(), all); err != nil {
		return err
	}
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		if err := d.setNAPISetting(queue, s.name(), byQueue[queue]); err != nil {
			return err
		}
	}
	return nil
}

// deferralBefore returns the value that a queue had before our first change of a setting. ok is
// false if we have not changed it.
func (u *undoLog) deferralBefore(s deferralSetting, queue int) (value int, ok bool) {
	at := slices.IndexFunc(u.Old, func(o oldValue) bool { return o.Setting == s.name() })
	if at < 0 {
		return 0, false
	}
	all, byQueue, _ := parseDeferral(u.Old[at].Value) // after an error all is no number
	if own, ok := byQueue[queue]; ok {
		return own, true
	}
	value, err := strconv.Atoi(all)
	return value, err == nil
}

// deferral returns the deferral settings that t has a value for.
func (t *Tuning) deferral() map[deferralSetting]int {
	values := map[deferralSetting]int{}
	if t.DeferHardIRQs != nil {
		values[deferIRQs] = int(*t.DeferHardIRQs)
	}
	if t.GroFlushTimeout != nil {
		values[flushTimeout] = int(t.GroFlushTimeout.Nanoseconds())
	}
	return values
}

// tuneDeferral sets the interrupt deferral of t's queue, or else of the whole interface. queues is
// the result of queuesToSet.
func (j *job) tuneDeferral(t *Tuning, queues *uint32) error {
	values := t.deferral()
	if len(values) == 0 {
		return nil
	}
	if t.forPolling && !j.canPoll(t, queues) {
		return j.followLoop(int(valueOf(t.queue())), false) // an earlier Tune may have deferred it
	}
	queue := j.deferralScope(t)
	var changes []change
	for _, s := range []deferralSetting{deferIRQs, flushTimeout} {
		if value, ok := values[s]; ok {
			changes = j.plan(changes, s, j.deferralWith(s, queue, value))
		}
	}
	if err := j.apply(changes); err != nil {
		return err
	}
	if !t.forPolling {
		values = nil
	}
	return j.remember(func(l *lasting) { l.setDeferral(queue, values) })
}

// deferralScope returns the queue whose deferral t changes, or netdev.AnyQueue.
func (j *job) deferralScope(t *Tuning) int {
	if t.queue() == nil {
		return netdev.AnyQueue
	}
	queue := int(*t.queue())
	if err := j.probeNAPI(); err != nil {
		j.logf("the deferral of interrupts applies to all queues, not only to queue %d: %v", queue,
			err)
		return netdev.AnyQueue
	}
	return queue
}

// deferralWith returns the text of a setting in which a queue, or netdev.AnyQueue, has a new value.
func (j *job) deferralWith(s deferralSetting, queue, value int) string {
	if queue == netdev.AnyQueue {
		return strconv.Itoa(value)
	}
	all, _ := j.read(s.name()) // j.plan reports the error
	byQueue := s.byQueue(j.driver)
	byQueue[queue] = value
	return formatDeferral(all, byQueue)
}

// probeNAPI returns why single queues cannot be tuned, or nil. It sets the value that queue 0 has
// already: in a dry run the wanted queue may not exist.
func (j *job) probeNAPI() error {
	value, err := j.napiSetting(0, deferIRQs.name())
	if err != nil || j.DryRun {
		return err
	}
	return j.setNAPISetting(0, deferIRQs.name(), value)
}
