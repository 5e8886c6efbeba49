package nic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// ErrPartly says that some changes were made and others were refused.
var ErrPartly = errors.New("not everything could be done")

// job is one command on one interface.
type job struct {
	Options
	link netlink.Link
	driver
	refused int // number of refused changes

	triesTable    bool     // if no rule can be made, it tries the RSS table
	steersSeveral bool     // it makes rules for several queues
	planned       []uint32 // locations of the rules that a dry run would have made
}

// change is a change that a job plans.
type change struct {
	setting
	old, new string
}

// run runs fn on an interface. Unless it is a dry run, no other process changes interfaces
// meanwhile.
func run(o Options, name string, fn func(*job) error) error {
	link, err := findToChange(name, o.Force)
	if err != nil {
		return err
	}
	k, err := openKernel(link.Attrs())
	if err != nil {
		return err
	}
	defer k.close()
	j := &job{Options: o, link: link, driver: k}
	if o.DryRun {
		return fn(j)
	}
	return o.locked(func() error { return fn(j) })
}

// logf reports a line about the interface.
func (j *job) logf(format string, args ...any) {
	j.Logf("%s: %s", j.name(), fmt.Sprintf(format, args...))
}

// plan adds a change to changes, unless the setting has that value already or the driver does not
// have it.
func (j *job) plan(changes []change, s setting, value string) []change {
	old, err := s.get(j.driver)
	switch {
	case unsupported(err):
		j.logf("%s is skipped: the driver does not have it", s.name())
	case err != nil:
		j.refused++
		j.logf("%s cannot be read: %v%s", s.name(), err, j.advice(s, err))
	case old == value:
		j.logf("%s: %s already, so nothing changes", s.name(), shorten(value))
	default:
		return append(changes, change{setting: s, old: old, new: value})
	}
	return changes
}

// apply saves the old values and then makes the changes. If one is refused it goes on with the
// next, and forgets the old value unless the driver changed something nevertheless.
func (j *job) apply(changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	if j.DryRun {
		for _, c := range changes {
			j.logChange(c, c.old, c.new)
		}
		return nil
	}
	undo, err := j.undoLogToChange()
	if err != nil {
		return err
	}
	added := make([]bool, len(changes))
	for i, c := range changes {
		added[i] = undo.add(c.name(), c.old)
		if added[i] && c.name() == (indirectionSetting{}).name() {
			undo.Old[len(undo.Old)-1].DefaultTable = j.hasDefaultTable()
		}
	}
	if err := writeUndoLog(undo); err != nil {
		return err
	}
	unneeded := false
	for i, c := range changes {
		j.logChange(c, c.old, c.new)
		if j.set(c) || !added[i] {
			continue
		}
		if now, err := c.get(j.driver); err == nil && now == c.old {
			undo.remove(c.name())
			unneeded = true
		}
	}
	if !unneeded {
		return nil
	}
	return writeUndoLog(undo)
}

// currentUndoLog returns the log of this interface, or nil if there is none. It drops one under the
// interface's name that is from before a reboot, or of an interface that is gone.
func (j *job) currentUndoLog() (*undoLog, error) {
	undo, err := j.findUndoLog(j.link)
	if err != nil || undo != nil {
		return undo, err
	}
	other, err := readUndoLog(j.undoPath(j.name()))
	if err != nil || other == nil || other.isNeeded() {
		return nil, err
	}
	j.logf("old settings are dropped: %v", other.mismatch(j.link))
	if j.DryRun {
		return nil, nil
	}
	return nil, removeFile(other.path)
}

// undoLogToChange returns the log of this interface, or a new one.
func (j *job) undoLogToChange() (*undoLog, error) {
	undo, err := j.currentUndoLog()
	if err == nil && undo == nil {
		undo = j.newUndoLog(j.link)
	}
	return undo, err
}

func (j *job) logChange(s setting, old, new string) {
	j.logf("%s: %s -> %s", label(s), shorten(old), shorten(new))
}

// set makes one change and reports whether the driver took it.
func (j *job) set(c change) bool {
	err := j.put(c.setting, c.new)
	if unsupported(err) {
		j.logf("%s is skipped: the driver refuses it (%v)%s", label(c), err, j.advice(c, err))
		return false
	}
	if err != nil {
		j.refused++
		j.logf("%s stays %s: %v%s", label(c), shorten(c.old), err, j.advice(c, err))
		return false
	}
	if _, isRule := c.setting.(ruleSetting); isRule {
		return true
	}
	if now, err := c.get(j.driver); err == nil && now != c.new {
		j.logf("%s: the driver made it %s", label(c), shorten(now))
	}
	return true
}

// put sets one value, and leaves the others as they are.
func (j *job) put(s setting, value string) error {
	_, rebuilds := s.(queuesSetting)
	if rebuilds && !netdev.PairsQueues(j.driverName()) { // there tx-usecs comes and goes
		defer j.keepCoalescing()()
	}
	return s.set(j.driver, value)
}

// keepCoalescing reads the coalescing, and returns a function that sets it again if the driver has
// reset it. i40e does so whenever it rebuilds its rings: for an XDP program, or for other queues.
func (j *job) keepCoalescing() (again func()) {
	before, unread := j.GetCoalesce(j.name())
	return func() {
		now, err := j.GetCoalesce(j.name())
		if unread != nil || err != nil || now == before {
			return
		}
		if _, err := j.SetCoalesce(j.name(), before); err != nil {
			j.refused++
			j.logf("the driver has reset its coalescing, and refuses the former values: %v", err)
			return
		}
		j.logf("the driver has reset its coalescing: the former values are set again")
	}
}

// result returns ErrPartly if a change was refused.
func (j *job) result() error {
	if j.refused == 0 {
		return nil
	}
	return fmt.Errorf("%s: %w (%d refused, see above); `wirepaxos nic restore %s` goes back",
		j.name(), ErrPartly, j.refused, j.name())
}

// Restore puts back every setting that Steer, Tune and PrepareXDP changed, the last change first.
// What the driver refuses stays in the log for the next try. So do LRO and hardware GRO while an
// XDP program is attached, which is no error.
func Restore(o Options, name string) error { return run(o, name, (*job).restore) }

func (j *job) restore() error {
	undo, err := j.currentUndoLog()
	if err != nil {
		return err
	}
	if undo == nil {
		j.logf("no setting was changed by wirepaxos")
		return nil
	}
	held := j.holdBack(undo)
	var left []oldValue
	for _, o := range slices.Backward(j.toPutBack(undo)) {
		if !slices.Contains(held, o) && j.putBack(o) != nil {
			left = append(left, o)
		}
	}
	// A refusal may have depended on another setting. With paired queues igc takes tx-usecs only
	// through rx-usecs (igc_ethtool_set_coalesce).
	left = slices.DeleteFunc(left, func(o oldValue) bool {
		err := j.quietly().putBack(o)
		if err != nil {
			j.logf("%v", err)
		}
		return err == nil
	})
	if j.DryRun {
		return nil
	}
	slices.Reverse(left)
	undo.Old = append(left, held...)
	undo.lasting = lasting{}
	if err := writeUndoLog(undo); err != nil || len(left) == 0 {
		return err
	}
	return fmt.Errorf("%s: %w (%d refused, see above): their old values are kept, try again",
		j.name(), ErrPartly, len(left))
}

// putBack puts one setting back. After an error its old value is still needed.
func (j *job) putBack(o oldValue) error {
	s, err := settingOf(o.Setting)
	if err != nil {
		return err
	}
	now, err := s.get(j.driver)
	if unsupported(err) {
		j.logf("%s is skipped: the driver no longer has it", label(s))
		return nil
	}
	same := err == nil && now == o.Value
	if !same {
		j.logChange(s, now, o.Value)
	}
	if j.DryRun {
		return nil
	}
	// The kernel counts a table as the user's even after the driver has reset it, and then refuses
	// fewer queues (IFF_RXFH_CONFIGURED in net/ethtool/ioctl.c).
	if o.DefaultTable && writeIndirection(j.driver, nil) == nil {
		return nil
	}
	// Queues that are down or removed keep a deferral of their own, and do not report it.
	if _, hidden := s.(deferralSetting); same && !hidden {
		return nil
	}
	if err := j.put(s, o.Value); err != nil && !unsupported(err) {
		return fmt.Errorf("%s stays %s: %w%s", label(s), shorten(now), err, j.advice(s, err))
	}
	return nil
}

// label returns a setting's display name. For a rule it ends with the location, since the value
// shows the rest.
func label(s setting) string {
	parts := strings.SplitN(s.name(), "/", 3)
	return strings.Join(parts[:min(2, len(parts))], "/")
}

// shorten truncates a long value for display.
func shorten(value string) string {
	const limit = 40
	if len(value) > limit {
		return value[:limit] + "..."
	}
	return cmp.Or(value, "none")
}

// advice returns what to do about a refusal. The reasons are from the kernel's source.
func (j *job) advice(s setting, err error) string {
	driver, _ := j.DriverName(j.name())
	kind, _, _ := strings.Cut(s.name(), "/")
	is := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(k error) bool { return errors.Is(err, k) })
	}
	switch {
	case is(unix.ENODEV):
		return ": the interface is gone, or its device sleeps"
	case kind == "irq" && is(unix.EOPNOTSUPP):
		return ": give the loop another core, or the NIC fewer queues"
	case is(unix.EPERM, unix.EACCES):
		return ": run as root, or with CAP_NET_ADMIN"
	case kind == "queues" && driver == "ice" && is(unix.EBUSY): // ice_set_channels, ice_ethtool.c
		return ": ice refuses that while its RDMA driver is bound: keep the queues and use " +
			"`wirepaxos nic steer`, or run `modprobe -r irdma` if nothing needs RDMA"
	case kind == "queues" && is(unix.EINVAL, unix.EBUSY):
		return ": a queue to be removed has an AF_XDP socket or packets steered to it: end the " +
			"role there (`wirepaxos nic list`), or undo the steering first"
	case kind == "ring" && is(unix.EBUSY):
		return ": queues have AF_XDP sockets: end the roles there first (`wirepaxos nic list`)"
	case kind == "ring" && is(unix.EINVAL, unix.ENOMEM): // the second is virtio_net's answer
		return ": the driver takes other sizes, such as powers of two"
	case kind == "coalesce" && is(unix.EINVAL, unix.ERANGE):
		return ": the driver takes other values, or one for both directions"
	case kind == "rule" && is(unix.ENOSPC):
		return ": the NIC has no space for it"
	case kind == "rule" && is(unix.EEXIST):
		return ": the NIC has a rule for these packets: `ethtool -n` shows it"
	case kind == vlanFilter.name() && is(unix.EOPNOTSUPP):
		return ": register the id of the tags instead: `ip link add link NIC name NIC.ID type vlan " +
			"id ID`"
	case kind == "irq" && is(unix.ENOSPC):
		return ": those cores have no free interrupt vector: leave it more cores"
	case is(unix.EBUSY):
		return ": something uses it: end the roles there and try again"
	}
	return ""
}
