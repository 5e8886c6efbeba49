package store

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/tier"
)

// historyForms are the commands of a history. K is a key, V a value and N a number.
var historyForms = strings.Split("SET K V;SET K V;SET K N;SET K V PX N;SET K V KEEPTTL GET;"+
	"set K V nx ex N;SET K V XX \u212aEEPTTL;SETNX K V;SETEX K N V;GETSET K V;MSET K V K V K V;"+
	"MSETNX K V K V;GET K;MGET K K K K K K;GETDEL K;GETEX K PX N;GETEX K PERSIST;STRLEN K;"+
	"INCR K;\u0130NCR K;DECRBY K N;INCRBYFLOAT K 0.5;APPEND K V;SETRANGE K N V;SETBIT K N 1;"+
	"BITCOUNT K 0;BITFIELD K INCRBY i9 N 5;BITOP OR K K K;LCS K K LEN;DEL K K;EXISTS K K K K K K;"+
	"TYPE K;OBJECT ENCODING K;PEXPIRE K N;PERSIST K;PTTL K;PEXPIRETIME K;RENAME K K;RENAMENX K K;"+
	"COPY K K REPLACE;COPY K K DB 1;MOVE K 1;MOVE K 0;SELECT 0;SELECT 0;SELECT 1;SWAPDB 0 1;"+
	"RPUSH K N N;LPOP K;LMOVE K K LEFT RIGHT;SORT K GET k* STORE K;HSET K N V;HDEL K N;SADD K N;"+
	"SPOP K;SMOVE K K N;ZADD K N N;ZPOPMIN K;DBSIZE;RANDOMKEY;RANDOMKEY;KEYS k1?;SCAN 0 COUNT N;"+
	"SCAN 4503599627370496 COUNT N TYPE string;SCAN 9007199254740992;SCAN -1", ";")

// history generates random requests, and hashes all their observable effects.
type history struct {
	*client
	random *rand.Rand
	digest io.Writer
	frozen []func(io.Writer) error
}

func (h *history) key() []byte {
	switch n := h.random.IntN(10); h.random.IntN(10) {
	case 0:
		return bytes.Repeat([]byte("k"), []int{0, 255, 256, 2000}[n%4])
	case 1:
		return fmt.Append(nil, "k", h.random.IntN(5000))
	default:
		return fmt.Append(nil, "k", n)
	}
}

func (h *history) command() [][]byte {
	args := words(historyForms[h.random.IntN(len(historyForms))])
	for i, arg := range args {
		switch string(arg) {
		case "K":
			args[i] = h.key()
		case "N":
			args[i] = fmt.Append(nil, 1+h.random.IntN(120))
		case "V":
			length := []int{0, 20, 60, 720, 980, 1400}[h.random.IntN(6)] + h.random.IntN(3)*19
			args[i] = bytes.Repeat([]byte{'a' + byte(h.random.IntN(26))}, length)
		}
	}
	return args
}

// script returns a script of some commands. It may be cut off at its end.
func (h *history) script() [][]byte {
	text := "local r, i = {}, 1 while i <= #ARGV do local n = ARGV[i] + 0 " +
		"r[#r+1] = redis.pcall(unpack(ARGV, i+1, i+n)) i = i+n+1 end"
	text += []string{" return r", cutOff}[h.random.IntN(2)]
	args := [][]byte{[]byte("EVAL"), []byte(text), []byte("0")}
	for range 1 + h.random.IntN(12) {
		command := h.command()
		args = append(append(args, fmt.Append(nil, len(command))), command...)
	}
	return args
}

// many returns commands on enough keys that segments split and merge, and expired keys await
// deletion.
func (h *history) many() (commands [][][]byte) {
	form := []string{"SET k%d 1", "SET k%d 2 PX 50", "DEL k%d", "DEL k%d"}[h.random.IntN(4)]
	for i := range 5000 {
		commands = append(commands, words(fmt.Sprintf(form, i)))
	}
	return commands
}

func (h *history) step() {
	r := Request{Protocol: 2, Wall: time.Hour + h.time, Commands: [][][]byte{h.command()}}
	switch n := h.random.IntN(1000); {
	case n < 2:
		r.Commands[0] = words([]string{"FLUSHDB", "FLUSHALL"}[n])
	case n < 6:
		r.Commands = h.many()
	case n < 20:
		h.frozen = append(h.frozen, h.Checkpoint())
	case n < 22:
		var saved bytes.Buffer
		if h.Checkpoint()(&saved) != nil || h.Restore(&saved) != nil {
			h.t.Fatal("a checkpoint does not load")
		}
	case n < 120:
		r.Commands[0] = h.script()
	case n < 220:
		r.Atomic, r.MaxMemory = true, uint64(h.Bytes()+h.random.IntN(1000))
		r.Commands = append(r.Commands, h.command(), h.command(), h.command())
	case n < 260:
		h.time += time.Duration(h.random.IntN(100)) * time.Millisecond
	}
	fmt.Fprintln(h.digest, h.request(r), h.Bytes(), h.Version(h.database, h.key()))
	if len(h.frozen) > 3 { // long after it was frozen
		if err := h.frozen[0](h.digest); err != nil {
			h.t.Fatal(err)
		}
		h.frozen = h.frozen[1:]
	}
}

// A command that sets a key twice makes one version of it, and the later place decides which.
func TestKeySetTwice(t *testing.T) {
	for _, v := range []string{"v", strings.Repeat("v", 2000)} {
		c := newClient(t)
		c.do("SET a " + v)
		c.do("MSET a " + v + " b 1 a " + v)
		if a, b := c.Version(0, []byte("a")), c.Version(0, []byte("b")); a != 3 || b != 2 {
			t.Errorf("with %d bytes the versions are %d and %d", len(v), a, b)
		}
	}
}

// Replies, versions, memory counts and checkpoints must not change within a feature level. The
// digests were recorded at commit 5a861ae8, which kept all keys in a tree, and that of level 8 with
// the store of release 0.9.0.
func TestRecordedHistories(t *testing.T) {
	digests := map[int]string{0: "547e1b9cf361cbd0", 1: "b9e10c93e2b04c5a", 8: "e92cf341994fafbf"}
	for _, level := range tier.Variants(t, 1, 8, 1, 0) {
		want := digests[level]
		digest := sha256.New()
		h := history{client: atLevel(t, uint32(level)), random: rand.New(rand.NewPCG(1, 2)),
			digest: digest}
		for range 20_000 {
			h.step()
		}
		if got := fmt.Sprintf("%.8x", digest.Sum(nil)); got != want {
			t.Errorf("level %d: the digest is %s, want %s", level, got, want)
		}
	}
}
