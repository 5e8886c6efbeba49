package nic

import (
	"errors"
	"fmt"
	"os/user"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
)

// linkTimeout bounds how long Attach waits for a link that the driver resets.
const linkTimeout = 60 * time.Second

// Attach pins our XDP program and its maps for an interface. They persist while no node runs, and
// nodes that open a port on the interface use them. It keeps the NIC's interrupt coalescing, the
// RSS table of Tune and Steer, and the interrupts off the cores of loops. It calls PrepareXDP.
func Attach(o Options, name string) error {
	owner, err := o.owner()
	if err != nil {
		return err
	}
	link, err := findToChange(name, o.Force)
	if err != nil {
		return err
	}
	on, err := afxdp.ProgramOn(link.Attrs().Index, o.pins(link.Attrs().Index))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	folder := o.pins(link.Attrs().Index)
	var replace *afxdp.Program
	switch {
	case on == nil:
		o.Logf("%s: attach our XDP program", name)
	case on.Ours:
		o.Logf("%s: keep our XDP program (id %d), which is attached", name, on.ID)
	case !o.Replace:
		return fmt.Errorf("%s has the XDP program %q (id %d), which is not ours: stop what attached "+
			"it, or take it off with --replace", name, on.Name, on.ID)
	case link.Attrs().RawFlags&unix.IFF_UP == 0: // our attach would fail after the detach
		return fmt.Errorf("%s is down: run `ip link set dev %s up`", name, name)
	default:
		replace = on
		o.Logf("%s: take off the XDP program %q (id %d), for good: detach and restore do not put "+
			"it back", name, on.Name, on.ID)
		o.Logf("%s: attach our XDP program", name)
	}
	o.Logf("%s: pin it and its maps in %s", name, folder)
	if o.User != "" {
		o.Logf("%s: give the pins to user %s, whose roles then need CAP_NET_RAW only", name, o.User)
	}
	if _, err := PrepareXDP(o, name); err != nil {
		o.Logf("%v", err) // a generic program still works
	}
	if o.DryRun {
		return nil
	}
	return o.keepingTuning(link, func() error {
		err := o.attach(link, replace, folder, owner)
		if err != nil {
			_ = o.cleanPins() // keep the original error
		}
		return err
	})
}

// keepingTuning runs attach in the host's mounts, and then sets again what the driver has reset.
func (o *Options) keepingTuning(link netlink.Link, attach func() error) error {
	return o.locked(func() error {
		// The tuning only saves time, so a failure to keep it must not keep nodes from starting.
		if d, done, err := openDriver(link.Attrs()); err == nil {
			defer done()
			j := &job{Options: *o, link: link, driver: d}
			coalesceAgain := j.keepCoalescing()
			defer func() {
				coalesceAgain()
				if err := errors.Join(j.undoResets(), j.keepInterruptsOff()); err != nil {
					o.Logf("%v", err)
				}
			}()
		}
		return o.inHostMounts(attach)
	})
}

// owner returns the UID of the user who gets the pins.
func (o *Options) owner() (int, error) {
	if o.User == "" {
		return afxdp.KeepOwner, nil
	}
	u, err := user.Lookup(o.User)
	if err != nil {
		return 0, fmt.Errorf("--user %s: there is no such user: run `useradd --system %s`", o.User,
			o.User)
	}
	return strconv.Atoi(u.Uid)
}

// attach detaches the program to replace, if there is one, and pins ours.
func (o *Options) attach(l netlink.Link, replace *afxdp.Program, folder string, owner int) error {
	if err := o.mountBPFFS(); err != nil {
		return err
	}
	name, index := l.Attrs().Name, l.Attrs().Index
	if replace != nil {
		if err := afxdp.TakeOff(index, replace.ID); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if err := afxdp.Pin(name, folder, owner); err != nil {
		if replace != nil {
			return fmt.Errorf("%w: program %q is off, and ours is not in its place: %w", ErrPartly,
				replace.Name, err)
		}
		return err
	}
	hadLink := l.Attrs().RawFlags&unix.IFF_RUNNING != 0
	report := func(line string) { o.Logf("%s: %s", name, line) }
	if hadLink && !afxdp.WaitForLink(index, linkTimeout, nil, report) {
		return fmt.Errorf("%s: %w: the program is attached and pinned, but the link is not back: "+
			"look at the cable and at `ip link show dev %s`", name, ErrPartly, name)
	}
	return nil
}

// Detach removes an interface's bpffs pins. The program is detached once no process uses it.
// If it is gone, Detach also undoes PrepareXDP.
func Detach(o Options, name string) error {
	link, err := findToChange(name, o.Force)
	if err != nil {
		return err
	}
	index := link.Attrs().Index
	detach := func() error {
		folders := o.pinsOf(index)
		if len(folders) == 0 {
			o.Logf("%s: nothing is pinned", name)
		}
		for _, folder := range folders {
			o.Logf("%s: remove the pins in %s", name, folder)
			if o.DryRun {
				continue
			}
			if err := afxdp.Unpin(folder); err != nil {
				return err
			}
		}
		if o.DryRun {
			return nil
		}
		if err := o.cleanPins(); err != nil || len(folders) == 0 {
			return err
		}
		return o.reportRemaining(name, index)
	}
	return o.locked(func() error {
		if err := o.inHostMounts(detach); err != nil || o.DryRun {
			return err
		}
		return newOffloadJob(o, link).restoreOffloads()
	})
}

// reportRemaining reports a program that stays attached because processes use it. The kernel takes
// a moment to detach an unused program.
func (o *Options) reportRemaining(name string, index int) error {
	const limit, pause = 500 * time.Millisecond, 5 * time.Millisecond
	for start := time.Now(); ; time.Sleep(pause) {
		on, err := afxdp.ProgramOn(index, o.pins(index))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if on == nil || !on.Ours {
			return nil
		}
		if time.Since(start) > limit {
			o.Logf("%s: program %q (id %d) stays attached while processes have ports there", name,
				on.Name, on.ID)
			return nil
		}
	}
}
