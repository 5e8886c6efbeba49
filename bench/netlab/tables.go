package netlab

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/cilium/ebpf"

	"wirepaxos/internal/sys"
)

// The switch's tables are BPF maps that the programs of all its ports share. They are not pinned:
// the links hold the programs, which hold the maps, and openTables finds them through a link.
const (
	mapAddresses = "wp_addresses" // hash: destination MAC, padded to 8 bytes, to target
	mapEnds      = "wp_ends"      // devmap: slot to the switch port's interface
	mapSettings  = "wp_settings"  // one entry: faults and cuts, read for every frame
	// one entry: counters by ingress port
	mapCounters = "wp_counters"
	mapDelays   = "wp_delays" // ring: frames to be sent on later
	// array: delayed frames that were sent on, counted by the serving process
	mapReleased = "wp_released"
	// devmap: one host's port and the mirror port; not returned by named
	mapHeard = "wp_heard"
)

// A target is the destination of a frame: a slot or everyone, and whether rules choose the queue.
const (
	targetSlotMask = MaxHosts - 1
	targetEveryone = 1 << 6 // multicast and broadcast; no slot
	targetSteered  = 1 << 8 // the host has several queues, or see onlyClassify
)

// Offsets into the entry of mapSettings. Fields are uint64 in host byte order, except for the
// interface indexes, which are uint32.
const (
	settingDropBelow      = 0  // a fault occurs if a random uint32 is below its threshold
	settingDuplicateBelow = 8  //
	settingDelayBelow     = 16 //
	settingDelayNs        = 24
	// the target bits that need the classifier, which knows queues and cuts
	settingClassified = 32
	settingAbilities  = 40 // this kernel's optional features: see ability
	settingShaped     = 48 // as links.shaped
	settingTogether   = 56 //
	// per sending slot: a bit per receiving slot, set where the path is cut
	settingCuts  = 64
	settingEnds  = settingCuts + 8*MaxHosts
	settingsSize = settingEnds + 4*MaxHosts
)

// Counters of one switch port lie together in a cache line of their own.
const (
	countForwarded = iota
	countDropped
	countDuplicated
	countDelayed
	countUndelayed
	countUnknown
	countCut
	countWords = 8
)

const countersSize = MaxHosts * countWords * 8

const (
	// A record of the ring: due time (ns of the monotonic clock), sending slot, target, length,
	// frame.
	recordDue    = 0
	recordFrom   = 8
	recordTarget = 10
	recordLength = 12
	recordFrame  = 16

	// holds about 5,000 frames at DefaultMTU, and 900 at MaxMTU
	delayRingBytes = 8 << 20
)

// recordSize returns the size of a record that holds any frame, with Ethernet header and tag.
func recordSize(mtu int) int32 { return int32(recordFrame+mtu+ethernetHeader+4+7) &^ 7 }

// tables are this process's descriptors of one switch's maps.
type tables struct {
	addresses, ends, settings, counters, delays, released *ebpf.Map

	heard []*ebpf.Map // mirror devmaps by slot, while the switch is built: see listen
	mtu   int         // of the lab, while its switch is built
}

// named returns the field for each map by its name.
func (t *tables) named() map[string]**ebpf.Map {
	return map[string]**ebpf.Map{
		mapAddresses: &t.addresses, mapEnds: &t.ends, mapSettings: &t.settings,
		mapCounters: &t.counters, mapDelays: &t.delays, mapReleased: &t.released,
	}
}

func newTables() (*tables, error) {
	specs := map[string]*ebpf.MapSpec{
		mapAddresses: {Type: ebpf.Hash, KeySize: 8, ValueSize: 4, MaxEntries: MaxHosts},
		mapEnds:      {Type: ebpf.DevMap, KeySize: 4, ValueSize: 4, MaxEntries: MaxHosts},
		mapSettings:  {Type: ebpf.Array, KeySize: 4, ValueSize: settingsSize, MaxEntries: 1},
		mapCounters:  {Type: ebpf.Array, KeySize: 4, ValueSize: countersSize, MaxEntries: 1},
		mapDelays:    {Type: ebpf.RingBuf, MaxEntries: delayRingBytes},
		mapReleased:  {Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: MaxHosts},
	}
	sys.RaiseBPFLimit()
	t := new(tables)
	for name, place := range t.named() {
		spec := specs[name]
		spec.Name = name
		made, err := ebpf.NewMap(spec)
		if err != nil {
			t.close()
			return nil, fmt.Errorf("switch table %s: %w", name, err)
		}
		*place = made
	}
	return t, nil
}

// openTables finds the tables of a program that is attached to a switch port.
func openTables(program ebpf.ProgramID) (*tables, error) {
	prog, err := ebpf.NewProgramFromID(program)
	if err != nil {
		return nil, fmt.Errorf("switch program %d: %w", program, err)
	}
	defer func() { _ = prog.Close() }() // the link holds it
	info, err := prog.Info()
	if err != nil {
		return nil, fmt.Errorf("switch program %d: %w", program, err)
	}
	ids, _ := info.MapIDs()
	t := new(tables)
	places := t.named()
	for _, id := range ids {
		found, err := ebpf.NewMapFromID(id)
		if err != nil {
			t.close()
			return nil, fmt.Errorf("switch table %d: %w", id, err)
		}
		about, err := found.Info()
		if err != nil {
			t.close()
			return nil, errors.Join(fmt.Errorf("switch table %d: %w", id, err), found.Close())
		}
		if place := places[about.Name]; place != nil {
			*place = found
			delete(places, about.Name)
		} else if err := found.Close(); err != nil {
			t.close()
			return nil, fmt.Errorf("close table %d: %w", id, err)
		}
	}
	for name := range places {
		t.close()
		return nil, fmt.Errorf("switch program %d has no table %s: it is not a lab's",
			program, name)
	}
	return t, nil
}

func (t *tables) close() {
	for _, place := range t.named() {
		if *place != nil {
			_ = (*place).Close()
			*place = nil
		}
	}
	for _, pair := range t.heard {
		if pair != nil {
			_ = pair.Close()
		}
	}
	t.heard = nil
}

// settings is a copy of the entry of mapSettings.
type settings [settingsSize]byte

func (s *settings) word(offset int) uint64 { return binary.NativeEndian.Uint64(s[offset:]) }

func (s *settings) setWord(offset int, v uint64) { binary.NativeEndian.PutUint64(s[offset:], v) }

// chance converts parts per million to a bound: the fault happens if a random uint32 is below it.
func chance(ppm uint32) uint64 { return (uint64(ppm)<<32 + million/2) / million }

func ppmOf(bound uint64) uint32 { return uint32((bound*million + 1<<31) >> 32) }

func (s *settings) abilities() ability { return ability(s.word(settingAbilities)) }

func (s *settings) setFaults(f Faults) {
	s.setWord(settingDropBelow, chance(f.DropPPM))
	s.setWord(settingDuplicateBelow, chance(f.DuplicatePPM))
	s.setWord(settingDelayBelow, chance(f.DelayPPM))
	s.setWord(settingDelayNs, uint64(f.Delay))
}

func (s *settings) faults() Faults {
	return Faults{
		DropPPM:      ppmOf(s.word(settingDropBelow)),
		DuplicatePPM: ppmOf(s.word(settingDuplicateBelow)),
		DelayPPM:     ppmOf(s.word(settingDelayBelow)),
		Delay:        time.Duration(s.word(settingDelayNs)),
	}
}

// cuts returns a bit for each slot that a sending slot cannot reach.
func (s *settings) cuts(from int) uint64 { return s.word(settingCuts + 8*from) }

func (s *settings) setCuts(from int, mask uint64) { s.setWord(settingCuts+8*from, mask) }

func (s *settings) end(slot int) uint32 {
	return binary.NativeEndian.Uint32(s[settingEnds+4*slot:])
}

func (s *settings) setEnd(slot int, index uint32) {
	binary.NativeEndian.PutUint32(s[settingEnds+4*slot:], index)
}

func (t *tables) readSettings() (*settings, error) {
	s := new(settings)
	if err := t.settings.Lookup(uint32(0), s[:]); err != nil {
		return nil, fmt.Errorf("read the switch's settings: %w", err)
	}
	return s, nil
}

func (t *tables) writeSettings(s *settings) error {
	if err := t.settings.Put(uint32(0), s[:]); err != nil {
		return fmt.Errorf("write the switch's settings: %w", err)
	}
	return nil
}

// addressKey returns the key of mapAddresses for a MAC.
func addressKey(mac net.HardwareAddr) [8]byte {
	var key [8]byte
	copy(key[:6], mac)
	return key
}

// Counters count the frames that one host sent, by what the switch did with them. A multicast frame
// counts once.
type Counters struct {
	Forwarded  uint64 `json:"forwarded"`  // sent on at once, duplicated ones included
	Dropped    uint64 `json:"dropped"`    // by Faults.DropPPM, or for a full ring
	Duplicated uint64 `json:"duplicated"` // sent on twice
	Delayed    uint64 `json:"delayed"`    // kept, by a fault or for a Link
	// of the delayed: sent on, passed to a Link, or discarded because the path was cut meanwhile
	Released uint64 `json:"released"`
	// were to be delayed, but the ring was full: sent on at once, or dropped before a Link
	Undelayed uint64 `json:"undelayed"`
	// dropped: addressed to no other host, or no frame of the lab
	Unknown uint64 `json:"unknown"`
	Cut     uint64 `json:"cut"` // dropped: the path is cut

	// Dropped by a Link. Only the lab's owner sees these.
	QueueFull uint64 `json:"queue_full,omitempty"`
	TooLong   uint64 `json:"too_long,omitempty"`
}

// readCounters reads the counters of the first n hosts.
func (t *tables) readCounters(n int) ([]Counters, error) {
	var cell [countersSize]byte
	if err := t.counters.Lookup(uint32(0), cell[:]); err != nil {
		return nil, fmt.Errorf("read the switch's counters: %w", err)
	}
	all := make([]Counters, n)
	for slot := range all {
		word := func(count int) uint64 {
			return binary.NativeEndian.Uint64(cell[(slot*countWords+count)*8:])
		}
		all[slot] = Counters{
			Forwarded: word(countForwarded), Dropped: word(countDropped),
			Duplicated: word(countDuplicated),
			Delayed:    word(countDelayed), Undelayed: word(countUndelayed),
			Unknown: word(countUnknown), Cut: word(countCut),
		}
		if err := t.released.Lookup(uint32(slot), &all[slot].Released); err != nil {
			return nil, fmt.Errorf("read the count of released frames: %w", err)
		}
	}
	return all, nil
}
