package store

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/internal/tier"
)

// costlyForms has each command with the arguments that cost the most. The keys are those of
// newLab. (a,b) is a and b many times, in which # counts. N is a large count, LONG a long text,
// DIGITS a long number, GLOB a slow pattern, and @key the key's dump.
const costlyForms = `
append text LONG; decr text; decrby text 1; decr none; decrby none 1; get text; getdel text
getex text EX 9; getrange text 0 -1; substr text 0 -1; getset text LONG; incr text; incr none
incrby text 1; incrby none 1; incrbyfloat none DIGITS; incrbyfloat none 1e4900
incrbyfloat none 1e-4900; lcs word word2 IDX; lcs none text; mget (word); mset (k#,v)
msetnx (k#,v); psetex text 9 LONG; set text LONG GET; setex text 9 LONG; setnx none LONG
setrange none 900000 x; setrange text 900000 x; strlen text
bitcount text; bitfield none SET u8 7000000 1; bitfield text (INCRBY,i64,#,1)
bitfield_ro text (GET,i64,#); bitop AND to text (none); bitop XOR to (word); bitop NOT to text
bitpos text 1; getbit text 7; setbit none 7000000 1; setbit text 7000000 1
copy text to; copy zset to; dbsize; del (key#); unlink set list; exists (key#); touch (key#)
flushall key1; flushall; flushdb; keys *; keys none; keys GLOB; move set 1; object encoding text
randomkey; rename text to; renamenx hash to; scan 0 COUNT N MATCH GLOB; scan 0 COUNT N TYPE LONG
select 1; swapdb 0 1; type set
expire text 9; expireat set 9999999999; expiretime text; persist text; pexpire zset 9
pexpireat stream 9999999999999; pexpiretime text; pttl text; ttl text
sort list LIMIT 0 1; sort set ALPHA STORE to; sort zset BY key* GET hash->* STORE to
sort list BY none LIMIT 0 9 (GET,#); sort_ro longset ALPHA LIMIT 0 1
sort_ro blanks BY none GET text*; sort_ro blanks BY text* ALPHA LIMIT 0 1
hdel hash (#); hexists hash LONG; hget hash long; hgetall hash; hincrby hash long 1
hincrby hash 1 1; hincrbyfloat hash 1 DIGITS; hkeys hash; hlen hash; hmget hash (#)
hmset hash (#,v); hrandfield hash -N WITHVALUES; hrandfield hash N; hscan hash 0 COUNT N MATCH x
hset hash (new#,v); hsetnx hash new LONG; hstrlen hash long; hvals hash
blmove list to LEFT LEFT 0; blmpop 0 1 list LEFT COUNT N; blpop (none) list 0; brpop list 0
brpoplpush list to 0; lindex list 900; linsert list AFTER none x; linsert list AFTER 1 x
llen list; lmove list list LEFT RIGHT; lmpop 1 list RIGHT COUNT N; lpop list N; rpop list N
lpos list none; lpos blanks BLANK COUNT 0; lpush list (#); lpushx list (#); lrange list 0 -1
lrem list 0 none; lrem blanks 0 BLANK; lset list 900 LONG; ltrim list 1 0; rpoplpush list to
rpush list (#); rpushx list (#)
sadd set (new#); scard set; sdiff set set; sdiff longset (none); sdiffstore to set none
sinter longset (longset); sintercard 2 set set; sinterstore to set set; sismember set LONG
smembers set; smismember set (#); smove set to 1; spop set N; srandmember set -N
srandmember longset -N; srem set (#); sscan longset 0 MATCH GLOB; sscan set 0 COUNT N MATCH x
sunion (longset); sunion set set; sunionstore to set longset
bzmpop 0 1 zset MIN COUNT N; bzpopmax zset 0; bzpopmin zset 0; zadd zset (1e-320,#); zcard zset
zcount zset -inf inf; zdiff 2 zset set; zdiffstore to 2 zset none; zincrby zset 1 LONG
zinter 2 zset set WITHSCORES; zintercard 2 zset zset; zinterstore to 2 zset set
zlexcount zset - +; zmpop 1 zset MAX COUNT N; zmscore zset (#); zpopmax zset N; zpopmin zset N
zrandmember zset -N WITHSCORES; zrange zset 0 -1 WITHSCORES; zrangebylex zset - +
zrangebyscore zset -inf inf LIMIT 900 1; zrangestore to zset 0 -1; zrank zset 900; zrem zset (#)
zremrangebylex zset - +; zremrangebyrank zset 0 -1; zremrangebyscore zset -inf inf
zrevrange zset 0 -1; zrevrangebylex zset + -; zrevrangebyscore zset inf -inf; zrevrank zset 9
zscan zset 0 COUNT N; zscore zset LONG; zunion 3 zset set zset; zunionstore to 2 zset longset
xack stream g (#-1); xadd stream MAXLEN 1 * (f,v); xautoclaim stream g d 0 0 COUNT N JUSTID
xautoclaim stream g d 9999999999999 0 COUNT N; xclaim stream g d 0 (#-1) JUSTID
xclaim stream g d 0 (#-2); xdel stream (#-1); xgroup delconsumer stream g c
xgroup create stream new 0; xgroup createconsumer stream g new; xgroup destroy stream g
xgroup setid stream g 0; xinfo stream stream FULL COUNT 0; xinfo consumers stream g
xinfo groups stream; xlen stream; xpending stream g; xpending stream g IDLE 9999999999999 - + 1
xpending stream g - + N c; xrange stream - +; xrevrange stream + -; xread STREAMS stream 0
xreadgroup GROUP fresh c STREAMS stream >; xsetid stream 99999999; xtrim stream MAXLEN 0
xreadgroup GROUP g c STREAMS stream stream stream stream stream 0 0 0 0 0
publish LONG LONG; spublish LONG LONG; config set maxmemory 0; memory usage set
dump text; dump list; dump hash; dump set; dump zset; dump stream; restore to 0 @text
restore to 0 @list; restore to 0 @hash; restore to 0 @set; restore to 0 @zset
restore to 0 @stream; script load --LONG; script exists (#); script flush
eval redis.call('sunionstore','to',KEYS[1]) 1 set; eval_ro redis.call('keys','none') 0
evalsha SHA 0 (#); evalsha_ro SHA 0 (#)`

// lab generates commands, and stores with large values for them.
type lab struct {
	t      *testing.T
	random *rand.Rand
	size   int // elements of a value
	values *client
}

const labScript = "return(#ARGV)"

func newLab(t *testing.T, seed uint64) *lab {
	l := &lab{t: t, random: rand.New(rand.NewPCG(seed, 3)), values: newClient(t)}
	l.size = 1500 + l.random.IntN(500)
	c, each := l.values, func(form string) {
		for i := 1; i <= l.size; i++ {
			l.values.run(l.sample(strings.ReplaceAll(form, "#", fmt.Sprint(i))))
		}
	}
	for _, form := range []string{"RPUSH list #", "RPUSH blanks BLANK", "SADD set #",
		"HSET hash # 1", "ZADD zset # #", "XADD stream #-1 f v"} {
		each(form)
	}
	for _, line := range []string{"SETRANGE text 200000 x", "SETRANGE word 600 x",
		"SETRANGE word2 700 y", "HSET hash long LONG", "SADD longset 1LONG 2LONG 3LONG",
		"XGROUP CREATE stream g 0", "XGROUP CREATE stream fresh 0",
		"XREADGROUP GROUP g c STREAMS stream >"} {
		c.run(l.sample(line))
	}
	each("XGROUP CREATECONSUMER stream g idle#")
	return l
}

func (c *client) run(args [][]byte) string {
	return c.request(Request{Protocol: 2, Commands: [][][]byte{args}})
}

// sample returns a command of a form.
func (l *lab) sample(form string) (args [][]byte) {
	for word := range strings.FieldsSeq(form) {
		switch word[0] {
		case '(':
			for i := range 100 + l.random.IntN(100) {
				group := strings.ReplaceAll(word[1:len(word)-1], "#", fmt.Sprint(7*i+1))
				args = append(args, words(strings.ReplaceAll(group, ",", " "))...)
			}
			continue
		case '@':
			v := exported(l.values.databases[0].keys.get(word[1:]).entry().value, nil)
			word = string(rdb.Dump(&v))
		}
		switch word {
		case "N", "-N":
			word = strings.TrimSuffix(word, "N") + fmt.Sprint(l.size+l.random.IntN(l.size))
		case "BLANK":
			word = ""
		case "DIGITS":
			word = "0." + strings.Repeat("7", 5000+l.random.IntN(5000))
		case "GLOB":
			word = "*" + strings.Repeat("a?", 20+l.random.IntN(20)) + "b*"
		case "SHA":
			word = hashScript([]byte(labScript))
		default:
			if before, ok := strings.CutSuffix(word, "LONG"); ok {
				word = before + strings.Repeat("a", 4000+l.random.IntN(4000))
			}
		}
		args = append(args, []byte(word))
	}
	return args
}

// store returns a store with the values that a form names. It has many keys unless one is named.
func (l *lab) store(form string) *client {
	c := newClient(l.t)
	c.do("SCRIPT LOAD " + labScript)
	if strings.HasPrefix(form, "eval ") { // the store would learn it, also if it is refused
		c.do("SCRIPT LOAD " + strings.Fields(form)[1])
	}
	named := strings.FieldsFunc(form, func(r rune) bool { return strings.ContainsRune(" ()*-", r) })
	l.values.databases[0].keys.each(func(s slot) bool {
		if slices.Contains(named, s.key()) {
			c.call.set([]byte(s.key()), l.values.call.view(s).value.clone())
			c.call.settle()
		}
		return true
	})
	if strings.Contains(form, "key") || named[0] == "scan" || strings.HasPrefix(form, "flush") {
		for i := range l.size {
			c.call.setText(fmt.Append(nil, "key", i), []byte("1"), expiry{})
			c.call.settle()
		}
		c.do("SET " + strings.Repeat("a", 5000) + " 1")
	}
	return c
}

// eachForm calls fn for each costly form, with a command generated from it.
func (l *lab) eachForm(fn func(form string, args [][]byte)) {
	for form := range strings.SplitSeq(strings.ReplaceAll(costlyForms[1:], "\n", ";"), ";") {
		form = strings.TrimSpace(form)
		fn(form, l.sample(form))
	}
}

// turns counts the turns of all loops and the calls of all function literals of the store, in the
// build that runCounting makes. Trees call such a literal for each element that they visit.
var turns int

// runCounting runs the present test in a build that counts turns.
func runCounting(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	replace, dir := map[string]string{}, t.TempDir()
	write := func(name string, content []byte) string {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	for _, name := range files {
		if !strings.HasSuffix(name, "_test.go") {
			replace[name] = write(name, withCounters(t, name))
		}
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": replace})
	child := exec.Command("go", "test", "-vet=off", "-overlay", write("overlay.json", overlay),
		"-run", "^"+t.Name()+"$", ".")
	child.Env = append(os.Environ(), "STORE_COUNTS_TURNS=1")
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

func withCounters(t *testing.T, name string) []byte {
	source, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, source, 0)
	if err != nil {
		t.Fatal(err)
	}
	var bodies []token.Pos // of the first file of a set, a position is an offset from 1
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.ForStmt:
			bodies = append(bodies, node.Body.Lbrace)
		case *ast.RangeStmt:
			bodies = append(bodies, node.Body.Lbrace)
		case *ast.FuncLit:
			bodies = append(bodies, node.Body.Lbrace)
		}
	}
	slices.Sort(bodies)
	for _, at := range slices.Backward(bodies) {
		source = slices.Insert(source, int(at), []byte("turns++;")...)
	}
	return source
}

// measure runs a transaction. It returns the turns and the allocated bytes as work.
func (c *client) measure(commands ...[][]byte) (reply string, done work) {
	c.dataset.request = Request{Protocol: 2, Atomic: true, Commands: commands}
	c.call.begin(c.dataset, 0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	turns = 0
	replies := c.dataset.run(nil)
	done.steps = turns
	runtime.ReadMemStats(&after)
	done.bytes = int(after.TotalAlloc - before.TotalAlloc)
	return string(replies[:min(len(replies), 200)]), done
}

// covers reports whether a payment covers some work. Slices that grow leave garbage, and steps pay
// for small temporary values. The first removal of a key allocates a table.
func covers(paid, done work) bool {
	return done.steps <= paid.steps+100 &&
		done.bytes <= 5*paid.bytes+paid.steps/2+8*removedSize+32<<10
}

// Each command pays for the work that it does, and pays first: with a small budget it does little.
// The work is counted without the store's help.
func TestLongCommandsPayForTheirWork(t *testing.T) {
	tier.Long(t)
	if os.Getenv("STORE_COUNTS_TURNS") == "" {
		runCounting(t)
		return
	}
	l, succeeded := newLab(t, 1), map[string]bool{}
	l.eachForm(func(form string, args [][]byte) {
		c := l.store(form)
		reply, done := c.measure(args)
		if done.steps == 0 {
			t.Fatal("this build counts no turns")
		}
		if !covers(c.call.paid(), done) {
			t.Errorf("%s: paid %+v, and did %+v", form, c.call.paid(), done)
		}
		if strings.HasPrefix(reply, "*1\r\n") && reply[4] != '-' {
			succeeded[string(args[0])] = true
		}
		c = l.store(form)
		c.budget = work{20_000, 20_000}
		// After this one the command gets no allowance.
		_, done = c.measure(words("EXISTS a b c d e f g h i j k l"), args)
		if !covers(c.budget, done) {
			t.Errorf("%s: with a budget of %+v it did %+v", form, c.budget, done)
		}
	})
	for name := range commands {
		if !succeeded[name] {
			t.Errorf("%s needs a form in costlyForms that succeeds", name)
		}
	}
}

// Whatever its budget, a command does all or nothing, alone and in a transaction. A replica that
// has just loaded a checkpoint pays the same, and ends the same.
func TestLongBudgetIsAllOrNothing(t *testing.T) {
	tier.Long(t)
	l, refused := newLab(t, 2), 0
	l.eachForm(func(form string, args [][]byte) {
		full, short, restored := l.store(form), l.store(form), newClient(t)
		before := short.state()
		var saved bytes.Buffer
		if short.dataset.state().write(&saved) != nil || restored.Restore(&saved) != nil {
			t.Fatal("a checkpoint does not load")
		}
		restored.position = full.position
		r := Request{Protocol: 2, Atomic: true, Commands: [][][]byte{args}}
		want := full.request(r)
		if got := restored.request(r); got != want || restored.call.spent != full.call.spent {
			t.Errorf("%s: paid %+v, and after a restore %+v", form, full.call.spent,
				restored.call.spent)
		}
		spent := full.call.paid()
		short.budget = work{1 + l.random.IntN(spent.steps), 1 + l.random.IntN(2*spent.bytes+1)}
		r.Atomic = l.random.IntN(2) == 0
		if r.Atomic && short.budget.steps > 1000 {
			// After this one the command gets no allowance.
			first := fmt.Sprint("EXISTS ", strings.Repeat("k", short.budget.steps/15))
			r.Commands = [][][]byte{words(first), args}
		}
		after := full.state()
		if got := short.request(r); strings.Contains(got[:min(len(got), 100)], " budget of ") {
			after = before
			refused++
		}
		if short.state() != after {
			t.Errorf("%s, with a budget of %+v: it is done in part", form, short.budget)
		}
	})
	if refused < 100 {
		t.Errorf("only %d commands were refused", refused)
	}
}
