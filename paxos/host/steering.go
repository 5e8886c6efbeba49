package host

import (
	"fmt"
	"net/netip"
	"slices"

	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/netlist"
	"wirepaxos/paxos/cluster"
)

// SteeringRules returns the rules that send the frames of all nodes on an interface of this machine
// to their queues. notes name the nodes that no rule can tell apart.
func SteeringRules(f *cluster.File, name string) (rules []nic.Rule, notes []string, err error) {
	if err := f.CheckSteering(); err != nil {
		return nil, nil, err
	}
	link, err := findInterface(name)
	if err != nil {
		return nil, nil, err
	}
	for _, g := range f.Split() {
		for _, e := range g.Endpoints() {
			s := g.SteeringOf(e)
			if !hasAddressOf(link, &e) || s.Receiver().Key != e.Key {
				continue
			}
			rules = append(rules, nic.Rule{EtherType: s.EtherType, UDPPort: s.UDPPort, IP: s.IP,
				VLAN: s.VLAN, Queue: e.Queue})
			if note := s.Forwarding(); note != "" {
				notes = append(notes, note)
			}
		}
	}
	if len(rules) == 0 {
		return nil, nil, fmt.Errorf("%s: no node has the MAC %v of %s, or one of its IP addresses: "+
			"name the nodes' interface, and give it their address first", f.Name, link.HardwareAddr,
			name)
	}
	return rules, notes, nil
}

// findInterface takes an alternative name too.
func findInterface(name string) (netlist.Interface, error) {
	all, err := netlist.Interfaces()
	if err != nil {
		return netlist.Interface{}, fmt.Errorf("list the interfaces of this machine: %w", err)
	}
	if link, err := netlist.ByName(name); err == nil {
		for _, i := range all {
			if i.Index == link.Index {
				return i, nil
			}
		}
	}
	return netlist.Interface{}, fmt.Errorf("interface %q %w: `wirepaxos nic list` shows those that "+
		"do", name, nic.ErrNoInterface)
}

func hasAddressOf(link netlist.Interface, e *cluster.Endpoint) bool {
	hasMAC := !e.MAC.IsZero() && slices.Equal(link.HardwareAddr, e.MAC[:])
	return hasMAC ||
		slices.ContainsFunc(link.Prefixes, func(p netip.Prefix) bool { return p.Addr() == e.IP })
}
