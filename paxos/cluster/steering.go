package cluster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Steering is one kind of frame that a NIC's rules can tell from others, with the AF_XDP endpoints
// that such frames are for. A rule sees the EtherType, or the IP address and the UDP port. It does
// not see the node that a frame names.
type Steering struct {
	EtherType uint16     // 0 on the link udp4
	UDPPort   uint16     // 0 on the link ethernet
	IP        netip.Addr // invalid unless the host has several addresses
	VLAN      uint16

	// Endpoints are in the order of their queues. If there are several, the first one receives for
	// all, and forwards through shared memory.
	Endpoints []Endpoint
}

// SteeringOf returns the steering of an endpoint's frames, in the first group of the file.
func (f *File) SteeringOf(e Endpoint) Steering {
	s := Steering{VLAN: f.VLAN, Endpoints: []Endpoint{e}}
	isUDP := f.LinkLayer() == LinkUDP4
	if isUDP {
		s.UDPPort = e.Port
	} else {
		s.EtherType = f.EtherType
	}
	for _, other := range f.Endpoints() {
		if other.Key == e.Key || !other.Listed() || !SameHost(e, other) {
			continue
		}
		alike := other.MAC == e.MAC
		if isUDP {
			alike = other.IP == e.IP && other.Port == e.Port
		}
		if alike {
			s.Endpoints = append(s.Endpoints, other)
		}
		if isUDP && other.IP != e.IP {
			s.IP = e.IP // in all rules of the host: Intel's NICs take only one mask
		}
	}
	slices.SortFunc(s.Endpoints, func(a, b Endpoint) int { return cmp.Compare(a.Queue, b.Queue) })
	return s
}

// Receiver returns the endpoint on whose queue the frames should arrive.
func (s *Steering) Receiver() Endpoint { return s.Endpoints[0] }

// Command returns the command that makes the rule on an interface.
func (s *Steering) Command(name string) string {
	frames := fmt.Sprintf("--ethertype 0x%04X", s.EtherType)
	if s.UDPPort != 0 {
		frames = fmt.Sprintf("--udp-port %d", s.UDPPort)
	}
	if s.IP.IsValid() {
		frames += fmt.Sprintf(" --ip %v", s.IP)
	}
	if s.VLAN != 0 {
		frames += fmt.Sprintf(" --vlan %d", s.VLAN)
	}
	return fmt.Sprintf("wirepaxos nic steer %s %s --queue %d", name, frames, s.Receiver().Queue)
}

// Forwarding says who receives for whom, and how to avoid that. It returns "" for one endpoint.
func (s *Steering) Forwarding() string {
	if len(s.Endpoints) == 1 {
		return ""
	}
	var others []string
	for _, e := range s.Endpoints[1:] {
		others = append(others, fmt.Sprintf("%s (queue %d)", e.Name(), e.Queue))
	}
	cure := `set a different "port" for each node`
	if s.UDPPort == 0 {
		cure = `write link = "udp4", and set "ip" and a different "port" for each node`
	}
	first := s.Receiver()
	return fmt.Sprintf("the NIC cannot tell the frames of %s (queue %d) from those of %s. So %[1]s "+
		"receives all, and forwards them through shared memory; the other queues only send. To "+
		"let each receive on its own queue, change the cluster file: %[4]s",
		first.Name(), first.Queue, strings.Join(others, " and "), cure)
}

// Name names the nodes of the endpoint: "node 1,2".
func (e *Endpoint) Name() string {
	var ids []string
	for _, n := range e.Nodes {
		ids = append(ids, fmt.Sprint(n.ID))
	}
	return "node " + strings.Join(ids, ",")
}

// CheckSteering returns an error if no rules can send each group's frames to its queue.
func (f *File) CheckSteering() error {
	if f.Transport != TransportAFXDP {
		return f.fault("transport", "transport %q binds no queue, so it needs no steering",
			f.Transport)
	}
	if f.groupsLookAlike() {
		return f.fault("groups", "%s", alikeGroups)
	}
	return nil
}

const alikeGroups = "a NIC cannot tell the frames of these groups apart: " +
	`write ethertypes = [...] with one for each, or link = "udp4"`

func (f *File) groupsLookAlike() bool {
	return len(f.Groups) > 0 && f.LinkLayer() == LinkEthernet && f.EtherTypes == nil
}
