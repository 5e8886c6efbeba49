package nic

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// This file adds to package ethtool the requests for ntuple rules and RSS indirection tables. The
// layouts are those of include/uapi/linux/ethtool.h.

// Commands of SIOCETHTOOL.
const (
	countRings  = 0x2d // ETHTOOL_GRXRINGS
	countRules  = 0x2e // ETHTOOL_GRXCLSRLCNT
	getRule     = 0x2f // ETHTOOL_GRXCLSRULE
	listRules   = 0x30 // ETHTOOL_GRXCLSRLALL
	deleteRule  = 0x31 // ETHTOOL_SRXCLSRLDEL
	insertRule  = 0x32 // ETHTOOL_SRXCLSRLINS
	setIndirect = 0x39 // ETHTOOL_SRXFHINDIR
	getRSS      = 0x46 // ETHTOOL_GRSSH
	setRSS      = 0x47 // ETHTOOL_SRSSH
)

// rxnfc is struct ethtool_rxnfc without rule_locs, the locations of rules, which follow it.
type rxnfc struct {
	Command  uint32
	_        uint32
	Data     uint64
	Flow     uint32
	Match    match
	Mask     match // the bits of Match that count
	_        uint32
	Queue    uint64 // ring_cookie
	Location uint32
	_        uint32
	Rules    uint32 // rule_cnt
}

// match is what a rule compares with a packet, in network order: union ethtool_flow_union and
// struct ethtool_flow_ext.
type match struct {
	Header [52]byte
	Extra  [20]byte
}

// Values of Flow, and offsets in match.
const (
	flowUDP4     = 0x02       // UDP_V4_FLOW
	flowEther    = 0x12       // ETHER_FLOW
	flowExtra    = 0x80000000 // FLOW_EXT: Extra counts
	flowMACExtra = 0x40000000 // FLOW_MAC_EXT
	flowRSS      = 0x20000000 // FLOW_RSS

	atEtherType = 12 // in Header, struct ethhdr
	atIP        = 4  // in Header, struct ethtool_tcpip4_spec: ip4dst
	atUDPPort   = 10 // pdst
	atTag       = 10 // in Extra: vlan_tci
)

// Values of Queue, and of Location.
const (
	queueDrop  = ^uint64(0) // RX_CLS_FLOW_DISC
	queueWake  = ^uint64(1) // RX_CLS_FLOW_WAKE
	queueVF    = 0xff << 32 // ETHTOOL_RX_FLOW_SPEC_RING_VF
	queueIndex = 0xffffffff // ETHTOOL_RX_FLOW_SPEC_RING

	locationSpecial = 0x80000000 // RX_CLS_LOC_SPECIAL, in Data: the driver chooses locations
	locationAny     = 0xffffffff // RX_CLS_LOC_ANY: the driver shall choose
)

// maxCells limits the table sizes that we accept from a driver, and so our allocations.
const maxCells = 1 << 16

// ask sends the request with space for capacity rule locations, reads the answer into n and returns
// the locations.
func (n *rxnfc) ask(d driver, capacity int) (places []uint32, err error) {
	places = make([]uint32, max(capacity, 1)) // the kernel always copies one
	b, err := binary.Append(nil, binary.NativeEndian, n)
	if err != nil {
		return nil, err
	}
	head := len(b)
	b = append(b, make([]byte, 4*len(places))...)
	if err := d.request(b); err != nil {
		return nil, err
	}
	if _, err := binary.Decode(b, binary.NativeEndian, n); err != nil {
		return nil, err
	}
	_, err = binary.Decode(b[head:], binary.NativeEndian, places)
	return places[:capacity], err
}

// insertion returns the request that inserts the rule at a location in the NIC's table.
func (r *Rule) insertion(location uint32) *rxnfc {
	n := &rxnfc{Command: insertRule, Queue: uint64(r.Queue), Location: location}
	if r.EtherType != 0 {
		n.Flow = flowEther
		binary.BigEndian.PutUint16(n.Match.Header[atEtherType:], r.EtherType)
		binary.BigEndian.PutUint16(n.Mask.Header[atEtherType:], 0xffff)
	} else {
		n.Flow = flowUDP4
		if r.IP.IsValid() {
			ip := r.IP.As4()
			copy(n.Match.Header[atIP:], ip[:])
			binary.BigEndian.PutUint32(n.Mask.Header[atIP:], 0xffffffff)
		}
		binary.BigEndian.PutUint16(n.Match.Header[atUDPPort:], r.UDPPort)
		binary.BigEndian.PutUint16(n.Mask.Header[atUDPPort:], 0xffff)
	}
	if r.VLAN != 0 {
		n.Flow |= flowExtra
		binary.BigEndian.PutUint16(n.Match.Extra[atTag:], r.VLAN)
		binary.BigEndian.PutUint16(n.Mask.Extra[atTag:], 0x0fff)
	}
	return n
}

// rule decodes the rule that an answer holds. If Rule cannot express what it matches, only Queue is
// set.
func (n *rxnfc) rule() (r Rule) {
	switch {
	case n.Queue == queueDrop, n.Queue == queueWake:
		r.Queue = Dropped
	case n.Queue&queueVF != 0, n.Flow&flowRSS != 0:
		r.Queue = Elsewhere
	default:
		r.Queue = int(n.Queue & queueIndex)
	}
	other := r
	if n.Flow&flowExtra != 0 {
		r.VLAN = binary.BigEndian.Uint16(n.Match.Extra[atTag:]) & 0x0fff
	}
	header := n.Match.Header[:]
	switch n.Flow &^ (flowExtra | flowMACExtra | flowRSS) {
	case flowEther:
		r.EtherType = binary.BigEndian.Uint16(header[atEtherType:])
	case flowUDP4:
		r.UDPPort = binary.BigEndian.Uint16(header[atUDPPort:])
		if binary.BigEndian.Uint32(n.Mask.Header[atIP:]) != 0 {
			r.IP = netip.AddrFrom4([4]byte(header[atIP:]))
		}
	}
	mask := n.Mask
	mask.Extra[atTag] &= 0x0f // a NIC may also compare the tag's priority
	if r.EtherType == 0 && r.UDPPort == 0 || mask != r.insertion(0).Mask {
		return other
	}
	return r
}

// ruleTable is a NIC's table of rules.
type ruleTable struct {
	size    uint32
	taken   []uint32 // locations in use
	chooses bool     // the driver chooses a rule's location itself (sfc and bnxt do)
}

func readRuleTable(d driver) (t ruleTable, err error) {
	count := rxnfc{Command: countRules}
	if _, err := count.ask(d, 0); err != nil {
		return t, err
	}
	t.chooses = count.Data&locationSpecial != 0
	if count.Rules > maxCells {
		return t, fmt.Errorf("the driver claims to have %d rules", count.Rules)
	}
	list := rxnfc{Command: listRules, Rules: count.Rules}
	t.taken, err = list.ask(d, int(count.Rules))
	if err != nil {
		return t, err
	}
	t.taken = t.taken[:min(list.Rules, count.Rules)]
	t.size = uint32(list.Data &^ locationSpecial)
	return t, nil
}

// freePlace returns the last free location. Other programs' rules start at the beginning of the
// table.
func (t *ruleTable) freePlace() (place uint32, ok bool) {
	if t.chooses {
		return locationAny, true
	}
	for place := t.size; place > 0; place-- {
		if !slices.Contains(t.taken, place-1) {
			return place - 1, true
		}
	}
	return 0, false
}

// countRSSQueues returns how many queues the RSS table can name. ixgbe and i40e may have more
// queues than that (ixgbe_rss_indir_tbl_max; rss_size_max in i40e_main.c).
func countRSSQueues(d driver) (int, error) {
	count := rxnfc{Command: countRings}
	_, err := count.ask(d, 0)
	return int(min(count.Data, maxCells)), err
}

// askWords sends a request that consists of words, and reads the answer into them.
func askWords(d driver, words []uint32) error {
	b, err := binary.Append(nil, binary.NativeEndian, words)
	if err != nil {
		return err
	}
	if err := d.request(b); err != nil {
		return err
	}
	_, err = binary.Decode(b, binary.NativeEndian, words)
	return err
}

// The words of struct ethtool_rxfh. The table follows them, and then the hash key.
const (
	atTableSize = 2
	atKeyBytes  = 3
	atHash      = 4 // a byte for the function, and one for the transformation of its input
	rssWords    = 6
)

// readRSSHead returns struct ethtool_rxfh without table and key.
func readRSSHead(d driver) ([]uint32, error) {
	head := make([]uint32, rssWords)
	head[0] = getRSS
	return head, askWords(d, head)
}

// readIndirection reads the RSS indirection table: the queue of each entry. It asks for the hash
// key too, because ice answers EINVAL otherwise (ice_get_rss_key in ice_main.c).
func readIndirection(d driver) ([]uint32, error) {
	head, err := readRSSHead(d)
	if err != nil {
		return nil, err
	}
	entries, keyBytes := head[atTableSize], head[atKeyBytes]
	if entries == 0 {
		return nil, unix.EOPNOTSUPP
	}
	if max(entries, keyBytes) > maxCells {
		return nil, fmt.Errorf("the driver claims an indirection table of %d cells, and a key of "+
			"%d bytes", entries, keyBytes)
	}
	words := make([]uint32, rssWords+entries+(keyBytes+3)/4)
	copy(words, head[:atKeyBytes+1])
	if err := askWords(d, words); err != nil {
		return nil, err
	}
	return words[rssWords : rssWords+entries], nil
}

// writeIndirection replaces the table. An empty one restores the driver's default, after which the
// number of queues can change again.
//
// The request for the table alone tells the driver to transform no input, which turns a symmetric
// hash off (ethtool_set_rxfh_indir in net/ethtool/ioctl.c). mlx5 has such a hash by default.
func writeIndirection(d driver, table []uint32) error {
	head, err := readRSSHead(d)
	if err != nil {
		return err
	}
	transformation := head[atHash] & binary.NativeEndian.Uint32([]byte{0, 0xff, 0, 0})
	if transformation == 0 {
		return askWords(d, append([]uint32{setIndirect, uint32(len(table))}, table...))
	}
	request := make([]uint32, rssWords) // without a function and a key, both stay
	request[0] = setRSS
	request[atTableSize] = uint32(len(table))
	request[atHash] = transformation
	return askWords(d, append(request, table...))
}
