package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readAll(data []byte) (keys []Key, err error) {
	r, err := NewReader(bytes.NewReader(data))
	for err == nil {
		var k Key
		k, err = r.Next()
		if err == nil {
			keys = append(keys, k)
		}
	}
	if err == io.EOF {
		return keys, nil
	}
	return keys, err
}

func saved(t testing.TB, s *redistest.Server) []byte {
	data, err := os.ReadFile(s.Save())
	must(t, err)
	return data
}

// What a Redis has saved, in any of its forms, is the same to another Redis after it was read and
// written here: as a file, and key by key.
func TestWithRedis(t *testing.T) {
	tier.System(t)
	for _, flags := range []string{"", "--rdbcompression no --rdbchecksum no " +
		"--maxmemory-policy allkeys-lfu --hash-max-ziplist-value 100000 " +
		"--zset-max-ziplist-value 100000",
		"--maxmemory-policy allkeys-lru --hash-max-ziplist-entries 0 " +
			"--zset-max-ziplist-entries 0 --set-max-intset-entries 0 --list-compress-depth 1 --list-max-ziplist-size 2"} {
		from := redistest.Start(t, strings.Fields(flags)...)
		from.Fill(300)
		want := from.Describe("active-time")
		keys, err := readAll(saved(t, from))
		must(t, err)
		var file bytes.Buffer
		w := NewWriter(&file, true, time.Now())
		for i := range keys {
			must(t, w.Write(&keys[i]))
		}
		must(t, w.Close())
		path := filepath.Join(t.TempDir(), "dump.rdb")
		must(t, os.WriteFile(path, file.Bytes(), 0o600))
		to := redistest.Load(t, path)
		to.Has(want, "active-time")
		to.Must("FLUSHALL")
		for _, k := range keys {
			database := []string{"SELECT", fmt.Sprint(k.Database)}
			payload := from.MustPipe(database, []string{"DUMP", k.Name})[1].(string)
			v, err := Undump([]byte(payload), math.MaxInt64)
			must(t, err)
			to.MustPipe(database,
				[]string{"RESTORE", k.Name, fmt.Sprint(k.Deadline), string(Dump(&v)), "ABSTTL"})
		}
		to.Has(want, "active-time")
	}
}

func TestChecksum(t *testing.T) {
	text := []byte(strings.Repeat("123456789", 5))
	if sum := checksum(0, text[:9]); sum != 0xe9c6d914c4b8d9ca { // from Redis's crc64.c
		t.Errorf("got %#x", sum)
	}
	for cut := range text {
		got := checksum(checksum(0, text[:cut]), text[cut:])
		if want := ^crc64.Update(math.MaxUint64, &jones[0], text); got != want {
			t.Errorf("continued at byte %d: %#x, want %#x", cut, got, want)
		}
	}
}

// withChecksum makes a payload of a form and its value.
func withChecksum(version uint16, body string) []byte {
	b := binary.LittleEndian.AppendUint16([]byte(body), version)
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

// pack makes a string with a listpack or a ziplist, whose size comes first.
func pack(rest string) string {
	return string([]byte{byte(len(rest) + 4), byte(len(rest) + 4), 0, 0, 0}) + rest
}

const (
	zeros   = "\x00\x00\x00\x00\x00\x00\x00"
	id51    = zeros + "\x05" + zeros + "\x01"
	time9   = "\x09" + zeros
	ziplist = "\x00\x00\x00\x00\x02\x00" + "\x00\x01a" + "\x03\xf3" + "\xff" // a, 2
)

// A stream with the entry 5-1, which is pending with the consumer c of the group g.
var (
	oneEntry = "\x01\x10" + id51 + pack("\x0a\x00\x01\x01\x00\x01\x01\x01\x81f\x02\x00\x01"+
		"\x02\x01\x00\x01\x00\x01\x81v\x02\x04\x01\xff") + "\x01\x05\x01"
	onePending = "\x01" + id51 + time9 + "\x01"
	stream2    = oneEntry + "\x05\x01\x00\x00\x01" + "\x01\x01g\x05\x01\x01" + onePending
	stream3    = stream2 + "\x01\x01c" + time9 + time9 + "\x01" + id51
	noIDMP     = "\x40\x64\x40\x64\x00\x00\x00"
)

const aStream = "stream {[{5-1 [f v]}] 5-1 0-0 1 [{g 5-1 %d [{5-1 0 9 1}] [{c 9}]}] <nil>}"

// forms has what Redis 7.0 does not write, and what no server writes.
var forms = []struct {
	version    uint16
	body, want string
}{
	{6, "\x03\x03\x01a\x031.5\x01b\xfe\x01c\xff", "zset [a b c] [1.5 +Inf -Inf]"},
	{6, "\x0a" + pack(zeros[:4]+"\x07\x00"+"\x00\xfe\x80"+"\x03\xc0\x00\x80"+"\x04\xf0\x00\x00\x80"+
		"\x05\xd0\x00\x00\x00\x80"+"\x06\xe0\xff"+zeros+"\xfe\x0a\x00\x00\x00\x40\x01x"+
		"\x08\x80\x00\x00\x00\x01y\xff"), "list [-128 -32768 -8388608 -2147483648 255 x y]"},
	{9, "\x0c" + pack(ziplist), "zset [a] [2]"},
	{9, "\x0d" + pack(ziplist), "hash [a 2]"},
	{9, "\x0e\x02" + pack(ziplist) + pack(ziplist), "list [a 2 a 2]"},
	{10, "\x12\x02\x01\x01x\x02" + pack("\xff\xff\x81y\x02\xff"), "list [x y]"},
	{11, "\x14" + pack("\x02\x00\x81a\x02\xdf\xff\x02\xff"), "set [a -1]"},
	{9, "\x0f" + oneEntry + "\x01\x01g\x05\x01" + onePending + "\x01\x01c" + time9 + "\x01" + id51,
		fmt.Sprintf(aStream, -1)},
	{11, "\x15" + stream3, fmt.Sprintf(aStream, 1)},
	{13, "\x1a" + stream3 + noIDMP, fmt.Sprintf(aStream, 1)},
	{14, "\x1b" + stream3 + "\x00" + noIDMP, fmt.Sprintf(aStream, 1)},
	{12, "\x18" + time9 + "\x01\x00\x01a\x01b", "hash [a b]"},
	{12, "\x19" + time9 + pack("\x03\x00\x81a\x02\x81b\x02\x00\x01\xff"), "hash [a b]"},
	{80, "\x16\x01\x01a\x01b" + strings.Repeat("\xff", 8), "hash [a b]"},

	{12, "\x18" + time9 + "\x01\x01\x01a\x01b", "no fields of hashes that expire"},
	{12, "\x19" + time9 + pack("\x03\x00\x81a\x02\x81b\x02\x09\x01\xff"), "no fields of hashes"},
	{80, "\x16\x01\x01a\x01b" + time9, "no fields of hashes"},
	{14, "\x1b" + stream2 + "\x00\x01" + id51 + noIDMP, "XNACK"},
	{13, "\x1a" + stream3 + "\x01\x01\x01\x01p\x01\x01m\x05\x01\x01\x00", "no idempotent"},
	{9, "\x07" + aModule, "no values of the module type ReJSON-RL"},
	{12, "\x16\x00", "cannot read values of type 22"},
	{14, "\x1c\x00", "cannot read values of type 28"},
	{15, "\x00\x01a", "version or checksum"},

	{9, "\x01\x00", "a value is empty"},
	{9, "\x00\x01ab", "bytes follow"},
	{9, "\x00\x81\x7f" + zeros, "cut off"},
	{9, "\x01\x81\x7f" + zeros, "cut off"},
	{9, "\x00\xc3\x02\x80\x7f\x00\x00\x00\x00a", "compressed string is malformed"},
	{9, "\x00\xc3\x04\x04\x00a\x20\x01", "compressed string is malformed"},
	{9, "\x05\x01\x01a" + zeros[:6] + "\xf8\x7f", "a score is no number"},
	{10, "\x10" + pack("\x01\x00\x81a\x02\xff"), "a field has no value"},
	{10, "\x14" + pack("\x02\x00\x81a\x02\xff"), "packed value is malformed"},
	{10, "\x14" + pack("\x01\x00\xf0\xff\xff\xff\x7f\xff"), "packed value is malformed"},
	{10, "\x13" + stream2 + "\x00", "group is malformed"},
	{10, "\x13" + stream2 + "\x01\x01c" + time9 + "\x02" + id51 + id51, "group is malformed"},
	{10, "\x13" + stream2 + "\x02\x01c" + time9 + "\x01" + id51 + "\x01c" + time9 + "\x00",
		"group is malformed"},
	{9, "\x0f" + oneEntry[:len(oneEntry)-2] + "\x05\x00\x00", "stream is malformed"},
	{9, "\x0f\x02" + strings.Repeat(oneEntry[1:len(oneEntry)-3], 2) + "\x02\x05\x01\x00",
		"stream is malformed"},
}

const aModule = "\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03" + "\x02\x07" + "\x05\x01x" + "\x04" + time9 +
	"\x00"

func TestForms(t *testing.T) {
	for _, form := range forms {
		v, err := Undump(withChecksum(form.version, form.body), 1<<20)
		got := fmt.Sprint(v.Kind, " ", v.Elements, " ", v.Scores)
		if err != nil {
			got = err.Error()
		} else if v.Stream != nil {
			got = fmt.Sprint("stream ", *v.Stream)
		}
		if !strings.Contains(got, form.want) {
			t.Errorf("%q: got %s, want %s", form.body, got, form.want)
		}
	}
}

// anArray is as Redis 8.8 writes a short string, an integer, a float and a long string.
const anArray = "\x04\x01\x00" + "\x00\x03\x01y" + "\x01\x01" + time9 +
	"\x02\x02\x00\x00\x00\x00\x00\x00\xf8?" + "\x03\x00\x09aaaaaaaaa"

// An import takes known types of any version. RESTORE takes only what it took in earlier releases.
func TestLaterVersions(t *testing.T) {
	const timedHash = "\x18" + time9 + "\x01\x00\x01a\x01b"
	valkeyHash := "\x16\x01\x01a\x01b" + strings.Repeat("\xff", 8)
	for _, test := range []struct {
		version    uint16
		body, want string
	}{
		{15, timedHash, "[a b]"},
		{81, valkeyHash, "[a b]"},
		{15, valkeyHash, "values of type 22 in Redis's RDB version 15"},
		{81, timedHash, "values of type 24 in Valkey's RDB version 81"},
		{14, "\x1c" + anArray, "has no arrays"},
		{81, "\x1c" + anArray, "values of type 28 in Valkey's"},
		{14, "\x1c\x01\x00\x00\x04", "an array is malformed"},
	} {
		payload := withChecksum(test.version, test.body)
		header := fmt.Sprintf("REDIS%04d", test.version)
		if test.version >= valkeyVersion {
			header = fmt.Sprintf("VALKEY%03d", test.version)
		}
		file := header + test.body[:1] + "\x01k" + test.body[1:] + "\xff\x00" + zeros
		fromFile := fmt.Sprint(readAll([]byte(file)))
		for _, got := range []string{fmt.Sprint(UndumpAny(payload)), fromFile} {
			if !strings.Contains(got, test.want) {
				t.Errorf("%d %q: got %s, want %s", test.version, test.body, got, test.want)
			}
		}
		if _, err := Undump(payload, 1<<20); err == nil || errors.As(err, new(Unsupported)) {
			t.Errorf("%d %q: RESTORE gets %v", test.version, test.body, err)
		}
	}
	_, err := readAll([]byte("REDIS0015\x00\x01k\x01v\xf2\x01\x02"))
	const want = `after key "k": paxoskv cannot read records of type 242`
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("an unknown opcode: %v", err)
	}
}

// Files may have zipmaps. RESTORE refuses them on every version of the store.
func TestZipmap(t *testing.T) {
	for body, want := range map[string]string{
		"\x02\x01a\x01\x02b..\x01c\x00\x00\xff":  "hash [] [a b c ]",
		"\xfe\x01a\xfe\x01\x00\x00\x00\x00b\xff": "hash [] [a b]",
		"\x02\x01a\x01\x00b\xff":                 malformedPack,
		"\x01\x01a\x01\x09b\xff":                 malformedPack,
	} {
		body = string(rune(len(body))) + body
		got := fmt.Sprint(readAll([]byte("REDIS0003\x09\x01h" + body + "\xff")))
		_, err := Undump(withChecksum(6, "\x09"+body), 1<<20)
		if err == nil || !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s; as a payload: %v", body, got, want, err)
		}
	}
}

// An element of 16,383 bytes ends in one of two ways, as the server's version has it.
func TestDisputedLength(t *testing.T) {
	field := strings.Repeat("x", 16378)
	for _, end := range []string{"\x00\xff\xff", "\x7f\xff"} {
		p := packer{[]byte("\xf0\xfa\x3f\x00\x00" + field + end), 1}
		var body bytes.Buffer
		encoder{&body}.bytes(p.pack())
		v, err := Undump(withChecksum(11, "\x14"+body.String()), 1<<20)
		if err != nil || v.Elements[0] != field {
			t.Errorf("%q: %v", end, err)
		}
	}
	for _, n := range []int{122, 123, 124, 16377, 16378, 16379, 2097146} {
		s := Stream{Entries: []Entry{{Fields: []string{"f", strings.Repeat("x", n)}}}}
		if _, found := s.Disputed(); found != (n == 16378 || n == 2097146) {
			t.Errorf("%d bytes: %v", n, found)
		}
	}
}

// The reader names the key that it cannot decode, and continues after an unsupported one.
func TestReaderGoesOn(t *testing.T) {
	r, err := NewReader(bufio.NewReader(strings.NewReader("REDIS0012" + "\xf7" + aModule +
		"\xfa\x0erepl-stream-db\xc0\x03" + "\xf5\x0a#!lua a\nxx" + "\xfe\x02\xf4\x01\x02\x03" +
		"\xfc" + time9 + "\x07\x01j" + aModule + "\xfc" + time9 + "\x02\x01e\x00" + "\x00\x01a\x01b" +
		"\xfd\x02\x00\x00\x00\x00\x01c\x01d" + "\x1c\x01r" + anArray + "\x1d\x01n")))
	must(t, err)
	for _, want := range []string{`library "#!lua a": paxoskv has no functions`,
		`key "j" of database 2: paxoskv has no values of the module type ReJSON-RL`,
		"2 a 0 b", "2 c 2000 d", `key "r" of database 2: paxoskv has no arrays`,
		`in key "n" of database 2: paxoskv cannot read values of type 29 in Redis's RDB version 12: ` +
			"remove such data from the source, or use a newer paxoskv"} {
		k, err := r.Next()
		got := fmt.Sprintf("%d %s %d %s", k.Database, k.Name, k.Deadline, k.Text)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasSuffix(got, want) ||
			errors.As(err, new(Unsupported)) != strings.Contains(want, "has no") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if r.Selected != 3 || !slices.Equal(r.Modules, []string{"ReJSON-RL"}) {
		t.Errorf("database %d, modules %q", r.Selected, r.Modules)
	}
}

// smallFile has every form of Redis's, in few bytes.
func smallFile(t *testing.T) []byte {
	s := redistest.Start(t)
	s.Fill(36)
	s.Must("SET packed "+strings.Repeat("ab", 50), "SADD numbers 1 2", "SELECT 1", "FLUSHDB")
	return saved(t, s)
}

// No file that is cut off or has a wrong bit passes.
func TestDamagedFiles(t *testing.T) {
	tier.System(t)
	file := smallFile(t)
	for n := range file {
		if _, err := readAll(file[:n]); !errors.Is(err, ErrCutOff) {
			t.Fatalf("%d of %d bytes: %v", n, len(file), err)
		}
		damaged := slices.Clone(file)
		damaged[n] ^= 1 << (n % 8)
		// Not in the version: files before the fifth have no checksum.
		if _, err := readAll(damaged); err == nil && n >= len("REDIS0010") {
			t.Fatalf("a wrong bit in byte %d passes", n)
		}
	}
}

// checkPayload checks that a value which is taken can be written, and is then read as the same.
func checkPayload(t *testing.T, payload []byte) (taken bool) {
	v, err := Undump(payload, 1<<20)
	if err != nil {
		return false
	}
	again, err := Undump(Dump(&v), math.MaxInt64)
	if err != nil || !reflect.DeepEqual(Dump(&again), Dump(&v)) {
		t.Fatalf("%q: %+v is read as %+v: %v", payload, v, again, err)
	}
	return true
}

// If a corrupted payload with a valid checksum is accepted, Redis accepts its re-encoding. So no
// RESTORE can corrupt an export.
func TestHostilePayloads(t *testing.T) {
	tier.System(t)
	s, r := redistest.Start(t, "--sanitize-dump-payload", "yes"), rand.New(rand.NewPCG(1, 2))
	s.Fill(36)
	var bodies []string
	for i := range 36 {
		payload := s.Must(fmt.Sprint("DUMP key:", i)).(string)
		bodies = append(bodies, payload[:len(payload)-10])
	}
	for _, form := range forms {
		bodies = append(bodies, form.body)
	}
	var restores [][]string
	for range 20_000 {
		body := []byte(bodies[r.IntN(len(bodies))])
		for range 1 + r.IntN(3) {
			at := r.IntN(len(body))
			wrong := []byte{0, 1, 0x7f, 0x80, 0x81, 0xff, body[at] + 1, byte(r.Uint32())}
			body[at] = wrong[r.IntN(len(wrong))]
		}
		if payload := withChecksum(newestVersion, string(body)); checkPayload(t, payload) {
			v, _ := Undump(payload, 1<<20)
			if v.Stream != nil { // others may have an element twice, which is for the caller to see
				restores = append(restores, []string{"RESTORE", "k", "0", string(Dump(&v)), "REPLACE"},
					[]string{"XINFO", "STREAM", "k", "FULL"})
			}
		}
	}
	s.MustPipe(restores...)
	if len(restores) < 400 {
		t.Errorf("only %d streams were taken", len(restores)/2)
	}
}

func FuzzUndump(f *testing.F) {
	for _, form := range forms {
		f.Add(form.version, form.body)
	}
	f.Fuzz(func(t *testing.T, version uint16, body string) {
		checkPayload(t, withChecksum(version, body))
		_, _ = readAll([]byte("REDIS0014" + body))
	})
}

// Highly compressed payloads stay within the memory limit.
func TestBounds(t *testing.T) {
	const runs = 100_000 // of 264 bytes
	var bomb, wide bytes.Buffer
	w := encoder{&bomb}
	w.put([]byte{formString, 0xc3})
	w.count(2 + 3*runs)
	w.count(1 + 264*runs)
	w.put([]byte("\x00a" + strings.Repeat("\xe0\xff\x00", runs)))
	entries, name := make([]Entry, 1000), strings.Repeat("n", 10_000)
	for i := range entries {
		entries[i] = Entry{ID{1, uint64(i)}, []string{name, ""}}
	}
	w = encoder{&wide}
	w.put([]byte("\x0f\x01\x10" + zeros + "\x01" + zeros + "\x00"))
	w.bytes(packNode(entries))
	w.count(len(entries))
	w.put([]byte("\x02\x00\x00"))
	many := Dump(&Value{Kind: "list", Elements: make([]string, 100_000)})
	for i, payload := range [][]byte{withChecksum(9, bomb.String()),
		withChecksum(9, wide.String()), many} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Undump(payload, 1<<20)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; err != ErrTooLarge || took > 8<<20 {
			t.Errorf("payload %d: %v, with %d bytes", i, err, took)
		}
		if _, err := Undump(payload, 1<<30); err != nil {
			t.Errorf("payload %d, with room: %v", i, err)
		}
	}
}
