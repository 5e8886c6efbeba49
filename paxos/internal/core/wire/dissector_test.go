package wire

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"wirepaxos/internal/tier"
	"wirepaxos/tools/dissector"
)

// numbers is what a part of a frame says: numbers by the names of their fields.
type numbers map[string]uint64

// numbersOf returns the numbers of a struct that are not 0, by the names of its fields.
func numbersOf(v any) numbers {
	n := numbers{}
	s := reflect.ValueOf(v)
	for i := range s.NumField() {
		name, f := strings.ToLower(s.Type().Field(i).Name), s.Field(i)
		switch {
		case f.CanUint():
			n[name] = f.Uint()
		case f.CanInt():
			n[name] = uint64(f.Int())
		}
		if n[name] == 0 {
			delete(n, name)
		}
	}
	return n
}

// shown returns the numbers that are not 0 in a field of tshark's, without those in deeper parts.
func shown(t *testing.T, part *dissector.Field) numbers {
	t.Helper()
	n := numbers{}
	for i := range part.Fields {
		f := &part.Fields[i]
		x, err := strconv.ParseUint(f.Show, 0, 64)
		if name := f.Name[strings.LastIndexByte(f.Name, '.')+1:]; err == nil && x != 0 &&
			f.Show != "" && len(f.Fields) == 0 {
			n[name] = x
		}
	}
	return n
}

// randomMessage returns a message with a random number in each field of its kind, as Decode reads
// it.
func randomMessage(t *testing.T, r *rand.Rand, k Kind) (m Message) {
	t.Helper()
	number := func(most uint64) uint64 { return 1 + r.Uint64N(most) }
	ballot := func() Ballot { return MakeBallot(number(1<<40), NodeID(number(MaxNodes-1))) }
	made := Message{
		Kind: k, Flags: uint8(number(127)), Reason: Reason(number(uint64(numReasons) - 1)),
		Leader: NodeID(number(MaxNodes - 1)), Status: Status(number(uint64(NumStatuses) - 1)),
		Generation: uint32(number(1 << 31)), Epoch: Epoch(number(1 << 31)), Ballot: ballot(),
		Instance: Instance(number(1 << 60)), Low: Instance(number(1 << 60)),
		High: Instance(number(1 << 60)), Client: ClientID(r.Uint64()),
		Sequence: number(MaxSequence), Sent: Time(number(1 << 62)), Age: Time(number(1 << 60)),
		Question: uint32(number(1 << 31)), LeaseMs: uint32(number(1 << 31)),
		Token: r.Uint64(), Offset: uint32(number(1 << 20)), Data: randomData(r, k),
	}
	made.Until, made.Promised = made.Instance+Instance(number(1<<60)), made.Ballot+1<<56
	if formats[k].epoch {
		made.Leader, made.Reason = 0, 0
	} else {
		made.Epoch = 0
	}
	made.Total = made.Offset + uint32(len(made.Data)) + 1
	if (k == KindAccept || k == KindStored) && r.IntN(4) > 0 { // else it is a fragment
		made.Offset, made.Total = 0, uint32(len(made.Data))
	}
	encoded := make([]byte, EncodedSize(&made))
	Encode(encoded, &made)
	if _, drop := Decode(encoded, &m); drop != DropNone {
		t.Fatalf("%v: %v", k, drop)
	}
	return m
}

// randomData returns what a message of the kind may carry.
func randomData(r *rand.Rand, k Kind) []byte {
	f := formats[k]
	if !f.data {
		return nil
	}
	if f.entry == 0 {
		return randomBatch(r)
	}
	data := make([]byte, f.entry*r.IntN(4))
	for i := range data {
		data[i] = uint8(1 + r.IntN(255))
	}
	switch k {
	case KindReply: // the others may have any numbers
		for at := 0; at < len(data); at += f.entry {
			PutReplyRange(data[at:], ReplyRange{Client: ClientID(r.Uint64()),
				First: 1 + r.Uint64N(99), Count: 7, Status: StatusFenced, Generation: 3})
		}
	}
	return data
}

// randomBatch returns values of every kind. A time comes first, as in the batches of leaders.
func randomBatch(r *rand.Rand) []byte {
	b, n := make([]byte, 2000), TimeSize
	PutTime(b, 1+r.Uint64N(1<<40), MakeBallot(1+r.Uint64N(99), 5))
	data := make([]byte, 1+r.IntN(99))
	change := make([]byte, ChangeSize)
	EncodeChange((&Change{Epoch: 7, Out: 1, In: 2, Identity: 99}), change)
	token := [TokenSize]byte{1, 2, 3}
	sequence := 5000 + r.Uint64N(1<<40)
	v := Value{Client: ClientID(r.Uint64() | 1), Sequence: sequence,
		Oldest: sequence - r.Uint64N(900), Generation: 1 + r.Uint32N(99),
		Node: NodeID(1 + r.IntN(MaxNodes-1)), Data: data}
	n = PutValue(b, n, &v)
	n = PutNext(b, n, data[:r.IntN(len(data))])
	n = PutNext(b, n, data)
	n = PutValue(b, n, &Value{Client: v.Client, Node: 9, Kind: ValueOpen, Data: token[:],
		Generation: 4})
	n = PutValue(b, n, &Value{Data: change})
	n = PutValue(b, n,
		&Value{Data: le.AppendUint64(nil, LevelBits(Level{Library: 3, Application: 4}))})
	return b[:n]
}

// sealedKind is the kind of a frame with a 16-byte authentication tag instead of the checksum.
const sealedKind = 2

// randomFrames returns frames with every kind of message, some authenticated, and their contents.
func randomFrames(t *testing.T) (frames [][]byte, headers []FrameHeader, messages [][]Message) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 20 * (int(NumKinds) - 1) {
		h := FrameHeader{Cluster: Cluster(r.Uint64()), Incarnation: Incarnation(r.Uint64()),
			Group: Group(1 + r.IntN(99)), Sender: NodeID(1 + r.IntN(60)),
			Destination: NodeID(1 + r.IntN(40)), Also: uint16(r.Uint32()),
			Seat: Epoch(r.Uint32()), Settings: Settings(r.Uint32()), Stream: r.Uint32(),
			Number: r.Uint64()}
		var w FrameWriter
		frame := make([]byte, 9000)
		w.Start(frame, h)
		var list []Message
		for _, k := range []int{i, r.IntN(1000)} {
			m := randomMessage(t, r, 1+Kind(k%(int(NumKinds)-1)))
			if !w.Append(&m) {
				t.Fatal("the frame is full")
			}
			list = append(list, m)
		}
		frame = frame[:w.Finish()]
		if r.IntN(3) == 0 {
			frame[offFrameKind] = sealedKind
			le.PutUint64(frame[offCheck:], r.Uint64())
			le.PutUint64(frame[offCheck+8:], r.Uint64())
		}
		frames, headers = append(frames, frame), append(headers, h)
		messages = append(messages, list)
	}
	return frames, headers, messages
}

// A dissected capture says of every kind of message what the codec says: each field of each
// message, of each entry and of each value.
func TestDissector(t *testing.T) {
	tier.System(t)
	frames, headers, messages := randomFrames(t)
	packets := dissector.Read(t, dissector.Record(t, frames, MaxMTU))
	if len(packets) != len(frames) {
		t.Fatalf("%d packets of %d", len(packets), len(frames))
	}
	for i := range packets {
		compareFrame(t, &packets[i], frames[i], &headers[i], messages[i])
		if t.Failed() {
			t.Fatalf("packet %d, of %v", i+1, messages[i][0].Kind)
		}
	}
}

// The dissector shows only the header of an encrypted frame.
func TestDissectorEncrypted(t *testing.T) {
	tier.System(t)
	frames, headers, _ := randomFrames(t)
	frames[0][offFrameKind], frames[1][offFrameKind] = FrameEncrypted, FrameShared
	packets := dissector.Read(t, dissector.Record(t, frames[:2], MaxMTU))
	for i := range 2 {
		compareFrame(t, &packets[i], frames[i], &headers[i], nil)
	}
}

// A frame that the capture truncated is not called malformed, and a damaged one does not crash the
// dissector: Read fails if its script does.
func TestLongDissectorDamage(t *testing.T) {
	tier.Long(t)
	frames, _, _ := randomFrames(t)
	cut := dissector.Record(t, frames, 40, 64, 70, 83, 100, 121, 130, 160, 199, 256)
	for i, p := range dissector.Read(t, cut) {
		if wrong := dissector.Malformed(&p); len(wrong) > 0 {
			t.Fatalf("packet %d, which is cut short: %v", i+1, wrong)
		}
	}
	r := rand.New(rand.NewPCG(3, 4))
	for _, frame := range frames {
		for range 1 + r.IntN(5) {
			frame[4+r.IntN(min(len(frame), 200)-4)] = uint8(r.Uint32())
		}
	}
	found := 0
	for _, p := range dissector.Read(t, dissector.Record(t, frames, MaxMTU)) {
		found += min(1, len(dissector.Malformed(&p)))
	}
	if found == 0 {
		t.Error("of all damaged frames none is malformed")
	}
}

func compareFrame(t *testing.T, packet *dissector.Field, frame []byte, h *FrameHeader,
	list []Message) {
	t.Helper()
	if wrong := dissector.Malformed(packet); len(wrong) > 0 {
		t.Errorf("malformed: %v", wrong)
	}
	own := packet.All("wirepaxos")
	if len(own) != 1 {
		t.Fatal("it was not taken for a frame of wirepaxos")
	}
	got := shown(t, own[0])
	want := numbersOf(*h)
	want["magic"], want["version"] = uint64(Magic), uint64(Version)
	want["frame_kind"], want["length"] = uint64(frame[offFrameKind]),
		uint64(len(frame)-FrameHeaderSize)
	if IsSealed(frame) {
		compareBytes(t, own[0], "wirepaxos.seal", frame[offCheck:offJoinEpoch])
		delete(got, "seal") // it may look like a number
	} else {
		want["check"] = uint64(le.Uint32(frame[offCheck:]))
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("header %v, want %v", got, want)
	}
	all := packet.All("wirepaxos.message")
	if len(all) != len(list) {
		t.Fatalf("%d messages of %d", len(all), len(list))
	}
	for i := range list {
		compareMessage(t, all[i], &list[i])
	}
}

func compareMessage(t *testing.T, part *dissector.Field, m *Message) {
	t.Helper()
	got, want := shown(t, part), numbersOf(*m)
	if got["size"] != uint64(EncodedSize(m)) {
		t.Errorf("%v: size %d, want %d", m.Kind, got["size"], EncodedSize(m))
	}
	delete(got, "size")
	if ms, ok := want["leasems"]; ok {
		want["lease"] = ms
		delete(want, "leasems")
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %v, want %v", m.Kind, got, want)
	}
	mayBeFragment := m.Kind == KindAccept || m.Kind == KindStored
	isOnlyFragment := mayBeFragment && m.Total == uint32(len(m.Data))
	isWhole := m.Kind == KindSubmit || isOnlyFragment
	switch size := formats[m.Kind].entry; {
	case isWhole:
		compareBatch(t, part.All("wirepaxos.value"), m.Data)
	case size > 0:
		compareEntries(t, part, m, size)
	case len(m.Data) > 0:
		compareBytes(t, part, "wirepaxos.data", m.Data)
	}
}

func compareBytes(t *testing.T, part *dissector.Field, name string, want []byte) {
	t.Helper()
	all := part.All(name)
	if len(want) == 0 && len(all) == 0 {
		return
	}
	if len(all) != 1 {
		t.Fatalf("%d %s", len(all), name)
	}
	text := strings.ReplaceAll(all[0].Show, ":", "")
	if got, err := hex.DecodeString(text); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s: %s, want %x", name, text, want)
	}
}

// compareEntries compares a list with what the codec reads.
func compareEntries(t *testing.T, part *dissector.Field, m *Message, size int) {
	t.Helper()
	for i, data := 0, m.Data; len(data) > 0; i, data = i+1, data[size:] {
		var name string
		var want numbers
		switch m.Kind {
		case KindAccepted:
			r, _ := AcceptedRangeAt(data)
			name, want = "accepted", numbersOf(r)
		case KindPromise:
			name, want = "promise", numbersOf(PromiseEntryAt(data))
		case KindReply:
			r, _, _ := NextReplyRange(data)
			name, want = "reply", numbersOf(r)
		case KindMembers:
			name, want = "voter", numbers{"identity": le.Uint64(data),
				"seat": uint64(le.Uint32(data[8:])), "node": uint64(data[12]),
				"set": uint64(data[13])}
		default:
			t.Fatalf("this test does not know the entries of %v", m.Kind)
		}
		var entries []*dissector.Field
		for k := range part.Fields {
			if f := &part.Fields[k]; len(f.Fields) > 0 {
				entries = append(entries, f)
			}
		}
		if i >= len(entries) || entries[i].Name != "wirepaxos."+name {
			t.Fatalf("%v: %d entries, number %d is no %s", m.Kind, len(entries), i, name)
		}
		got := shown(t, entries[i])
		delete(got, "zero") // random entries have something there
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

// compareBatch compares the values of a batch with what NextValue reads.
func compareBatch(t *testing.T, parts []*dissector.Field, batch []byte) {
	t.Helper()
	var v Value
	for i := 0; len(batch) > 0; i++ {
		if i >= len(parts) {
			t.Fatalf("%d values, and there are more", len(parts))
		}
		short, place := HasShortHeader(batch), uint64(batch[OffValueNode])
		var ok bool
		if batch, ok = NextValue(batch, &v); !ok {
			t.Fatalf("value %d is unreadable", i)
		}
		want := numbers{"client": uint64(v.Client), "sequence": v.Sequence, "place": place,
			"length": uint64(len(v.Data)), "node": place % MaxNodes, "kind": place >> 6}
		if !short {
			want["generation"], want["behind"] = uint64(v.Generation), v.Sequence-v.Oldest
		}
		switch v.Kind {
		case ValueTime:
			want["time"], want["ballot"] = le.Uint64(v.Data), le.Uint64(v.Data[8:])
		case ValueChange:
			for name, n := range numbersOf(ChangeOf(v.Data)) {
				want[name] = n
			}
		case ValueLevel:
			want["library"], want["application"] = uint64(le.Uint32(v.Data)),
				uint64(le.Uint32(v.Data[4:]))
		case ValueOpen:
			want["token"] = le.Uint64(v.Data)
		default:
			compareBytes(t, parts[i], "wirepaxos.value.data", v.Data)
		}
		for name, n := range want {
			if n == 0 {
				delete(want, name)
			}
		}
		if got := shown(t, parts[i]); !reflect.DeepEqual(got, want) {
			t.Errorf("value %d: %v, want %v", i, got, want)
		}
	}
}

// dissectorTables runs the dissector without Wireshark and returns its tables.
func dissectorTables(t *testing.T) *lua.LTable {
	t.Helper()
	l := lua.NewState()
	t.Cleanup(l.Close)
	const wireshark = `local any = {}
setmetatable(any, {__index = function() return any end, __call = function() return any end,
	__newindex = function() end})
for _, name in ipairs({"Proto", "ProtoField", "ProtoExpert", "DissectorTable", "base", "expert",
	"wtap"}) do _G[name] = any end
table.insert = function(list, x) if list ~= any then list[#list + 1] = x end end`
	if err := l.DoString(wireshark); err != nil {
		t.Fatal(err)
	}
	script, err := l.LoadString(dissector.Script)
	if err != nil {
		t.Fatal(err)
	}
	l.Push(script)
	if err := l.PCall(0, 1, nil); err != nil {
		t.Fatal(err)
	}
	return l.ToTable(-1)
}

// part is a field of a layout.
type part struct{ at, size int }

var layoutField = regexp.MustCompile(`(\w+):(\d+)`)

// parts reads a layout: its fields by name, and its length.
func parts(layout lua.LValue) (fields map[string]part, length int) {
	fields = map[string]part{}
	for _, found := range layoutField.FindAllStringSubmatch(layout.String(), -1) {
		size, _ := strconv.Atoi(found[2])
		fields[found[1]] = part{length, size}
		length += size
	}
	return fields, length
}

// The dissector knows every kind of message, and has each field where the codec writes it. A kind
// or a name that is only in the code shows here, also where there is no tshark.
func TestDissectorLayouts(t *testing.T) {
	tier.System(t)
	all := dissectorTables(t)
	kinds := all.RawGetString("kinds").(*lua.LTable)
	if kinds.Len() != int(NumKinds)-1 {
		t.Errorf("%d kinds, the code has %d", kinds.Len(), NumKinds-1)
	}
	for k := Kind(1); k < NumKinds && int(k) <= kinds.Len(); k++ {
		checkDissectedKind(t, k, kinds.RawGetInt(int(k)).(*lua.LTable))
	}
	checkNames(t, all, "reasons", int(numReasons), func(i int) string { return Reason(i).String() })
	checkNames(t, all, "statuses", int(NumStatuses),
		func(i int) string { return Status(i).String() })
	flags := all.RawGetString("flags").(*lua.LTable)
	for i := range flags.Len() {
		if name := flags.RawGetInt(i + 1).String(); flagNames[name] != 1<<i {
			t.Errorf("flag %s is bit %d, the code has %d", name, i, flagNames[name])
		}
	}
	layouts := all.RawGetString("layouts").(*lua.LTable)
	for name, want := range map[string]int{"frame": FrameHeaderSize, "sealed": FrameHeaderSize,
		"message":       MessageHeaderSize,
		"message_epoch": MessageHeaderSize, "value": ValueHeaderSize, "next": ShortHeaderSize,
		"change": ChangeSize, "open": TokenSize, "time": TimeSize - ShortHeaderSize} {
		if _, length := parts(layouts.RawGetString(name)); length != want {
			t.Errorf("%s has %d bytes, the code has %d", name, length, want)
		}
	}
	if flags.Len() != len(flagNames) {
		t.Errorf("%d flags, the code has %d", flags.Len(), len(flagNames))
	}
}

func checkNames(t *testing.T, all *lua.LTable, table string, n int, name func(i int) string) {
	t.Helper()
	names := all.RawGetString(table).(*lua.LTable)
	for i := range n + 1 {
		want := lua.LValue(lua.LNil)
		if i < n {
			want = lua.LString(name(i))
		}
		if got := names.RawGet(lua.LNumber(i)); got != want {
			t.Errorf("%s: %d is %v, the code has %v", table, i, got, want)
		}
	}
}

func checkDissectedKind(t *testing.T, k Kind, row *lua.LTable) {
	t.Helper()
	f := formats[k]
	fields, length := parts(row.RawGetInt(2))
	if row.RawGetInt(1).String() != k.String() || length != f.fixed ||
		(row.RawGetInt(3) != lua.LNil) != f.data || (row.RawGetInt(4) != lua.LNil) != f.epoch {
		t.Errorf("%v: the dissector has %v, %d bytes, data %v, epoch %v; the code %+v", k,
			row.RawGetInt(1), length, row.RawGetInt(3), row.RawGetInt(4), f)
		return
	}
	m := distinct(k)
	b := make([]byte, EncodedSize(&m))
	Encode(b, &m)
	want := numbersOf(m)
	want["lease"] = want["leasems"]
	for name, p := range fields {
		e := b[MessageHeaderSize+p.at:]
		got := uint64(le.Uint32(e))
		if p.size == 8 {
			got = le.Uint64(e)
		}
		if got != want[name] {
			t.Errorf("%v: %s at %d is %d, the code writes %d there", k, name, p.at, want[name], got)
		}
	}
}
