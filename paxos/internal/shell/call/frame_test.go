package call

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/paxos/seal"
)

// A frame that is written by WIRE.md alone is the one that this package writes.
func TestProtocolPage(t *testing.T) {
	text, err := os.ReadFile("../../../WIRE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "| call field |")
	table, _, _ = strings.Cut(table, "\n\n")
	values := map[string]uint64{"start": 0x09035057, "type": 3, "flags": 5, "limit": 6, "caller": 7,
		"serial": 8, "cluster": 9, "cookie": 10, "number": 11, "delivered": 12, "group": 13,
		"sender": 14, "destination": 15, "peer": 16, "level": 17, "length": 4 + 16}
	var want []byte
	for _, row := range regexp.MustCompile(`\n\| (\d+) \| (\d+) \| (\w+)`).FindAllStringSubmatch(
		table, -1) {
		size, _ := strconv.Atoi(row[2])
		if row[1] != strconv.Itoa(len(want)) {
			t.Fatalf("%s is at %s, after %d bytes", row[3], row[1], len(want))
		}
		want = append(want, le.AppendUint64(nil, values[row[3]])[:size]...)
	}
	k, _ := hkdf.Expand(sha256.New, bytes.Repeat([]byte{0xab}, 32), "wirepaxos calls", 32)
	m := hmac.New(sha256.New, k)
	m.Write(want[8:40])
	block, _ := aes.NewCipher(m.Sum(nil)[:16])
	aead, _ := cipher.NewGCM(block)
	want = aead.Seal(want, []byte{11, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0}, []byte("body"), want)

	keys, err := seal.Parse("send cluster:" + strings.Repeat("ab", 32))
	if err != nil {
		t.Fatal(err)
	}
	h, _ := parse(want)
	c := signersOf(keys)[0].connect(ticket{7, 8, 9, 10}, want)
	c.sent = 11
	got := c.seal(append(make([]byte, headerSize, FrameSize), "body"...), &h)
	if !bytes.Equal(got, want) || h.State != (State{14, 5, 6, 12, 17}) || h.group != 13 ||
		h.to != 15 {
		t.Errorf("the page gives\n%x, and the code\n%x for %+v", want, got, h)
	}
}
