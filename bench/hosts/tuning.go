package hosts

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/doctor"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/netlist"
)

// The changes of a NIC are two layers, each with an undo log of its own in the agent's home. So a
// restore returns to the state before the measurement, also if the owner had tuned the NIC.
const (
	baseLayer  = "base"   // for all set-ups
	setupLayer = "set-up" // for the one that runs
)

// tuning is what a host's NIC is tuned for.
type tuning struct {
	Core     int // of the loop, or dataplane.NoCore
	Spins    bool
	AFXDP    bool
	BusyPoll bool
	Queues   int      // 0: as they are
	Frames   nic.Rule // matches the frames of the set-up
	Steers   bool     // a rule must bring them to queue 0
}

// prompt returns the settings with which a packet's interrupt comes at once, on another core.
func (t *tuning) prompt() nic.Tuning {
	settings := nic.Tuning{CoalesceUsecs: new(uint32(0))}
	if t.Core != dataplane.NoCore {
		settings.LoopCores = []int{t.Core}
	}
	if t.Queues > 0 {
		settings.Queues = new(uint32(t.Queues))
	}
	return settings
}

// forLoop is prompt for AF_XDP. With raw frames it also keeps IP traffic off the loop's queue.
func (t *tuning) forLoop() nic.Tuning {
	settings := t.prompt()
	if t.Frames.UDPPort == 0 {
		settings.LoopQueue = new(uint32(0))
	}
	return settings
}

// layer makes the changes of one layer, and collects what package nic reports.
type layer struct {
	nic.Options
	name  string // of the interface
	lines []string
}

// layer returns a layer. It sets Force, since the inspection has refused what must not be changed.
func (h home) layer(which, name string) *layer {
	l := &layer{name: name}
	l.Dirs = nic.Dirs{Pins: afxdp.PinDir, Undo: h.path(which)}
	l.Force = true
	l.Logf = func(format string, args ...any) {
		l.lines = append(l.lines, fmt.Sprintf(format, args...))
	}
	return l
}

// tune is nic.Tune. A setting that the driver refuses only costs speed, and l.lines report it.
func (l *layer) tune(t nic.Tuning) error {
	if err := nic.Tune(l.Options, l.name, t); !errors.Is(err, nic.ErrPartly) {
		return err
	}
	return nil
}

// tuneBase also ends any deferral of interrupts, which would delay all set-ups that do not poll.
func (l *layer) tuneBase(t *tuning) error {
	settings := t.prompt()
	settings.DeferHardIRQs, settings.GroFlushTimeout = new(uint32(0)), new(time.Duration(0))
	return l.tune(settings)
}

// tuneSetup makes the changes that only one set-up needs. The loop has queue 0.
func (l *layer) tuneSetup(t *tuning) error {
	if !t.AFXDP {
		return l.tuneUDP(t)
	}
	// Else the node would do this, and leave an undo log on the host.
	if _, err := nic.PrepareXDP(l.Options, l.name); err != nil {
		return err
	}
	settings := t.forLoop()
	if t.BusyPoll {
		settings.BusyPolling()
		settings.Queue = new(uint32(0))
	}
	if err := l.tune(settings); err != nil || !t.Steers {
		return err
	}
	if err := nic.Steer(l.Options, l.name, t.Frames, nic.SteerAuto); err != nil {
		l.Logf("%v", err) // frames may take the slow path, which only costs speed
	}
	return nil
}

// tuneUDP prepares for a UDP socket that busy-polls. It polls only the queue of its first datagram,
// so all must arrive on the queue whose interrupts are deferred.
func (l *layer) tuneUDP(t *tuning) error {
	if !t.BusyPoll {
		return nil
	}
	if t.Steers {
		err := nic.Steer(l.Options, l.name, t.Frames, nic.SteerAuto)
		if err != nil && !l.DryRun {
			return fmt.Errorf("%s cannot steer the datagrams to one queue: add --queues 1", l.name)
		}
	}
	var values nic.Tuning
	values.BusyPolling() // Tune would judge it by what an AF_XDP socket can poll
	return l.tune(nic.Tuning{DeferHardIRQs: values.DeferHardIRQs,
		GroFlushTimeout: values.GroFlushTimeout, Queue: new(uint32(0))})
}

// maxWakeUs is how long an idle core may take to wake. Deeper sleep would slow only the set-ups
// with interrupts. With 0 idle cores would spin, and take time from a loop on their sibling.
const maxWakeUs = 2

// whileNeeded says for which set-ups a change is made. The set-ups of UDP change the NIC only for
// busy polling, and a UDP socket may poll where an AF_XDP socket cannot.
func (t *tuning) whileNeeded() string {
	if t.AFXDP {
		return ", only while a set-up needs it"
	}
	return ", only for UDP with busy polling"
}

// plan returns the changes that the measurement will make, and the findings that it expects.
func (a *agent) plan(t *tuning) (changes, findings []string, err error) {
	base := a.home.layer(baseLayer, a.need.Interface)
	setup := a.home.layer(setupLayer, a.need.Interface)
	base.DryRun, setup.DryRun = true, true
	if err := base.tuneBase(t); err != nil {
		return nil, nil, err
	}
	if err := setup.tuneSetup(t); err != nil {
		return nil, nil, err
	}
	for _, line := range slices.Concat(base.lines, setup.lines) {
		if !isChange(line) {
			continue
		}
		if !slices.Contains(base.lines, line) {
			line += t.whileNeeded()
		}
		changes = appendNew(changes, line)
	}
	findings = a.refusals(base, setup)
	if err := unix.Access(dataplane.DMALatencyPath, unix.W_OK); err != nil {
		findings = append(findings, mayStillSleep)
	} else {
		changes = append(changes, "the cores stay out of deep sleep")
	}
	for _, l := range slices.DeleteFunc(a.examine(doctor.Yellow, t), t.fixes) {
		findings = append(findings, findingOf(l))
	}
	return changes, findings, nil
}

const mayStillSleep = "cores may sleep deeply, which slows the set-ups with interrupts: " +
	dataplane.DMALatencyPath + " cannot be written"

// tune makes the changes that all set-ups share, and returns the findings.
func (a *agent) tune(t *tuning) (findings []string, err error) {
	if err := a.home.noteInterface(a.need.Interface); err != nil {
		return nil, err
	}
	base := a.home.layer(baseLayer, a.need.Interface)
	if err := base.tuneBase(t); err != nil {
		return nil, err
	}
	findings = a.refusals(base)
	a.allowSleep, err = dataplane.HoldDMALatency(maxWakeUs)
	if err != nil {
		findings = append(findings, mayStillSleep)
	}
	for _, l := range a.examine(doctor.Yellow, t) {
		findings = append(findings, findingOf(l))
	}
	return findings, nil
}

// restore undoes a layer. No job runs.
func (h home) restore(which string) error {
	name, err := os.ReadFile(h.path(interfaceFile))
	if err != nil { // nothing was changed
		return nil
	}
	link, err := netlist.ByName(string(name))
	if err != nil { // its settings are gone with it
		return nil
	}
	awaitDetach(link.Index)
	l := h.layer(which, link.Name)
	err = nic.Restore(l.Options, link.Name)
	if errors.Is(err, nic.ErrPartly) {
		return fmt.Errorf("the driver refused to restore a setting: %s",
			strings.Join(l.lines, "; "))
	}
	return err
}

// programOn returns the XDP program of an interface, or nil.
func programOn(index int) *afxdp.Program {
	p, _ := afxdp.ProgramOn(index, afxdp.PinFolder(afxdp.PinDir, index)) // unknown counts as none
	return p
}

// awaitDetach waits until the XDP program of an ended job is gone, since a driver may reset its
// settings then. A program that the owner has pinned stays.
func awaitDetach(index int) {
	const tries, pause = 500, 10 * time.Millisecond
	for range tries {
		if p := programOn(index); p == nil || !p.Ours || p.ByPins {
			return
		}
		time.Sleep(pause)
	}
}
