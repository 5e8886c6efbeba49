//go:build system || long

package nic

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// requests is a driver that keeps the bytes of the last request.
type requests struct {
	driver
	last []byte
}

func (r *requests) request(b []byte) error { r.last = slices.Clone(b); return nil }

// The requests for rules have the layout of struct ethtool_rxnfc. Bytes that are not named are
// zero.
func TestRuleRequests(t *testing.T) {
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		t.Skip("needs a little-endian machine")
	}
	for _, c := range []struct {
		rule  Rule
		bytes map[int]string
	}{
		{Rule{EtherType: 0x88B5, Queue: 3}, map[int]string{
			0: "32000000", 16: "12000000", 32: "88b5", 104: "ffff", 168: "0300000000000000",
			176: "05000000",
		}},
		{Rule{EtherType: 0x88B5, VLAN: 7, Queue: 1}, map[int]string{
			0: "32000000", 16: "12000080", 32: "88b5", 82: "0007", 104: "ffff", 154: "0fff",
			168: "0100000000000000", 176: "05000000",
		}},
		{Rule{UDPPort: 7000, Queue: 2}, map[int]string{
			0: "32000000", 16: "02000000", 30: "1b58", 102: "ffff", 168: "0200000000000000",
			176: "05000000",
		}},
		{Rule{UDPPort: 7000, IP: netip.MustParseAddr("10.0.0.9"), Queue: 0}, map[int]string{
			0: "32000000", 16: "02000000", 24: "0a000009", 30: "1b58", 96: "ffffffff", 102: "ffff",
			176: "05000000",
		}},
	} {
		want := make([]byte, 192) // sizeof(struct ethtool_rxnfc)
		for at, text := range c.bytes {
			b, err := hex.DecodeString(text)
			must(t, err)
			copy(want[at:], b)
		}
		var r requests
		_, err := c.rule.insertion(5).ask(&r, 0)
		must(t, err)
		if string(r.last) != string(want) {
			t.Errorf("%v:\n%x\n%x", &c.rule, r.last, want)
		}
	}
}

// The rule goes to the last free place of the table, after filters were turned on. Restore undoes
// both.
func TestSteerByRule(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{0: {}, 1023: {}}, size: 1024, channels: queues(4, 8),
		features: filters(false)}
	w := newTrial(t, f)
	must(t, w.steer(&Rule{EtherType: 0x88B5, Queue: 3}, SteerAuto))
	w.expectChanges(t, "feature", "rule insert 1022")
	w.expectLine(t, "eth7: ntuple: off -> on")
	w.expectLine(t, "rule/1022: none -> EtherType 0x88B5 to queue 3")
	must(t, w.restore())
	w.expectChanges(t, "rule delete 1022", "feature")
	if undo, err := readUndoLog(w.undoPath("eth7")); undo != nil || err != nil {
		t.Fatalf("kept %v, %v", undo, err)
	}
}

// A NIC without rules steers all IP packets by its table. It cannot steer raw Ethernet frames.
func TestSteerByRSS(t *testing.T) {
	f := &fake{table: []uint32{0, 1, 2, 3, 0, 1, 2, 3}, channels: queues(4, 4)}
	w := newTrial(t, f)
	err := w.steer(&Rule{EtherType: 0x88B5, Queue: 1}, SteerAuto)
	expect(t, err, "eth7: cannot steer", "no ntuple filters", "queue 0")
	w.expectChanges(t)
	must(t, w.steer(&Rule{UDPPort: 7000, Queue: 2}, SteerAuto))
	w.expectLine(t, "all IP packets are steered instead")
	w.expectChanges(t, "indirection [2 2 2 2 2 2 2 2]")
	must(t, w.restore())
	w.expectChanges(t, "indirection []") // the driver's own table
	if got := formatTable(f.table); got != "0,1,2,3,0,1,2,3" {
		t.Fatalf("restored %s", got)
	}
}

// igb's own table has a block for each queue. An uneven table is a user's.
func TestRestoreTable(t *testing.T) {
	for want, table := range map[string][]uint32{"[]": {0, 0, 1, 1}, "[0 1 1 1]": {0, 1, 1, 1}} {
		w := newTrial(t, &fake{table: table, channels: queues(2, 2)})
		must(t, w.steer(&Rule{UDPPort: 7000, Queue: 1}, SteerRSS))
		must(t, w.restore())
		w.expectChanges(t, "indirection [1 1 1 1]", "indirection "+want)
	}
}

// The table of an interface does not count for packets that arrive on others below it.
func TestSteerBelow(t *testing.T) {
	f := &fake{driver: "hv_netvsc", table: []uint32{0, 1}, channels: queues(2, 2)}
	w := newTrial(t, f)
	expect(t, w.steer(&Rule{UDPPort: 7000}, SteerAuto), "cannot steer", "its virtual function",
		"--queues 1")
	f.driver = "bonding"
	expect(t, w.steer(&Rule{UDPPort: 7000}, SteerAuto), "on its ports", "on each of them")
	w.expectChanges(t)
}

// The X710 has no rules for raw Ethernet frames, but spreads them by its table like IP packets.
func TestSteerRawByRSS(t *testing.T) {
	for _, by := range []string{SteerAuto, SteerRSS} {
		f := &fake{driver: "i40e", table: []uint32{0, 1}, channels: queues(2, 2), size: 16,
			rules: map[uint32]rxnfc{}, refuses: map[string]error{"rule": unix.EOPNOTSUPP}}
		w := newTrial(t, f)
		must(t, w.steer(&Rule{EtherType: 0x88B5, Queue: 1}, by))
		if formatTable(f.table) != "1,1" {
			t.Errorf("%s: %v", by, f.table)
		}
		if by == SteerAuto {
			w.expectLine(t, "all packets are steered instead")
		}
		expect(t, w.steer(&Rule{EtherType: 0x88B5}, SteerNTuple), "--by rss")
		f.driver = "ixgbe"
		expect(t, w.steer(&Rule{EtherType: 0x88B5}, SteerRSS), "only IP packets", "queue 0")
	}
}

func TestSteerRefuses(t *testing.T) {
	full := map[uint32]rxnfc{0: {}, 1: {}}
	for _, c := range []struct {
		name  string
		fake  fake
		rule  Rule
		by    string
		words []string
	}{
		{"no way to steer", fake{}, Rule{UDPPort: 7}, SteerAuto, []string{"cannot steer by RSS",
			"--queues 1"}},
		{"no rules", fake{table: []uint32{0}}, Rule{UDPPort: 7}, SteerNTuple,
			[]string{"no ntuple filters", "--by rss"}},
		{"a full table", fake{rules: full, size: 2}, Rule{EtherType: 0x88B5}, SteerAuto,
			[]string{"all 2 rules", "ethtool -n"}},
		{"an empty table", fake{rules: map[uint32]rxnfc{}}, Rule{EtherType: 0x88B5}, SteerAuto,
			[]string{"an empty table"}},
		{"no such queue", fake{channels: queues(2, 4)}, Rule{EtherType: 0x88B5, Queue: 2},
			SteerAuto, []string{"queue 2 does not exist (it has 0 to 1)"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newTrial(t, &c.fake)
			expect(t, w.steer(&c.rule, c.by), c.words...)
			w.expectChanges(t)
		})
	}
	o := newTrial(t, &fake{}).Options
	for _, c := range []struct {
		rule Rule
		by   string
		word string
	}{
		{Rule{}, SteerAuto, "--ethertype"},
		{Rule{EtherType: 0x88B5, UDPPort: 7}, SteerAuto, "one of the two"},
		{Rule{EtherType: 40}, SteerAuto, "a length"},
		{Rule{UDPPort: 7, Queue: -1}, SteerAuto, "--queue -1"},
		{Rule{UDPPort: 7, VLAN: 4095}, SteerAuto, "--vlan 4095"},
		{Rule{UDPPort: 7, IP: netip.MustParseAddr("::1")}, SteerAuto, "IPv4"},
		{Rule{UDPPort: 7}, "magic", "--by magic"},
	} {
		expect(t, Steer(o, "nonexistent0", c.rule, c.by), c.word)
	}
}

// If the driver refuses the rule nothing is changed, and Restore has nothing to do.
func TestSteerRefusedByDriver(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{}, size: 16, features: filters(true), refuse: unix.EINVAL}
	w := newTrial(t, f)
	err := w.steer(&Rule{EtherType: 0x88B5}, SteerAuto)
	expect(t, err, "cannot steer by rules", "the driver refused rule/15", "--queues 1")
	if errors.Is(err, ErrPartly) {
		t.Errorf("nothing was changed: %v", err)
	}
	w.expectLine(t, "rule/15 stays none", "invalid argument")
	f.refuse, f.did = nil, nil
	must(t, w.restore())
	w.expectChanges(t)
	// A NIC that refuses tags may look behind them.
	f.refuses = map[string]error{"rule": unix.EOPNOTSUPP}
	err = newTrial(t, f).steer(&Rule{EtherType: 0x88B5, VLAN: 7}, SteerAuto)
	expect(t, err, "cannot steer", "without --vlan")
}

// Some drivers report that filters are off and cannot be turned on, and take rules nevertheless.
func TestSteerWithFixedFilters(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{}, size: 16}
	w := newTrial(t, f)
	must(t, w.steer(&Rule{EtherType: 0x88B5}, SteerAuto))
	w.expectLine(t, "ntuple is skipped")
	w.expectChanges(t, "rule insert 15")
	must(t, w.restore())
	w.expectChanges(t, "rule delete 15")
}

// Rules are read back as they were inserted. One that matches what Rule cannot express has no name.
func TestRulesAreRead(t *testing.T) {
	raw, tagged := Rule{EtherType: 0x88B5, Queue: 3}, Rule{EtherType: 0x88B5, VLAN: 7, Queue: 1}
	udp := Rule{UDPPort: 7000, Queue: 2}
	full := Rule{UDPPort: 7000, IP: netip.MustParseAddr("10.0.0.9"), VLAN: 9, Queue: 0}
	f := &fake{rules: map[uint32]rxnfc{}, size: 64}
	var want []string
	for i, c := range []struct {
		rule   Rule
		change func(n *rxnfc)
		want   string
	}{
		{raw, nil, "EtherType 0x88B5 to queue 3"},
		{tagged, nil, "EtherType 0x88B5, VLAN 7 to queue 1"},
		{udp, nil, "UDP port 7000 to queue 2"},
		{full, nil, "UDP port 7000 of 10.0.0.9, VLAN 9 to queue 0"},
		{raw, func(n *rxnfc) { n.Queue = queueDrop }, "EtherType 0x88B5 dropped"},
		{raw, func(n *rxnfc) { n.Queue = 3<<32 | 1 },
			"EtherType 0x88B5 to a virtual function or an RSS context"},
		{raw, func(n *rxnfc) { n.Flow |= flowRSS },
			"EtherType 0x88B5 to a virtual function or an RSS context"},
		{raw, func(n *rxnfc) { n.Mask.Header[0] = 0xff }, "other packets to queue 3"}, // one MAC
		{udp, func(n *rxnfc) { n.Mask.Header[0] = 0xff }, "other packets to queue 2"}, // one sender
		{udp, func(n *rxnfc) { n.Flow = 1 }, "other packets to queue 2"},              // TCP
		{tagged, func(n *rxnfc) { n.Mask.Extra[atTag] = 0xff }, // with the tag's priority
			"EtherType 0x88B5, VLAN 7 to queue 1"},
	} {
		place := uint32(i)
		n := *c.rule.insertion(place)
		if c.change != nil {
			c.change(&n)
		}
		f.rules[place] = n
		want = append(want, fmt.Sprint(place, " ", c.want))
	}
	all, err := readRules(f)
	must(t, err)
	var got []string
	for _, p := range all {
		got = append(got, fmt.Sprint(p.Place, " ", &p))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	for _, r := range []Rule{raw, tagged, udp, full} {
		for _, place := range []uint32{locationAny, 0, 1023} {
			s, err := settingOf(ruleSetting{place: place, rule: r}.name())
			if err != nil || s != (ruleSetting{place: place, rule: r}) {
				t.Errorf("%v: %v, %v", &r, s, err)
			}
		}
	}
}

// Steering to the same queue again changes nothing. To another queue it replaces a rule of ours,
// but not one of somebody else.
func TestSteerAgain(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{}, size: 16, features: filters(true), channels: queues(4, 4)}
	w := newTrial(t, f)
	one := &Rule{EtherType: 0x88B5, Queue: 1}
	must(t, w.steer(one, SteerAuto))
	w.expectChanges(t, "rule insert 15")
	must(t, w.steer(one, SteerAuto))
	w.expectLine(t, "to queue 1 already, by rule 15")
	w.expectChanges(t)
	must(t, w.steer(&Rule{EtherType: 0x88B5, Queue: 2}, SteerAuto))
	w.expectChanges(t, "rule delete 15", "rule insert 14")
	must(t, w.restore())
	if len(f.rules) != 0 {
		t.Errorf("left: %v", f.rules)
	}

	f.rules[3] = *one.insertion(3)
	expect(t, w.steer(&Rule{EtherType: 0x88B5, Queue: 2}, SteerAuto), "rule 3",
		"wirepaxos did not make", "ethtool -N eth7 delete 3")
	f.rules[3] = *(&Rule{UDPPort: 7000, Queue: 1}).insertion(3)
	must(t, w.steer(&Rule{UDPPort: 7000, IP: netip.MustParseAddr("10.0.0.9"), Queue: 2}, SteerAuto))
	w.expectLine(t, "rule 3 sends UDP port 7000 to queue 1: it may take these packets too")
	must(t, w.restore())
	if _, ok := f.rules[3]; len(f.rules) != 1 || !ok {
		t.Errorf("left: %v", f.rules)
	}
}

// Restore leaves a rule alone that somebody else put where ours was. It recognises ours in its
// place even if the driver reports its packets in another way.
func TestRestoreLeavesOtherRules(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{}, size: 16, features: filters(true)}
	w := newTrial(t, f)
	must(t, w.steer(&Rule{EtherType: 0x88B5}, SteerAuto))
	f.rules[15] = *(&Rule{UDPPort: 53, Queue: 1}).insertion(15)
	must(t, w.restore())
	if len(f.rules) != 1 {
		t.Errorf("left: %v", f.rules)
	}
	must(t, w.steer(&Rule{EtherType: 0x88B5}, SteerAuto))
	ours := f.rules[14]
	ours.Flow, ours.Mask.Header[0] = flowEther|flowMACExtra, 0xff
	f.rules[14] = ours
	must(t, w.restore())
	if len(f.rules) != 1 {
		t.Errorf("left: %v", f.rules)
	}
}

func TestDriverChoosesPlaces(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{7: *(&Rule{UDPPort: 53}).insertion(7)}, chooses: true,
		features: filters(true)}
	w := newTrial(t, f)
	must(t, w.steer(&Rule{EtherType: 0x88B5, VLAN: 3}, SteerAuto))
	if len(f.rules) != 2 {
		t.Fatalf("rules %v", f.rules)
	}
	must(t, w.restore())
	if _, ok := f.rules[7]; len(f.rules) != 1 || !ok {
		t.Errorf("left: %v", f.rules)
	}
}

// If the rule is refused, UDP is steered by the table. A table of somebody's is restored as it was.
func TestSteerFallsBack(t *testing.T) {
	f := &fake{rules: map[uint32]rxnfc{}, size: 16, table: []uint32{0, 1, 2, 3},
		channels: queues(4, 4), features: filters(false),
		refuses: map[string]error{"rule": unix.EINVAL}}
	w := newTrial(t, f)
	must(t, w.steer(&Rule{UDPPort: 7000, Queue: 2}, SteerAuto))
	w.expectLine(t, "refused rule/15", "all IP packets are steered instead")
	if formatTable(f.table) != "2,2,2,2" || !f.features[ntuple.feature].Active {
		t.Errorf("%+v", f)
	}
	must(t, w.restore())
	if formatTable(f.table) != "0,1,2,3" || f.features[ntuple.feature].Active {
		t.Errorf("%+v", f)
	}

	w = newTrial(t, f)
	expect(t, w.steer(&Rule{EtherType: 0x88B5, Queue: 2}, SteerAuto), "cannot steer",
		"refused rule/15", "not everything", "nic restore eth7")
	must(t, w.restore())

	f.refuses["indirection"] = unix.EBUSY
	w = newTrial(t, f)
	err := w.steer(&Rule{UDPPort: 7000, Queue: 2}, SteerRSS)
	expect(t, err, "refused the table")
	if !errors.Is(err, ErrPartly) || formatTable(f.table) != "0,1,2,3" {
		t.Errorf("%v, %+v", err, f)
	}

	f.refuses, f.table = nil, []uint32{3, 3, 1, 1}
	w = newTrial(t, f)
	must(t, w.steer(&Rule{UDPPort: 7000, Queue: 2}, SteerRSS))
	must(t, w.restore())
	if formatTable(f.table) != "3,3,1,1" {
		t.Errorf("%v", f.table)
	}
}

func TestFreePlace(t *testing.T) {
	if place, ok := (&ruleTable{size: 3, taken: []uint32{2, 9, 0}}).freePlace(); place != 1 || !ok {
		t.Errorf("place %d, %v", place, ok)
	}
}

// Each queue gets its rule, or nothing changes. A dry run shows what a real one does.
func TestSteerSeveralQueues(t *testing.T) {
	rules := []Rule{{UDPPort: 7471, Queue: 1}, {UDPPort: 7472, Queue: 3}, {UDPPort: 7473, Queue: 2}}
	f := &fake{rules: map[uint32]rxnfc{}, size: 16, channels: queues(3, 8),
		features: filters(false), table: []uint32{0, 1, 2}}
	again := func() *trial { return newTrial(t, f) }
	expect(t, again().steerAll(rules, SteerAuto), "queue 3 does not exist", "--queues 4`")
	f.channels = queues(4, 8)
	expect(t, again().steerAll(rules, SteerRSS), "all packets to one queue")
	dry, w := again(), again()
	dry.DryRun = true
	must(t, dry.steerAll(rules, SteerAuto))
	w.expectChanges(t)
	must(t, w.steerAll(rules, SteerAuto))
	w.expectChanges(t, "feature", "rule insert 15", "rule insert 14", "rule insert 13")
	w.expectLine(t, "rule/14: none -> UDP port 7472 to queue 3")
	if !slices.Equal(dry.lines, w.lines) {
		t.Errorf("the dry run says %q, the real one %q", dry.lines, w.lines)
	}
	must(t, w.steerAll(rules, SteerAuto))
	w.expectChanges(t)
	must(t, w.restore())
	w.expectChanges(t, "rule delete 13", "rule delete 14", "rule delete 15", "feature")

	f.rules = nil // the RSS table could serve only one of the queues
	expect(t, again().steerAll(rules, SteerAuto), "no ntuple filters", "work without them")
	w.expectChanges(t)
}

func TestOneQueueNeedsNoSteering(t *testing.T) {
	w := newTrial(t, &fake{channels: queues(1, 4)})
	must(t, w.steer(&Rule{UDPPort: 7000}, SteerAuto))
	w.expectLine(t, "no steering is needed")
	w.expectChanges(t)
}

// A NIC that cannot steer is not told to try RSS, or to remove a queue that is in use.
func TestAdviceWithoutSteering(t *testing.T) {
	for queue, bound := range map[int][]Holder{0: {{Queue: 1}}, 2: nil} {
		for _, by := range []string{SteerAuto, SteerNTuple, SteerRSS} {
			w := newTrial(t, &fake{channels: queues(4, 4), bound: bound})
			err := w.steer(&Rule{UDPPort: 7000, Queue: queue}, by)
			expect(t, err, "cannot steer", "an interface of its own")
			if text := err.Error(); strings.Contains(text, "--queues") ||
				strings.Contains(text, "--by") {
				t.Errorf("queue %d, by %s: %v", queue, by, err)
			}
		}
	}
}
