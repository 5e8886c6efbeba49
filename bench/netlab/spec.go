package netlab

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"
)

const (
	// MaxHosts is the number of entries in the switch's tables.
	MaxHosts = 64
	// MaxQueues bounds the queues of one host.
	MaxQueues = 16
	// MaxRules bounds the steering rules of one host.
	MaxRules = 64
	// MinMTU is IPv4's minimum; MaxMTU is that of most networks with jumbo frames.
	MinMTU = 68
	MaxMTU = 9000
	// pageMTU fits one page beside the headroom of native XDP on veth.
	pageMTU = 3400
	// DefaultMTU is that of Ethernet.
	DefaultMTU = 1500
	// MaxDelay bounds Faults.Delay, since delayed frames lie in memory.
	MaxDelay = 10 * time.Second

	million = 1_000_000
)

// Interface is the name of every host's end of its pair, inside its namespace.
const Interface = "wp0"

// switchName takes the place of a host's name in the name of the switch's namespace.
const switchName = "sw"

// A lab's name has no dash, so that "wp-LAB-HOST" is unique.
var (
	labName  = regexp.MustCompile(`^[a-z0-9][a-z0-9_]{0,23}$`)
	hostName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,23}$`)
)

// ErrNoSwitch is returned by methods that need a switch if the lab is a pair or has a bridge.
var ErrNoSwitch = errors.New(
	"hosts joined directly or by a bridge have no switch: set Spec.ForceSwitch, and no Spec.Bridge")

// Spec describes a lab.
type Spec struct {
	// of the lab: a letter or digit, then letters, digits and underscores, lower case, at most 24
	Name        string
	Hosts       []HostSpec // 2 to MaxHosts
	MTU         int        // of all links; 0 is DefaultMTU
	Faults      Faults
	ForceSwitch bool // build a switch for two hosts too, say to set faults later
	// A bridge of the kernel takes the place of the switch. The links keep their offloads; there
	// are no faults, and each host has one queue.
	Bridge bool
	// With Bridge, a host gets only packets of the MTU, as from a wire. The batches of segmentation
	// offload are cut on the way, on the sender's CPU, and the host joins the packets again (GRO).
	Segmented bool
}

// HostSpec is one host.
type HostSpec struct {
	Name   string // lower case, at most 24; dashes are allowed; not "sw"
	Queues int    // receive and transmit queues of its interface; 0 is 1
	Steer  []Rule // the first that matches chooses a frame's queue; if none does, it is 0
	Hears  bool   // mirror port: it gets a copy of each frame for another host
}

// Rule sends frames with Bytes at Offset to one of the host's queues.
type Rule struct {
	Offset int    // from the first byte of the Ethernet header, not counting an 802.1Q tag
	Bytes  []byte // 1, 2 or 4 bytes in wire order
	Queue  int
}

// Faults are the rates at which the switch drops, duplicates and delays frames, in parts per
// million of those that enter it. At most one fault applies to a frame, and for multicast it
// applies to all receivers.
type Faults struct {
	DropPPM      uint32
	DuplicatePPM uint32
	DelayPPM     uint32
	Delay        time.Duration // of a delayed frame, at least; the timer adds about 0.1 ms
}

func (f Faults) none() bool { return f.DropPPM == 0 && f.DuplicatePPM == 0 && f.DelayPPM == 0 }

func (f Faults) validate() error {
	for _, rate := range []struct {
		what string
		ppm  uint32
	}{{"drop", f.DropPPM}, {"duplicate", f.DuplicatePPM}, {"delay", f.DelayPPM}} {
		if rate.ppm > million {
			return fmt.Errorf("%s rate %d: it is in parts per million, at most %d", rate.what,
				rate.ppm, million)
		}
	}
	if f.Delay < 0 || f.Delay > MaxDelay {
		return fmt.Errorf("delay %v: must lie between 0 and %v", f.Delay, MaxDelay)
	}
	if f.DelayPPM > 0 && f.Delay == 0 {
		return errors.New("a rate of delayed frames without a delay: set Faults.Delay")
	}
	return nil
}

// Host is one host of a running lab.
type Host struct {
	Name      string           `json:"name"`
	Namespace string           `json:"namespace"` // as `ip netns` names it
	Interface string           `json:"interface"`
	MAC       net.HardwareAddr `json:"mac"` // alike in every lab, as the IP address is
	IP        netip.Addr       `json:"ip"`
	Queues    int              `json:"queues"`
}

// namespaceOf returns the name of a host's namespace, or of the switch's.
func namespaceOf(lab, host string) string { return "wp-" + lab + "-" + host }

// addressOf returns the addresses of the host in a slot.
func addressOf(slot int) (net.HardwareAddr, netip.Addr) {
	return net.HardwareAddr{0x02, 0x57, 0x50, 0, 0, byte(slot + 1)},
		netip.AddrFrom4([4]byte{10, 77, 0, byte(slot + 1)})
}

// subnetBits is the prefix length that all hosts share.
const subnetBits = 24

// validate fills in defaults and checks the rest.
func (s *Spec) validate() error {
	if !labName.MatchString(s.Name) {
		return fmt.Errorf(
			"lab %q: name it with at most 24 lower-case letters, digits and underscores", s.Name)
	}
	s.MTU = cmp.Or(s.MTU, DefaultMTU)
	if s.MTU < MinMTU || s.MTU > MaxMTU {
		return fmt.Errorf("lab %s: MTU %d: must lie between %d and %d", s.Name, s.MTU,
			MinMTU, MaxMTU)
	}
	if len(s.Hosts) < 2 || len(s.Hosts) > MaxHosts {
		return fmt.Errorf("lab %s: %d hosts: must be 2 to %d", s.Name, len(s.Hosts), MaxHosts)
	}
	if err := s.Faults.validate(); err != nil {
		return fmt.Errorf("lab %s: %w", s.Name, err)
	}
	if s.Segmented && !s.Bridge {
		return fmt.Errorf("lab %s: Segmented needs Bridge: a switch carries no batches", s.Name)
	}
	hosts := make([]HostSpec, len(s.Hosts))
	seen := make(map[string]bool)
	for i, h := range s.Hosts {
		h.Queues = cmp.Or(h.Queues, 1)
		if err := h.validate(); err != nil {
			return fmt.Errorf("lab %s: %w", s.Name, err)
		}
		if s.Bridge && (h.Queues > 1 || h.Hears || !s.Faults.none()) {
			return fmt.Errorf("lab %s: a bridge has no faults, queues or host that hears all",
				s.Name)
		}
		if seen[h.Name] {
			return fmt.Errorf("lab %s: host %s is there twice", s.Name, h.Name)
		}
		seen[h.Name] = true
		hosts[i] = h
	}
	if i := s.listener(); i >= 0 && slices.ContainsFunc(s.Hosts[i+1:], hears) {
		return fmt.Errorf("lab %s: two hosts hear all frames: one may", s.Name)
	}
	if s.MTU > pageMTU && s.listener() >= 0 {
		return fmt.Errorf("lab %s: MTU %d: a host can hear all frames up to %d", s.Name, s.MTU,
			pageMTU)
	}
	s.Hosts = hosts // a copy: the caller's slice stays as it was
	return nil
}

func (h HostSpec) validate() error {
	if !hostName.MatchString(h.Name) || h.Name == switchName {
		return fmt.Errorf(
			"host %q: name it with at most 24 lower-case letters, digits, dashes and underscores, not %q",
			h.Name, switchName)
	}
	if h.Queues < 1 || h.Queues > MaxQueues {
		return fmt.Errorf("host %s: %d queues: must be 1 to %d", h.Name, h.Queues, MaxQueues)
	}
	if len(h.Steer) > MaxRules {
		return fmt.Errorf("host %s: %d steering rules: at most %d", h.Name, len(h.Steer), MaxRules)
	}
	for i, r := range h.Steer {
		if n := len(r.Bytes); n != 1 && n != 2 && n != 4 {
			return fmt.Errorf("host %s: steering rule %d matches %d bytes: must be 1, 2 or 4",
				h.Name, i, n)
		}
		if r.Offset < 0 || r.Offset > MaxMTU {
			return fmt.Errorf("host %s: steering rule %d: offset %d lies in no frame",
				h.Name, i, r.Offset)
		}
		if r.Queue < 0 || r.Queue >= h.Queues {
			return fmt.Errorf("host %s: steering rule %d: queue %d: the host has %d", h.Name, i,
				r.Queue, h.Queues)
		}
	}
	return nil
}

func hears(h HostSpec) bool { return h.Hears }

// listener returns the slot of the host on the mirror port, or -1.
func (s *Spec) listener() int { return slices.IndexFunc(s.Hosts, hears) }

// direct reports whether the spec needs no switch: two hosts of one queue, without faults.
func (s *Spec) direct() bool {
	return len(s.Hosts) == 2 && s.Faults.none() && !s.ForceSwitch && s.Hosts[0].Queues == 1 &&
		s.Hosts[1].Queues == 1
}

// hosts returns the hosts that Up will build, in the order of the spec.
func (s *Spec) hosts() []Host {
	hosts := make([]Host, len(s.Hosts))
	for i, h := range s.Hosts {
		mac, ip := addressOf(i)
		hosts[i] = Host{
			Name: h.Name, Namespace: namespaceOf(s.Name, h.Name), Interface: Interface, MAC: mac,
			IP: ip, Queues: h.Queues,
		}
	}
	return hosts
}
