package paxos

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos/internal/core/wire"
)

var le = binary.LittleEndian

// Messages in scripts, such as "4#2 accept ballot=1.4 instance=0 batch=9:1:x". testdata/README.md
// explains the notation.

func nodeOf(text string) NodeID {
	n, _ := strconv.Atoi(text)
	return NodeID(n)
}

var flagNames = map[string]uint8{"last": wire.FlagLast, "values": wire.FlagValues,
	"update": wire.FlagUpdate, "client": wire.FlagClient, "gap": wire.FlagGap,
	"away": wire.FlagAway, "tail": wire.FlagTail, "plain": wire.FlagPlain,
	"restarted": wire.FlagRestarted, "new": wire.FlagNew, "doubt": wire.FlagDoubt,
	"candidate": wire.FlagCandidate, "recorded": wire.FlagRecorded,
	"rolled-back": wire.FlagAway, "diverged": wire.FlagDiverged,
	"ping": wire.FlagPing}

func parseMessage(line string) (m Message, err error) {
	words := strings.Fields(line)
	if len(words) < 2 {
		return m, fmt.Errorf("want: NODE KIND [field=…]")
	}
	from, incarnation, _ := strings.Cut(words[0], "#")
	m.From = nodeOf(from)
	m.FromIncarnation = 1
	m.FromSeat = FirstEpoch
	if incarnation != "" {
		m.FromIncarnation = Incarnation(nodeOf(incarnation))
	}
	for k := Kind(1); k < wire.NumKinds; k++ {
		if wire.KindNames[k] == words[1] {
			m.Kind = k
		}
	}
	if m.Kind == 0 {
		return m, fmt.Errorf("no kind %s", words[1])
	}
	piece := ""
	for _, w := range words[2:] {
		if text, ok := strings.CutPrefix(w, "piece="); ok {
			piece = text
			continue
		}
		if flag, ok := flagNames[w]; ok {
			m.Flags |= flag
			continue
		}
		key, value, _ := strings.Cut(w, "=")
		if err := parseField(&m, key, value); err != nil {
			return m, fmt.Errorf("%s: %w", w, err)
		}
	}
	if m.Kind == wire.KindAccept || m.Kind == wire.KindStored || m.Kind == wire.KindSubmitPart {
		m.Total = uint32(len(m.Data))
	}
	if piece != "" {
		return m, cutPiece(&m, piece)
	}
	return m, nil
}

// cutPiece makes a message a fragment: "64+128" is 128 bytes from byte 64 on. "64+128/999" claims
// that the whole batch has 999 bytes.
func cutPiece(m *Message, text string) error {
	text, total, lies := strings.Cut(text, "/")
	var at, n int
	if _, err := fmt.Sscanf(text, "%d+%d", &at, &n); err != nil || at+n > len(m.Data) {
		return fmt.Errorf("piece=%s of %d bytes", text, len(m.Data))
	}
	if m.Kind == wire.KindSubmitPart {
		var v Value
		NextValue(m.Data, &v)
		m.Client = v.Client
		m.Sequence = v.Sequence
		m.Generation = v.Generation
	}
	m.Offset, m.Data = uint32(at), m.Data[at:at+n]
	if lies {
		m.Total = uint32(nodeOf(total))
	}
	return nil
}

// parseField sets the field of m that PROTOCOL.md calls key. Times are in milliseconds.
func parseField(m *Message, key, value string) (err error) {
	number := func() (n uint64) {
		n, err = strconv.ParseUint(value, 10, 64)
		return n
	}
	switch key {
	case "ballot":
		m.Ballot, err = parseBallot(value)
	case "promised":
		m.Promised, err = parseBallot(value)
	case "instance":
		m.Instance = Instance(number())
	case "until":
		m.Until = Instance(number())
	case "seat":
		m.FromSeat = Epoch(number())
	case "epoch":
		m.Epoch = Epoch(number())
	case "voters":
		m.Data, err = parseVoters(value)
	case "level", "in-force":
		level, problem := parseLevel(value)
		if err = problem; key == "level" {
			m.Token = wire.LevelBits(level)
		} else {
			m.Sequence = wire.LevelBits(level)
		}
	case "low":
		m.Low = Instance(number())
	case "high":
		m.High = Instance(number())
	case "lease":
		m.LeaseMs = uint32(number())
	case "question":
		m.Question = uint32(number())
	case "sent":
		m.Sent = Time(number()) * 1e6
	case "age":
		if m.Age = wire.Never; value != "never" {
			m.Age = Time(number()) * 1e6
		}
	case "generation":
		m.Generation = uint32(number())
	case "token":
		m.Token = number()
	case "reason":
		r := slices.Index(wire.ReasonNames[:], strings.ReplaceAll(value, "-", " "))
		if r < 0 {
			return fmt.Errorf("no reason %q", value)
		}
		m.Reason = wire.Reason(r)
		if m.Reason == wire.ReasonAmnesia {
			m.FromSeat = 0
		}
	case "batch":
		m.Data, err = parseBatch(value)
	case "votes":
		m.Data, err = parseRanges(value)
	case "holds":
		m.Data, err = parseHolds(value)
	default:
		if n := number(); err == nil {
			err = parseNumber(m, key, n)
		}
	}
	return err
}

func parseNumber(m *Message, key string, n uint64) error {
	switch key {
	case "token":
		m.Token = n
	case "sequence":
		m.Sequence = n
	default:
		return fmt.Errorf("no such field")
	}
	return nil
}

func parseBallot(text string) (Ballot, error) {
	var round uint64
	var node NodeID
	_, err := fmt.Sscanf(text, "%d.%d", &round, &node)
	return wire.MakeBallot(round, node), err
}

// parseBatch parses values as "CLIENT[.GENERATION]:SEQUENCE[/OLDEST]:BYTES,…", opens as "9:open:7"
// and closes as "9.3:close:". "-" is a no-op.
func parseBatch(text string) (b []byte, err error) {
	if text == "-" {
		return nil, nil
	}
	for _, word := range strings.Split(text, ",") {
		parts := strings.SplitN(word, ":", 3)
		if len(parts) != 3 {
			return nil, fmt.Errorf("want CLIENT:SEQUENCE:BYTES")
		}
		if parts[1] == "time" {
			of, err := parseBallot(parts[0])
			if err != nil {
				return nil, err
			}
			b = append(b, make([]byte, wire.TimeSize)...)
			wire.PutTime(b[len(b)-wire.TimeSize:], uint64(nodeOf(parts[2])), of)
			continue
		}
		v := parseValue(parts)
		b = append(b, make([]byte, ValueOverhead+len(v.Data))...)
		PutValue(b, len(b)-ValueOverhead-len(v.Data), &v)
	}
	return b, nil
}

func parseValue(parts []string) Value {
	v := Value{Node: 50}
	client, generation, found := strings.Cut(parts[0], ".")
	v.Client = ClientID(nodeOf(client))
	if found {
		v.Generation = uint32(nodeOf(generation))
	}
	switch parts[1] {
	case "change":
		return parseChange(parts)
	case "level":
		level, _ := parseLevel(parts[0])
		return Value{Data: le.AppendUint64(nil, wire.LevelBits(level))}
	case "open":
		v.Kind, v.Data = ValueOpen, le.AppendUint64(nil, uint64(nodeOf(parts[2])))
		return v
	case "close":
		v.Kind = ValueClose
		return v
	}
	if !found {
		v.Generation = 1
	}
	v.Oldest, v.Data = 1, []byte(parts[2])
	if of, times, ok := strings.Cut(parts[2], "*"); ok {
		v.Data = []byte(strings.Repeat(of, int(nodeOf(times))))
	}
	sequence, oldest, found := strings.Cut(parts[1], "/")
	v.Sequence, _ = strconv.ParseUint(sequence, 10, 64)
	if found {
		v.Oldest, _ = strconv.ParseUint(oldest, 10, 64)
	}
	return v
}

// parseRanges parses "0+3,7": instances 0, 1, 2 and 7.
func parseRanges(text string) (b []byte, err error) {
	for _, word := range strings.Split(text, ",") {
		r := wire.AcceptedRange{Count: 1}
		first, count, found := strings.Cut(word, "+")
		r.First = Instance(nodeOf(first))
		if found {
			r.Count = uint32(nodeOf(count))
		}
		b = append(b, make([]byte, wire.AcceptedEntrySize)...)
		wire.PutAcceptedRange(b[len(b)-wire.AcceptedEntrySize:], r)
	}
	return b, nil
}

// parseHolds parses "3@1.4=9:1:x;…": at instance 3, by ballot 1.4, that batch.
func parseHolds(text string) (b []byte, err error) {
	for _, word := range strings.Split(text, ";") {
		where, batch, _ := strings.Cut(word, "=")
		instance, ballot, _ := strings.Cut(where, "@")
		value, err := parseBatch(batch)
		if err != nil {
			return nil, err
		}
		e := wire.PromiseEntry{Instance: Instance(nodeOf(instance)), Digest: wire.Digest(value),
			Length: uint32(len(value))}
		if e.Ballot, err = parseBallot(ballot); err != nil {
			return nil, err
		}
		b = append(b, make([]byte, wire.PromiseEntrySize)...)
		wire.PutPromiseEntry(b[len(b)-wire.PromiseEntrySize:], e)
	}
	return b, nil
}

// formatMessage writes the fields that matter for the kind.
func formatMessage(m *Message) string {
	var b strings.Builder
	b.WriteString(m.Kind.String())
	field := func(format string, args ...any) { fmt.Fprintf(&b, " "+format, args...) }
	if m.Ballot != 0 {
		field("ballot=%v", m.Ballot)
	}
	if m.Epoch > FirstEpoch {
		field("%s", formatEpoch(m))
	}
	switch m.Kind {
	case wire.KindPrepare:
		field("instance=%d", m.Instance)
	case wire.KindPromise:
		field("instance=%d until=%d low=%d", m.Instance, m.Until, m.Low)
		if m.Promised != 0 {
			field("promised=%v age=%d", m.Promised, m.Age/1e6)
		}
		for list := m.Data; len(list) > 0; list = list[wire.PromiseEntrySize:] {
			e := wire.PromiseEntryAt(list)
			field("holds=%d@%v (%d bytes)", e.Instance, e.Ballot, e.Length)
		}
	case wire.KindPreempted:
		field("promised=%v instance=%d", m.Promised, m.Instance)
	case wire.KindAccept, wire.KindStored:
		field("instance=%d low=%d %s", m.Instance, m.Low, formatValue(m))
	case wire.KindAccepted:
		field("votes=%s", formatRanges(m.Data))
	case wire.KindHeartbeat:
		field("%s", formatHeartbeat(m))
	case wire.KindHeard, wire.KindProbe, wire.KindProbed, wire.KindRead, wire.KindReadMark,
		wire.KindWord:
		field("%s", formatAnswer(m))
	case wire.KindBusy:
		field("reason=%s leader=%d first=%d:%d", m.Reason, m.Leader, m.Client, m.Sequence)
	case wire.KindRefused:
		field("instance=%d reason=%s%s", m.Instance, m.Reason, formatIdentity(m))
	case wire.KindHi, wire.KindOK:
		field("%s", formatRegistration(m))
	case wire.KindRepeat:
		field("instance=%d until=%d", m.Instance, m.Until)
	case wire.KindTrimmed:
		field("low=%d", m.Low)
	case wire.KindReply:
		for r, rest, ok := NextReplyRange(m.Data); ok; r, rest, ok = NextReplyRange(rest) {
			field("%s:%d+%d=%v", formatClient(r.Client, r.Generation), r.First, r.Count, r.Status)
		}
		if m.Leader != 0 {
			field("leader=%d", m.Leader)
		}
	case wire.KindSession:
		field("client=%d token=%d generation=%d sequence=%d: %v", m.Client, m.Token, m.Generation,
			m.Sequence, m.Status)
	}
	for _, name := range flagsOf(m.Kind) {
		if m.Flags&flagNames[name] != 0 {
			field("%s", name)
		}
	}
	return b.String()
}

// flagsOf returns the names that the flags have in a kind of message.
func flagsOf(kind Kind) []string {
	names := []string{"last", "values", "update", "client", "gap", "away", "tail", "plain"}
	if kind == wire.KindPromise || kind == wire.KindReadMark || kind == wire.KindHeartbeat {
		names[1] = "new"
		names[2] = "restarted"
		names[4] = "doubt"
	}
	if kind == wire.KindPromise || kind == wire.KindReadMark {
		names[5] = "rolled-back"
	}
	if kind == wire.KindRead {
		names[2] = "ping"
	}
	if kind == wire.KindRecall || kind == wire.KindWord {
		names[1] = "recorded"
		names[4] = "diverged"
	}
	if kind == wire.KindProbed {
		names[6] = "candidate"
	}
	return names
}

func formatHeartbeat(m *Message) string {
	text := fmt.Sprintf("low=%d high=%d", m.Low, m.High)
	if m.Sent != 0 {
		text += fmt.Sprintf(" sent=%d", m.Sent/1e6)
	}
	if m.Age != 0 {
		text += fmt.Sprintf(" age=%d", m.Age/1e6)
	}
	return text
}

func formatRegistration(m *Message) string {
	text := fmt.Sprintf("low=%d high=%d", m.Low, m.High)
	if m.Kind == wire.KindHi {
		text = fmt.Sprintf("instance=%d lease=%d%s", m.Instance, m.LeaseMs, formatLevels(m))
	}
	if m.Leader != 0 {
		text += fmt.Sprintf(" leader=%d", m.Leader)
	}
	if m.Question != 0 {
		text += fmt.Sprintf(" question=%d", m.Question)
	}
	return text
}

// formatAnswer writes the fields of requests to acceptors, and of the answers.
func formatAnswer(m *Message) string {
	switch m.Kind {
	case wire.KindRead:
		return fmt.Sprintf("token=%d", m.Token)
	case wire.KindReadMark:
		return fmt.Sprintf("high=%d token=%d", m.High, m.Token)
	case wire.KindWord:
		return fmt.Sprintf("token=%d sequence=%d generation=%d", m.Token, m.Sequence, m.Generation)
	}
	text := fmt.Sprintf("sent=%d", m.Sent/1e6)
	if m.Kind != wire.KindProbed {
		return text + formatIdentity(m)
	}
	if m.Age == wire.Never {
		return fmt.Sprintf("%s age=never promised=%v", text, m.Promised)
	}
	return fmt.Sprintf("%s age=%d promised=%v", text, m.Age/1e6, m.Promised)
}

// formatIdentity leaves out identity 1, which most acceptors have, and 0.
func formatIdentity(m *Message) string {
	if m.Token <= 1 {
		return ""
	}
	return fmt.Sprintf(" token=%d", m.Token)
}

func formatBatch(b []byte) string {
	if len(b) == 0 {
		return "-"
	}
	var words []string
	var v Value
	for len(b) > 0 {
		var ok bool
		if b, ok = NextValue(b, &v); !ok {
			return "?"
		}
		switch v.Kind {
		case ValueOpen:
			words = append(words, fmt.Sprintf("%s:open:%d", formatClient(v.Client, v.Generation),
				le.Uint64(v.Data)))
		case ValueChange:
			words = append(words, formatChange(v.Data))
		case ValueLevel:
			words = append(words, formatLevel(wire.LevelOf(le.Uint64(v.Data)))+":level:")
		case ValueTime:
			words = append(words, fmt.Sprintf("%v:time:%d", Ballot(le.Uint64(v.Data[8:])),
				le.Uint64(v.Data)))
		case ValueClose:
			words = append(words, fmt.Sprintf("%s:close:", formatClient(v.Client, v.Generation)))
		default:
			words = append(words, fmt.Sprintf("%s:%d:%s", formatClient(v.Client, v.Generation),
				v.Sequence, formatBytes(v.Data)))
		}
	}
	return strings.Join(words, ",")
}

// formatValue writes the batch of an Accept or a Stored, or the place of the fragment in it.
func formatValue(m *Message) string {
	if wire.IsWhole(m) {
		return "batch=" + formatBatch(m.Data)
	}
	return fmt.Sprintf("piece=%d+%d/%d", m.Offset, len(m.Data), m.Total)
}

// formatBytes writes a long value of one byte as "x*900".
func formatBytes(b []byte) string {
	if n := len(b); n > 40 && strings.Count(string(b), string(b[:1])) == n {
		return fmt.Sprintf("%c*%d", b[0], n)
	}
	return string(b)
}

// formatClient leaves out generation 1, which most scripts are about.
func formatClient(c ClientID, generation uint32) string {
	if generation == 1 {
		return fmt.Sprint(c)
	}
	return fmt.Sprintf("%d.%d", c, generation)
}

func formatRanges(b []byte) string {
	var words []string
	for ; len(b) > 0; b = b[wire.AcceptedEntrySize:] {
		r, _ := wire.AcceptedRangeAt(b)
		words = append(words, fmt.Sprintf("%d+%d", r.First, r.Count))
	}
	return strings.Join(words, ",")
}
