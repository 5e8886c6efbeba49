package nic

import (
	"cmp"
	"fmt"
	"strings"
)

// String describes the interface in some lines of text.
func (i *Interface) String() string {
	var b strings.Builder
	state := "down"
	switch {
	case i.Running:
		state = "up"
	case i.Up:
		state = "up, no link"
	}
	fmt.Fprintf(&b, "%s  %s  %s  MTU %d  %s", i.Name, cmp.Or(i.Driver, i.Kind), state, i.MTU, i.MAC)
	if i.SpeedMbps > 0 {
		fmt.Fprintf(&b, "  %d Mbit/s", i.SpeedMbps)
	}
	if i.NUMANode >= 0 {
		fmt.Fprintf(&b, "  NUMA node %d", i.NUMANode)
	}
	fmt.Fprintf(&b, "\n  queues   %v\n  XDP      %v\n", &i.Queues, &i.XDP)
	if i.Program != nil {
		fmt.Fprintf(&b, "  program  %s\n", i.describeProgram())
	}
	for _, h := range i.Holders {
		who := cmp.Or(h.Who(), "a process that is not visible from here")
		fmt.Fprintf(&b, "  queue %-3dAF_XDP socket of %s\n", h.Queue, who)
	}
	for _, r := range i.Rules {
		fmt.Fprintf(&b, "  rule %-4d%v\n", r.Place, &r)
	}
	if i.Changed > 0 {
		fmt.Fprintf(&b, "  changed  %d setting(s): `wirepaxos nic restore %s` puts them back\n",
			i.Changed, i.Name)
	}
	if i.DefaultRoute {
		b.WriteString("  carries the default route: changed only with --force\n")
	}
	for _, n := range i.Notes {
		fmt.Fprintf(&b, "  unknown  %s\n", n)
	}
	return b.String()
}

func (q *Queues) String() string {
	if !q.FromDriver {
		return fmt.Sprintf("%d (the driver does not report how many are in use)", q.Combined)
	}
	var parts []string
	for _, c := range []struct {
		name     string
		now, max int
	}{{"combined", q.Combined, q.MaxCombined}, {"rx", q.Rx, q.MaxRx}, {"tx", q.Tx, q.MaxTx}} {
		if c.max > 0 {
			parts = append(parts, fmt.Sprintf("%d %s of %d", c.now, c.name, c.max))
		}
	}
	return fmt.Sprintf("%d usable (%s)", q.Usable(), strings.Join(parts, ", "))
}

func (x *XDP) String() string {
	features := " (" + strings.Join(x.Features, " ") + ")"
	switch {
	case !x.Known:
		return "unknown"
	case !x.Native:
		return "generic only: the driver reports no XDP for sockets"
	case x.ZeroCopy && x.Bug != "":
		return "native, copy by default: " + x.Bug + features
	case x.ZeroCopy:
		return "native, zero-copy" + features
	case len(x.Lacks) > 0:
		return "native, copy only: the virtual machine was started without " +
			strings.Join(x.Lacks, ", ") + features
	}
	return "native, copy only" + features
}

func (i *Interface) describeProgram() string {
	p := i.Program
	text := fmt.Sprintf("%s (id %d), ", cmp.Or(p.Name, "unnamed"), p.ID)
	if p.Ours {
		text += "ours, "
	} else {
		text += "not ours: roles cannot use this interface, "
	}
	if p.Native {
		text += "in the driver"
	} else {
		text += "generic"
	}
	switch {
	case i.Pinned:
		text += ", pinned: stays when no role runs"
	case p.Ours:
		text += ", detached when the last role ends"
	}
	return text
}
