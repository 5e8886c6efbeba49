package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/paxos"
)

// setting is one key of a cluster.toml outside of its tables. Validate checks it, Encode writes it,
// and errors say what it takes.
type setting struct {
	key     string
	value   string // as TOML
	valid   bool
	allowed string // valid values
	meaning string // for the comment in the file; "" if the key says it
}

// settings returns all settings, in the order in which Encode writes them.
func (f *File) settings() []setting {
	return slices.Concat(f.groupSettings(), []setting{
		oneOf("transport", f.Transport, "", TransportAFXDP, TransportUDP, TransportMem),
		oneOf("link", f.Link, "what AF_XDP sends", LinkEthernet, LinkUDP4),
		oneOf("mode", f.Mode, "what to ask AF_XDP for", ModeAuto, ModeZeroCopy, ModeCopy),
		f.etherTypeSetting(),
		inRange("vlan", f.VLAN, 0, 4094, "tag, or 0 for none"),
		inRange("udp_port", f.UDPPort, 1, 0xFFFF, "for nodes without a port"),
		inRange("mtu", f.MTU, paxos.MinMTU, 65507,
			"bytes of payload in a frame, or 0 for what the interface takes").orZero(),
		{"chunk", fmt.Sprint(f.Chunk), f.Chunk == smallChunk || f.Chunk == largeChunk,
			"2048, or 4096 for an MTU of more than 1500", "bytes of memory for a packet"},
		oneOf("hugepages", f.Hugepages, "whether that memory is in hugepages",
			HugepagesAuto, HugepagesOn, HugepagesOff),
		oneOf("busy_poll", f.BusyPoll, `whether the loop runs the driver (see "wirepaxos nic tune")`,
			BusyPollOff, BusyPollPrefer),
		oneOf("udp_segment", cmp.Or(f.UDPSegment, UDPSegmentAuto),
			"whether UDP sends frames in groups", UDPSegmentAuto, UDPSegmentOff),
		f.multicastSetting(),
		{"encrypt", fmt.Sprint(f.Encrypt), true, "true or false",
			"whether nodes with a key (--key) encrypt their frames"},
		oneOf("batch", f.Batch, "", BatchInstance, BatchFrame, BatchOff),
		{"storage", fmt.Sprintf("%q", f.Storage),
			f.Storage == StorageMemory || f.Storage == StorageWAL,
			`"memory" (after a restart an acceptor waits until the others let it vote) or "wal" (a log ` +
				`on disk)`, ""},
		oneOf("idle", f.Idle, "what a loop does without work",
			IdleAuto, IdleSpin, IdleYield, IdleBackoff, IdleBlock),
		inRange("window", f.Window, 1<<6, 1<<24, "instances in flight").powerOfTwo(f.Window),
		inRange("distance", f.Distance, 1<<6, 1<<24, "instances until a change of the acceptors takes "+
			"effect, or 0 for window; a cluster that has run must keep it").orZero(),
		inRange("value_bytes", f.ValueBytes, 1<<16, 1<<36,
			"memory for values in flight").powerOfTwo(f.ValueBytes),
		inRange("max_value", f.MaxValue, 0, 1<<16, "bytes of the largest value, or 0 for what fits a frame"),
		oneOf("slow_learner", f.SlowLearner,
			"what a leader does about learners that cannot keep up",
			SlowAuto, SlowHold, SlowDrop),
		inRange("sessions", f.Sessions, 1, 1<<14, "client sessions that learners keep"),
		inRange("session_idle", f.SessionIdle, 16, 1<<40,
			"instances without use after which a session may be dropped"),
		f.firstSetting(),
		oneOf("verbosity", f.Verbosity, "", "quiet", "error", "info", "debug"),
	})
}

func oneOf[S ~string](key string, value S, meaning string, words ...S) setting {
	allowed := strings.Trim(joined(words, "%q"), "[]")
	if last := strings.LastIndex(allowed, ", "); last >= 0 {
		allowed = allowed[:last] + " or" + allowed[last+1:]
	}
	return setting{key, fmt.Sprintf("%q", value), slices.Contains(words, value), allowed, meaning}
}

func inRange[N ~int | ~int64 | ~uint16](key string, value N, minimum, maximum int64,
	meaning string) setting {
	return setting{key, fmt.Sprint(value), minimum <= int64(value) && int64(value) <= maximum,
		fmt.Sprintf("%d to %d", minimum, maximum), meaning}
}

// orZero makes 0 valid too.
func (s setting) orZero() setting {
	s.valid = s.valid || s.value == "0"
	s.allowed = "0, or " + s.allowed
	return s
}

// powerOfTwo makes all but powers of two invalid.
func (s setting) powerOfTwo(value int64) setting {
	s.valid = s.valid && value&(value-1) == 0
	s.allowed = "a power of two from " + s.allowed
	return s
}

// groupSettings returns the key "group", "group" and a count, or a list of all groups.
func (f *File) groupSettings() []setting {
	const each = "each with the next queue, UDP port and core, or those that a node lists"
	group := inRange("group", f.Group, 1, 0xFFFF, "id")
	switch {
	case len(f.Groups) == 0:
		return []setting{group}
	case slices.Equal(f.Groups, GroupsFrom(f.Group, len(f.Groups))):
		return []setting{group,
			{"groups", fmt.Sprint(len(f.Groups)), true, fmt.Sprintf("1 to %d", MaxGroups), each}}
	}
	return []setting{{"groups", joined(f.Groups, "%d"), true, "different ids", each}}
}

func (f *File) firstSetting() setting {
	s := setting{"first", fmt.Sprint(f.First), 0 <= f.First && f.First <= int64(paxos.MaxInstance),
		"0, or what `wirepaxos cluster recover` wrote", "instance at which the cluster begins"}
	if f.Firsts != nil {
		s.key, s.value = "firsts", joined(f.Firsts, "%d")
	}
	return s
}

// The kernel needs frames of these types: without them there is no SSH and no ARP.
var kernelEtherTypes = []uint16{0x0800, 0x0806, 0x8100, 0x86DD, 0x88A8, 0x88CC}

func (f *File) etherTypeSetting() setting {
	s := setting{"ethertype", fmt.Sprintf("0x%04X", f.EtherType),
		f.EtherType >= 0x0600 && !slices.Contains(kernelEtherTypes, f.EtherType),
		"0x0600 to 0xFFFF, except those that the kernel needs", ""}
	if f.EtherTypes != nil {
		s.key, s.value, s.meaning = "ethertypes", joined(f.EtherTypes, "0x%04X"), "one for each group"
	}
	return s
}

func (f *File) multicastSetting() setting {
	s := setting{"multicast", fmt.Sprint(f.Multicast), true, `true, false, "auto" or "apart"`,
		"whether one frame goes to several processes, copied by the switch"}
	if f.Casting != "" {
		s.value = fmt.Sprintf("%q", f.Casting)
		s.valid = f.Casting == CastingAuto || f.Casting == CastingApart
	}
	return s
}

// joined returns a TOML list.
func joined[T any](list []T, format string) string {
	words := make([]string, len(list))
	for i, v := range list {
		words[i] = fmt.Sprintf(format, v)
	}
	return "[" + strings.Join(words, ", ") + "]"
}

// timing is one key of the table [timing].
type timing struct {
	key   string
	value *time.Duration
}

func (t *Timing) fields() []timing {
	return []timing{
		{"heartbeat", &t.Heartbeat}, {"retry", &t.Retry}, {"lease", &t.Lease},
		{"leader_timeout", &t.LeaderTimeout}, {"client_retry", &t.ClientRetry},
		{"slow_after", &t.SlowAfter},
	}
}
