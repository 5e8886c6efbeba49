package store

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// collectionForms are commands on the keys H, L, S and Z of each type, and K of any. E is an
// element, N a small number, I an index, and a word in brackets is repeated up to 300 times.
var collectionForms = strings.Split("HSET H [E,E];HSET H E E;HSET H E N;HDEL H [E];HDEL H E;"+
	"HSETNX H E E;HINCRBY H E N;HINCRBYFLOAT H E 0.5;HGETALL H;HMGET H E E;HRANDFIELD H I;"+
	"HRANDFIELD H I WITHVALUES;HSCAN H 0 COUNT N;HSCAN H 4503599627370496;HLEN H;HSTRLEN H E;"+
	"RPUSH L [E];LPUSH L E;RPUSH L E E;LPOP L;RPOP L N;LPOP L 100;LRANGE L I I;LINDEX L I;"+
	"LSET L I E;LINSERT L AFTER E E;LINSERT L BEFORE 1 E;LREM L I E;LTRIM L I I;LPOS L E RANK -1;"+
	"LMOVE L L LEFT RIGHT;RPOPLPUSH L L;LMPOP 2 L L RIGHT COUNT N;SORT L ALPHA STORE L;"+
	"SADD S [E];SADD S E;SREM S [E];SREM S E;SPOP S;SPOP S N;SPOP S 100;SMOVE S S E;SMEMBERS S;"+
	"SRANDMEMBER S I;SSCAN S 0 COUNT N;SSCAN S 4503599627370496;SUNIONSTORE S S S;SDIFF S S;"+
	"SINTERSTORE S S S;SMISMEMBER S E E;SORT S BY h*->1 ALPHA GET h*->2;SUNION S S S S S S;"+
	"ZADD Z [I,E];ZADD Z I E;ZADD Z GT CH I E;ZINCRBY Z 0.1 E;ZREM Z [E];ZREM Z E;ZRANK Z E;"+
	"ZRANGE Z I I WITHSCORES;ZRANGE Z I I BYSCORE REV;ZCOUNT Z I I;ZPOPMIN Z;ZPOPMAX Z N;"+
	"ZREMRANGEBYRANK Z I I;ZREMRANGEBYSCORE Z I I;ZRANDMEMBER Z I WITHSCORES;ZSCAN Z 0 COUNT N;"+
	"ZUNIONSTORE Z 2 Z S;ZRANGESTORE Z Z I I;ZMSCORE Z E E;ZINTER 2 Z Z WITHSCORES;"+
	"DEL K;RENAME H H;RENAME Z Z;COPY L L REPLACE;COPY S S REPLACE;MOVE K 1;SWAPDB 0 1;DUMP K;"+
	"PEXPIRE K 9000;PERSIST K;PTTL K;TYPE K;OBJECT ENCODING K;SET K E PX 1;GET K;INCR K;"+
	"SETBIT K N 0;MEMORY USAGE K", ";")

// collectionCommand returns a command whose collections come to both sides of each size limit.
func collectionCommand(r *rand.Rand) (args [][]byte) {
	var add func(word string)
	add = func(word string) {
		switch n := r.IntN(400); word {
		case "K":
			word = fmt.Sprintf("%c%d", "hlsz"[n%4], n/4%3)
		case "H", "L", "S", "Z":
			word = fmt.Sprint(strings.ToLower(word), n%3)
		case "N":
			word = fmt.Sprint(n % 20)
		case "I":
			word = fmt.Sprint((n - 200) >> r.IntN(6))
		case "E":
			word = fmt.Sprint(n >> r.IntN(2))
			if r.IntN(150) == 0 {
				word = strings.Repeat("e", []int{0, 200, 2030, 4090, 4100}[n%5])
			}
		default:
			if group, ok := strings.CutPrefix(word, "["); ok {
				for range 1 + r.IntN(300)>>r.IntN(5) {
					for word := range strings.SplitSeq(group[:len(group)-1], ",") {
						add(word)
					}
				}
				return
			}
		}
		args = append(args, []byte(word))
	}
	for word := range strings.FieldsSeq(collectionForms[r.IntN(len(collectionForms))]) {
		add(word)
	}
	return args
}

// collectionHistory hashes all that replicas must agree on, for random requests on collections.
// With restores the store also freezes its state, and loads its checkpoints.
func collectionHistory(t *testing.T, level uint32, seed uint64, steps int, restores bool) string {
	c, r, digest := atLevel(t, level), rand.New(rand.NewPCG(seed, 7)), sha256.New()
	const script = "local i = 1 while i <= #ARGV do local n = ARGV[i] + 0 " +
		"redis.pcall(unpack(ARGV, i+1, i+n)) i = i+n+1 end"
	for step := range steps {
		request := Request{Protocol: 2, Atomic: r.IntN(3) == 0}
		for range 1 + r.IntN(4) {
			request.Commands = append(request.Commands, collectionCommand(r))
		}
		if r.IntN(5) == 0 {
			call := [][]byte{[]byte("EVAL"), []byte(script), []byte("0")}
			for _, args := range request.Commands {
				call = append(append(call, fmt.Append(nil, len(args))), args...)
			}
			request.Commands = [][][]byte{call}
		}
		c.budget, c.time = defaultBudget, c.time+time.Millisecond
		if r.IntN(4) == 0 {
			c.budget = work{r.IntN(300_000), r.IntN(30_000)}
		}
		request.Wall, request.Database = c.time, c.database
		reply := c.request(request)
		c.database = 0
		fmt.Fprintln(digest, reply, c.call.spent, c.Bytes(), c.changes)
		if step%50 == 0 {
			_ = c.dataset.state().write(digest)
		}
		if restores && step%7 == 0 {
			var saved bytes.Buffer
			if c.Checkpoint()(&saved) != nil || step%3 == 0 && c.Restore(&saved) != nil {
				t.Fatal("a checkpoint does not load")
			}
		}
	}
	return fmt.Sprintf("%.8x", digest.Sum(nil))
}

// The form of a collection shows in no reply, cost, count or checkpoint. The digests were recorded
// at commit 6aee49e4, which kept all collections in trees.
func TestFormsOfCollectionsDoNotShow(t *testing.T) {
	for level, want := range map[uint32]string{0: "5bdc6daca33e4706", 6: "7bc303182b85785e"} {
		if got := collectionHistory(t, level, 1, 3000, level == 6); got != want {
			t.Errorf("level %d: the digest is %s, want %s", level, got, want)
		}
	}
	if collectionHistory(t, Level, 2, 2000, false) != collectionHistory(t, Level, 2, 2000, true) {
		t.Error("a replica that loads checkpoints differs")
	}
}

// However a small collection came to be, it is one object between requests.
func TestSmallCollectionsArePacked(t *testing.T) {
	const add = "for i = 1, 300 do redis.call('zadd', 'a', i, i) end"
	for _, lines := range []string{
		"HSET a f v", "RPUSH a 1 2; LPOP a", "SADD a 1; SADD a 1", "ZADD a 1 m; EXPIRE a 9",
		"SADD b 1; SUNIONSTORE a b", "RPUSH b 1; RENAME b a", "HSET a f v; restore",
		"add; ZREMRANGEBYRANK a 0 200", "SELECT 1; HSET a f v; SWAPDB 0 1",
		"RPUSH a 1 " + strings.Repeat("x", 5000) + "; RPOP a",
	} {
		for _, atOnce := range []bool{false, true} {
			c, all := newClient(t), transaction()
			for line := range strings.SplitSeq(lines, "; ") {
				switch {
				case line == "add":
					c.eval(add, "0")
				case line == "restore":
					if err := c.Restore(strings.NewReader(written(t, c.Checkpoint()))); err != nil {
						t.Fatal(err)
					}
				case atOnce:
					all.Commands = append(all.Commands, words(line))
				default:
					c.do(line)
				}
			}
			c.request(all)
			if c.databases[0].keys.get("a").packed() == nil {
				t.Errorf("%.60s, in a transaction %v: the key is not packed", lines, atOnce)
			}
		}
	}
}

// The bounds are twice the bytes that Redis 7.0 allocates.
func TestMemoryOfSmallCollections(t *testing.T) {
	const keys = 5000
	for line, maxBytes := range map[string]float64{
		"HSET key f0 0": 190, "HSET key" + strings.Repeat(" f# #", 10): 290,
		"SADD key" + strings.Repeat(" #", 50): 380, "ZADD key" + strings.Repeat(" # m#", 10): 290,
		"RPUSH key" + strings.Repeat(" #", 10): 400,
	} {
		for i := 0; strings.Contains(line, "#"); i++ {
			line = strings.Replace(line, "#", fmt.Sprint(i), 1)
		}
		c := newClient(t)
		empty := memoryAtStart()
		c.eachKey(keys, line)
		c.do("DBSIZE")
		if bytes := float64(memory().HeapAlloc-empty.HeapAlloc) / keys; bytes > maxBytes {
			t.Errorf("%.30s: %.0f bytes a key, want at most %v", line, bytes, maxBytes)
		}
		c.expect("DBSIZE => :5000")
	}
}

// From level 7 on maxmemory counts a small collection as packed, also one that is older.
func TestWhatCollectionsCount(t *testing.T) {
	c := atLevel(t, 6)
	c.expect("HSET h f v => :1\nMEMORY USAGE h => :355")
	c.applies = 7
	c.expect("MEMORY USAGE h => :105\nZADD z 1 m => :1\nMEMORY USAGE z => :113")
	c.eval(pushes, "1 l 128")
	c.expect("MEMORY USAGE l => :631\nRPUSH l x => :129\nMEMORY USAGE l => :8822")
	if got := c.Bytes() - c.scripts.bytes; got != 105+113+8822 {
		t.Errorf("the keys count %d bytes", got)
	}
	c.expect("DEL h z l => :3")
	if got := c.Bytes() - c.scripts.bytes; got != 0 {
		t.Errorf("no keys count %d bytes", got)
	}
}
