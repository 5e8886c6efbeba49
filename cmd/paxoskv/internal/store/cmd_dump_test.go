package store

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"io"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/paxos/replica"
)

// withChecksum makes a payload of a version and a value.
func withChecksum(version uint16, body string) string {
	b := binary.LittleEndian.AppendUint16([]byte(body), version)
	sum := ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), b)
	return string(binary.LittleEndian.AppendUint64(b, sum))
}

// restore runs a line at the time 1000, with a payload in the place of "P".
func (c *client) restore(line, payload string) string {
	args := words(line)
	for i := range args {
		if string(args[i]) == "P" {
			args[i] = []byte(payload)
		}
	}
	return c.request(Request{Protocol: 2, Wall: time.Second, Commands: [][][]byte{args}})
}

// The replies are those of Redis 7.0.15, but for the last four.
func TestRestore(t *testing.T) {
	c, text := newClient(t), withChecksum(9, "\x00\x01v")
	for _, test := range []struct{ line, payload, want string }{
		{"DUMP k", "", "$-1"},
		{"RESTORE k 0 P", text, "+OK"},
		{"DUMP k", "", "$13 " + text},
		{"RESTORE k x P", "", "-BUSYKEY Target key name already exists."},
		{"RESTORE k 500 P replace IDLETIME 7", text, "+OK"},
		{"PEXPIRETIME k", "", ":1500"},
		{"RESTORE k 1700 P REPLACE ABSTTL FREQ 255", text, "+OK"},
		{"PEXPIRETIME k", "", ":1700"},
		{"RESTORE k 0 P REPLACE", "x" + text, "-ERR DUMP payload version or checksum are wrong"},
		{"RESTORE k 0 P REPLACE", withChecksum(15, "\x00\x01v"), "-ERR DUMP payload version"},
		{"RESTORE k 0 P REPLACE", withChecksum(9, "\x00\x02v"), "-ERR Bad data format"},
		{"RESTORE k 0 P REPLACE", withChecksum(9, "\x02\x02\x01a\x01a"), "-ERR Bad data format"},
		{"RESTORE k 0 P REPLACE", withChecksum(9, "\x04\x02\x01a\x00\x01a\x00"), "-ERR Bad data format"},
		{"RESTORE k 0 P REPLACE", withChecksum(9, "\x03\x02\x01a\xfe\x01a\xff"), "-ERR Bad data format"},
		{"GET k", "", "$1 v"},
		{"RESTORE k 900 P REPLACE ABSTTL", text, "+OK"},
		{"DBSIZE", "", ":0"},
		{"RESTORE k -1 P", text, "-ERR Invalid TTL value, must be >= 0"},
		{"RESTORE k x P", text, "-ERR value is not an integer"},
		{"RESTORE k 0 P FREQ", text, "-ERR syntax error"},
		{"RESTORE k 0 P FREQ 1 IDLETIME 1", text, "-ERR syntax error"},
		{"RESTORE k 0 P FREQ 256", text, "-ERR Invalid FREQ value, must be >= 0 and <= 255"},
		{"RESTORE k 0 P IDLETIME -1", text, "-ERR Invalid IDLETIME value, must be >= 0"},
		{"RESTORE k 9223372036854775807 P", text, "-ERR invalid expire time in 'restore' command"},
		{"RESTORE k 0 P", withChecksum(9, "\x07\x00\x00"), "-ERR paxoskv has no values of the module"},
		{"RESTORE k 0 P", withChecksum(9, "\x00\xc3\x80\x00\x60\x00\x00\x80\x20\x00\x00\x01"+
			strings.Repeat("x", 0x600000)), "-ERR the value would take more than 512 MB"},
		{"RESTORE k 0 P", withChecksum(80, "\x00\x01v"), "+OK"},
	} {
		if got := c.restore(test.line, test.payload); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s, %.20q: got %q, want %q", test.line, test.payload, got, test.want)
		}
	}
	for _, line := range []string{"DUMP k", "RESTORE k 0 P"} {
		got := atLevel(t, 1).restore(line, text)
		if !strings.HasPrefix(got, "-ERR unknown command") {
			t.Errorf("%s at level 1: %s", line, got)
		}
	}
}

// The results of RESTORE and DUMP are fixed for each feature level. If this sum changes, two
// versions would diverge: keep the old behaviour up to level 2.
func TestRestoreStaysAsItIs(t *testing.T) {
	const want = "1163 fccb9015b019b933d86ca6581695a230a7f5b4f2"
	id := rdb.ID{Ms: 5, Seq: 1}
	stream := rdb.Dump(&rdb.Value{Kind: "stream", Stream: &rdb.Stream{Last: rdb.ID{Ms: 9}, Added: 3,
		Entries: []rdb.Entry{{ID: id, Fields: []string{"f", "v"}},
			{ID: rdb.ID{Ms: 6}, Fields: []string{"g", "w"}}},
		Groups: []rdb.Group{{Name: "g", Last: id, Consumers: []rdb.Consumer{{Name: "c", Seen: 9}},
			Pending: []rdb.Pending{{ID: id, Delivered: 8, Deliveries: 1}}}}}})
	const (
		ziplist  = "\x10\x10\x00\x00\x00\x0d\x00\x00\x00\x02\x00\x00\x01a\x03\xf3\xff"
		listpack = "\x0d\x0d\x00\x00\x00\x02\x00\x81a\x02\xdf\xff\x02\xff"
	)
	bodies := []string{"\x00\xc3\x04\x04\x00a\x20\x00", "\x00\xc1\x01\x02", "\x01\x02\x01a\x01b",
		"\x03\x02\x01a\x031.5\x01b\xfe", "\x05\x01\x01a12345678", "\x0d" + ziplist,
		"\x11" + listpack, "\x12\x01\x02" + listpack,
		"\x0b\x0c\x02\x00\x00\x00\x02\x00\x00\x00\x01\x00\x02\x00", "\x0e\x01" + ziplist,
		"\x1812345678\x01\x00\x01a\x01b", string(stream[:len(stream)-10])}
	c, sum, taken := atLevel(t, 6), sha1.New(), 0
	try := func(version int, body string) {
		reply := c.restore("RESTORE k 0 P REPLACE", withChecksum(uint16(version), body))
		fmt.Fprintln(sum, reply, c.do("DUMP k"), c.Bytes())
		if reply == "+OK" {
			taken++
		}
	}
	for _, body := range bodies {
		for n := range 100 {
			try(n, body)
			try(10, string(rune(n))+body[1:])
		}
		for bit := range 8 * len(body) {
			wrong := []byte(body)
			wrong[bit/8] ^= 1 << (bit % 8)
			try(10, string(wrong))
		}
	}
	if got := fmt.Sprintf("%d %x", taken, sum.Sum(nil)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Footprint tells what RESTORE would do, without a store.
func TestFootprint(t *testing.T) {
	long := &rdb.Stream{Groups: []rdb.Group{{Name: strings.Repeat("g", maxNameLen+1)}}}
	for _, v := range []rdb.Value{{Kind: "string", Text: []byte("abc")},
		{Kind: "hash", Elements: []string{"f", "v"}}, {Kind: "set", Elements: []string{"a", "a"}},
		{Kind: "list", Elements: make([]string, 200)}, {Kind: "stream", Stream: long}} {
		for _, level := range []uint32{6, 7} {
			c := atLevel(t, level)
			reply := c.run([][]byte{[]byte("restore"), []byte("k"), []byte("0"), rdb.Dump(&v)})
			bytes, err := Footprint(&rdb.Key{Name: "k", Value: v}, level)
			if bytes != c.Bytes() || (err == nil) != (reply == "+OK") {
				t.Errorf("a %s at level %d: %d bytes, %v; the store has %d after %s", v.Kind, level,
					bytes, err, c.Bytes(), reply)
			}
		}
	}
}

// Counters that a client has made overflow spoil no backup.
func TestDumpOverflownCounters(t *testing.T) {
	c := newClient(t)
	c.expect(`
		XADD s 1-1 a b => $3 1-1
		XSETID s 1-1 ENTRIESADDED 9223372036854775807 => +OK
		XADD s 2-1 a b => $3 2-1
	`)
	_, payload, _ := strings.Cut(c.do("DUMP s"), " ")
	if got := c.restore("RESTORE t 0 P", payload); got != "+OK" {
		t.Error(got)
	}
}

// An export has the keys that were unexpired at its start, whatever happens to them later.
func TestExport(t *testing.T) {
	c := newClient(t)
	for i := range expireAtOnce + 1 { // one of them stays in the table
		c.do(fmt.Sprintf("SET gone%d 1 PX 5", i))
	}
	lines := []string{"SET a 1 PXAT 9000", "SELECT 3", "HSET h f 1"}
	for _, line := range lines {
		c.do(line)
	}
	c.Apply(replica.Command{Data: (&Request{}).Append(nil), Time: time.Second, Level: Level})
	write := c.Export()
	for _, line := range []string{"HSET h f 2", "SET b 1", "SELECT 0", "SET a 2 PXAT 9000"} {
		c.do(line)
	}
	var file bytes.Buffer
	if err := write(&file); err != nil {
		t.Fatal(err)
	}
	got := file.String()[:9]
	r, err := rdb.NewReader(&file)
	for err == nil {
		var k rdb.Key
		k, err = r.Next()
		if err == nil {
			got += fmt.Sprintf(", %d %s %d %s%s", k.Database, k.Name, k.Deadline, k.Text,
				k.Elements)
		}
	}
	if want := "REDIS0009, 0 a 9000 1[], 3 h 0 [f 1]"; got != want || err != io.EOF {
		t.Errorf("got %.200s, %v; want %s", got, err, want)
	}
}
