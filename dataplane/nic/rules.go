package nic

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Rule sends one kind of packet to a queue.
type Rule struct {
	EtherType uint16     // of raw Ethernet frames; 0: match UDPPort instead
	UDPPort   uint16     // destination port, IPv4
	IP        netip.Addr // destination address of UDP; zero: any
	VLAN      uint16     // 802.1Q tag; 0: untagged or any tag, depending on the NIC
	Queue     int        // or Dropped, or Elsewhere
}

// Special values of Queue, in rules that other programs made.
const (
	Dropped   = -1
	Elsewhere = -2 // a virtual function, or an RSS context
)

func (r *Rule) check() error {
	switch {
	case r.EtherType == 0 && r.UDPPort == 0:
		return errors.New("say which packets: --config FILE, --ethertype 0x88B5, or --udp-port P")
	case r.EtherType != 0 && (r.UDPPort != 0 || r.IP.IsValid()):
		return errors.New("--ethertype is for raw Ethernet, --udp-port and --ip are for UDP: " +
			"give one of the two")
	case r.EtherType != 0 && r.EtherType < 0x600:
		return fmt.Errorf("--ethertype %#x is a length, not a type: want 0x600 to 0xffff",
			r.EtherType)
	case r.IP.IsValid() && !r.IP.Is4():
		return fmt.Errorf("--ip %v: want an IPv4 address", r.IP)
	case r.VLAN > 4094:
		return fmt.Errorf("--vlan %d: want 1 to 4094", r.VLAN)
	case r.Queue < 0:
		return fmt.Errorf("--queue %d: want 0 or more", r.Queue)
	}
	return nil
}

// samePackets reports whether two rules match the same packets.
func (r *Rule) samePackets(other *Rule) bool {
	a, b := *r, *other
	a.Queue, b.Queue = 0, 0
	return a == b
}

// Covers reports whether r matches every packet that other matches.
func (r *Rule) Covers(other *Rule) bool {
	sameKind := r.EtherType != 0 && r.EtherType == other.EtherType ||
		r.UDPPort != 0 && r.UDPPort == other.UDPPort
	return sameKind && (!r.IP.IsValid() || r.IP == other.IP) &&
		(r.VLAN == 0 || r.VLAN == other.VLAN)
}

func (r *Rule) String() string { return r.packets() + " " + r.target() }

func (r *Rule) packets() string {
	text := "other packets"
	switch {
	case r.EtherType != 0:
		text = fmt.Sprintf("EtherType 0x%04X", r.EtherType)
	case r.UDPPort != 0:
		text = fmt.Sprintf("UDP port %d", r.UDPPort)
	}
	if r.IP.IsValid() {
		text += fmt.Sprintf(" of %v", r.IP)
	}
	if r.VLAN != 0 {
		text += fmt.Sprintf(", VLAN %d", r.VLAN)
	}
	return text
}

func (r *Rule) target() string {
	switch r.Queue {
	case Dropped:
		return "dropped"
	case Elsewhere:
		return "to a virtual function or an RSS context"
	}
	return fmt.Sprintf("to queue %d", r.Queue)
}

// PlacedRule is a rule in the NIC's table.
type PlacedRule struct {
	Place uint32 `json:"place"`
	Match string `json:"match"` // "UDP port 7471 of 10.0.0.1, VLAN 7"; "other packets"
	Queue int    `json:"queue"` // or Dropped, or Elsewhere
	Rule  Rule   `json:"-"`     // only Queue is set if Rule cannot express the match
}

func (p *PlacedRule) String() string { return p.Match + " " + p.Rule.target() }

// Rules returns the ntuple rules of an interface by location, and none if its driver has no rules.
func Rules(name string) ([]PlacedRule, error) { return readRules(ioctlOnly(name)) }

func readRules(d driver) (all []PlacedRule, err error) {
	table, err := readRuleTable(d)
	if hasNoRules(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the NIC's rules: %w", err)
	}
	slices.Sort(table.taken)
	for _, place := range table.taken {
		r, ok, err := readRule(d, place)
		if err != nil {
			return nil, fmt.Errorf("read rule %d of the NIC: %w", place, err)
		}
		if ok {
			all = append(all, PlacedRule{Place: place, Match: r.packets(), Queue: r.Queue, Rule: r})
		}
	}
	return all, nil
}

// hasNoRules reports whether err says that the driver has no table of rules.
func hasNoRules(err error) bool { return unsupported(err) || errors.Is(err, unix.EINVAL) }

// readRule reads the rule at a location; ok is false if the location is free.
func readRule(d driver, place uint32) (r Rule, ok bool, err error) {
	n := rxnfc{Command: getRule, Location: place}
	_, err = n.ask(d, 0)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) {
		return r, false, nil
	}
	return n.rule(), err == nil, err
}

// ruleSetting is a rule of ours in the NIC's table. Its value is "" while it is not there. It is
// found by its content, because other programs share the same table and a driver may choose
// locations.
type ruleSetting struct {
	place uint32 // or locationAny
	rule  Rule
}

// name contains the whole rule, so that Restore can find it.
func (s ruleSetting) name() string {
	place, ip := "any", "any"
	if s.place != locationAny {
		place = formatNumber(s.place)
	}
	if s.rule.IP.IsValid() {
		ip = s.rule.IP.String()
	}
	return fmt.Sprintf("rule/%s/ethertype %#x udp-port %d ip %s vlan %d queue %d", place,
		s.rule.EtherType, s.rule.UDPPort, ip, s.rule.VLAN, s.rule.Queue)
}

// parseRuleSetting is the inverse of name.
func parseRuleSetting(name string) (s ruleSetting, err error) {
	var place, ip string
	r := &s.rule
	name = strings.ReplaceAll(name, "/", " ") // where %s stops
	if _, err := fmt.Sscanf(name, "rule %s ethertype %v udp-port %d ip %s vlan %d queue %d", &place,
		&r.EtherType, &r.UDPPort, &ip, &r.VLAN, &r.Queue); err != nil {
		return s, err
	}
	s.place = locationAny
	if place != "any" {
		n, err := strconv.ParseUint(place, 10, 32)
		if err != nil {
			return s, err
		}
		s.place = uint32(n)
	}
	if ip != "any" {
		r.IP, err = netip.ParseAddr(ip)
	}
	return s, err
}

func (s ruleSetting) get(d driver) (string, error) {
	place, ok, err := s.find(d)
	if err != nil || !ok {
		return "", err
	}
	return fmt.Sprintf("%v, rule %d", &s.rule, place), nil
}

func (s ruleSetting) set(d driver, value string) error {
	if value != "" {
		_, err := s.rule.insertion(s.place).ask(d, 0)
		return err
	}
	place, ok, err := s.find(d)
	if err != nil || !ok {
		return err
	}
	_, err = (&rxnfc{Command: deleteRule, Location: place}).ask(d, 0)
	return err
}

// find returns the rule's location. At the requested location it accepts a rule whose match the
// driver reports in another form; elsewhere the whole rule must be equal.
func (s ruleSetting) find(d driver) (place uint32, ok bool, err error) {
	if s.place != locationAny {
		r, ok, err := readRule(d, s.place)
		if err != nil || ok && (r == s.rule || r == Rule{Queue: s.rule.Queue}) {
			return s.place, ok, err
		}
	}
	all, err := readRules(d)
	for _, other := range all {
		if other.Rule == s.rule {
			return other.Place, true, nil
		}
	}
	return 0, false, err
}
