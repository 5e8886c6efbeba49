package cluster

import (
	"errors"
	"fmt"
	"slices"

	"wirepaxos/dataplane"
)

// Several groups in one file.
//
// Each group is a Paxos of its own on the same nodes. A process has a loop, a port and a core for
// each group. The file lists them (queues, ports, cores, ethertypes), or names those of the first
// group, and each next group has the next queue, UDP port and core. A node without a core has none
// in any group. Without ethertypes all groups share one.
//
// ForGroup and Split return the file as one group sees it. Only Validate, Encode and AddNode work
// on a file with several groups; everything else sees its first group.

// MaxGroups is how many groups a file may have: a process has a loop and rings for each.
const MaxGroups = 64

// GroupsFrom returns n consecutive groups.
func GroupsFrom(first uint16, n int) []uint16 {
	groups := make([]uint16, n)
	for i := range groups {
		groups[i] = first + uint16(i)
	}
	return groups
}

// AllGroups returns the ids of the file's groups, in its order. There is at least one.
func (f *File) AllGroups() []uint16 {
	if len(f.Groups) == 0 {
		return []uint16{f.Group}
	}
	return slices.Clone(f.Groups)
}

// ForGroup returns the file as group sees it: that group alone, with its queues, ports and cores.
// If the file has one group, it is the file itself. The error lists the groups.
func (f *File) ForGroup(group uint16) (*File, error) {
	i := slices.Index(f.AllGroups(), group)
	if i < 0 {
		return nil, f.fault("groups", "no group %d: choose from %s", group,
			joined(f.AllGroups(), "%d"))
	}
	return f.view(i), nil
}

// Split returns the file as each of its groups sees it, in their order.
func (f *File) Split() (files []*File) {
	for i := range f.AllGroups() {
		files = append(files, f.view(i))
	}
	return files
}

// SetGroups replaces the groups of the file. Nodes lose the lists that they had for them.
func (f *File) SetGroups(groups ...uint16) {
	f.Group, f.Groups, f.EtherTypes, f.Firsts = groups[0], slices.Clone(groups), nil, nil
	if len(groups) == 1 {
		f.Groups = nil
	}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		n.Queues, n.Ports, n.Cores = nil, nil, nil
	}
}

// view returns the file of group number i. After checkGroups no number in it overflows.
func (f *File) view(i int) *File {
	if len(f.Groups) == 0 {
		return f
	}
	v := *f
	v.Group, v.Groups, v.EtherTypes, v.Firsts = f.Groups[i], nil, nil, nil
	v.UDPPort += uint16(i)
	v.laterGroup = i > 0
	if f.EtherTypes != nil {
		v.EtherType = f.EtherTypes[i]
	}
	if f.Firsts != nil {
		v.First = f.Firsts[i]
	}
	v.Nodes = slices.Clone(f.Nodes)
	for k := range v.Nodes {
		n := &v.Nodes[k]
		n.Queue = forGroup(i, n.Queue, n.Queues, -1)
		n.Port = forGroup(i, n.Port, n.Ports, 0)
		n.Bind = shiftBind(n.Bind, f.portOf(f.Nodes[k]), v.portOf(*n))
		n.Core = forGroup(i, n.Core, n.Cores, dataplane.NoCore)
		n.Queues, n.Ports, n.Cores = nil, nil, nil
	}
	return &v
}

// forGroup returns a per-group setting, such as the queue: list[i], or first+i without a list. An
// unset first (none) stays unset.
func forGroup[N int | uint16](i int, first N, list []N, none N) N {
	switch {
	case list != nil:
		return list[i]
	case first == none:
		return none
	}
	return first + N(i)
}

// checkGroups checks what must hold before view can be called.
func (f *File) checkGroups() error {
	last := len(f.AllGroups()) - 1
	switch sorted := slices.Sorted(slices.Values(f.Groups)); {
	case len(f.Groups) == 1, len(f.Groups) > MaxGroups:
		return f.fault("groups", "%d groups: write 2 to %d, or leave groups out for one",
			len(f.Groups), MaxGroups)
	case len(slices.Compact(sorted)) <= last && last > 0:
		return f.fault("groups", "groups %v has one twice: take it out", f.Groups)
	case f.AllGroups()[0] != f.Group:
		return f.fault("group", "group %d is not the first of groups %v: write one of the two",
			f.Group, f.Groups)
	case int(f.UDPPort)+last > 0xFFFF:
		return f.fault("udp_port", "udp_port %d leaves no port for group %d: write a lower one",
			f.UDPPort, f.Groups[last])
	}
	if err := checkList(f, "ethertypes", f.EtherType, f.EtherTypes); err != nil {
		return f.fault("ethertypes", "%v", err)
	}
	if err := checkList(f, "firsts", f.First, f.Firsts); err != nil {
		return f.fault("firsts", "%v", err)
	}
	for _, n := range f.Nodes {
		if err := checkList(f, "queues", n.Queue, n.Queues); err != nil {
			return f.NodeError(n, "queues", "%v", err)
		}
		if err := checkList(f, "ports", n.Port, n.Ports); err != nil {
			return f.NodeError(n, "ports", "%v", err)
		}
		if err := checkList(f, "cores", n.Core, n.Cores); err != nil {
			return f.NodeError(n, "cores", "%v", err)
		}
		if n.Ports == nil && int(n.Port)+last > 0xFFFF {
			return f.NodeError(n, "port",
				"port %d leaves none for group %d: write a lower one, or ports", n.Port,
				f.Groups[last])
		}
	}
	return nil
}

// checkList checks a list that has a number for each group against the number of the first group.
func checkList[N comparable](f *File, key string, first N, list []N) error {
	switch groups := len(f.AllGroups()); {
	case list == nil:
		return nil
	case len(list) != groups:
		return fmt.Errorf("%s has %d numbers: write %d, one for each group", key, len(list),
			groups)
	case list[0] != first:
		return fmt.Errorf("%s begins with %v, but the first group has %v: write one of the two",
			key, list[0], first)
	}
	return nil
}

// checkOtherGroups checks the file as each group but the first sees it, and that groups do not
// share an EtherType, a queue or a port.
func (f *File) checkOtherGroups() error {
	if len(f.Groups) == 0 {
		return nil
	}
	for _, v := range f.Split()[1:] {
		if err := v.Validate(); err != nil {
			e := new(Error)
			errors.As(err, &e)
			e.Text = fmt.Sprintf("group %d: %s", v.Group, e.Text)
			return err
		}
	}
	for i, t := range f.EtherTypes {
		if slices.Index(f.EtherTypes, t) < i {
			return f.fault("ethertypes",
				"ethertype 0x%04X is there twice: write different ones, or one ethertype for all",
				t)
		}
	}
	return f.checkShared()
}

// checkShared checks that no two groups use the same queue, which has one socket, or UDP port,
// by which a NIC tells them apart.
func (f *File) checkShared() error {
	type user struct{ group, node uint16 }
	users := map[string]user{} // of each queue and port
	for _, v := range f.Split() {
		for _, e := range v.Endpoints() {
			queue, port := fmt.Sprintf("queue %d of %s", e.Queue, e.nic()), ""
			if f.Transport != TransportAFXDP {
				queue = ""
			}
			if f.LinkLayer() == LinkUDP4 && e.advertised() != "" {
				port = hostPort(e.advertised(), e.Port)
			}
			for _, use := range []struct{ key, what string }{{"queue", queue}, {"port", port}} {
				other, taken := users[use.what]
				if taken && other.group != v.Group && use.what != "" {
					return v.NodeError(e.Nodes[0], use.key,
						"%s in group %d is taken by node %d in group %d: "+
							"write %ss = [...], one for each group, that nobody else has",
						use.what, v.Group, other.node, other.group, use.key)
				}
				users[use.what] = user{v.Group, e.Nodes[0].ID}
			}
		}
	}
	return nil
}

// nic names the NIC of an AF_XDP endpoint.
func (e *Endpoint) nic() string {
	if !e.Listed() {
		return e.Key
	}
	if e.MAC.IsZero() {
		return "ip " + e.IP.String()
	}
	return "mac " + e.MAC.String()
}

// IsLaterGroup reports whether f is the view of a group other than the first.
func (f *File) IsLaterGroup() bool { return f.laterGroup }
