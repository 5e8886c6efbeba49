package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// stepOf reads "park TICKET command", "collect TICKET", "cancel TICKET...", or commands with ";"
// between them, which are a transaction behind "multi".
func stepOf(line string) Request {
	all := words(line)
	var tickets []Ticket
	for _, word := range all[1:] {
		n, _ := strconv.Atoi(string(word))
		tickets = append(tickets, Ticket(n))
	}
	switch string(all[0]) {
	case "park":
		return *Park(tickets[0], all[2:])
	case "collect":
		return *Collect(tickets[0])
	case "cancel":
		return *Cancel(tickets...)
	}
	line, atomic := strings.CutPrefix(line, "multi")
	r := *requestOf(line)
	r.Atomic = atomic
	return r
}

func (c *client) checkpointed() []byte {
	var b bytes.Buffer
	if err := c.Checkpoint()(&b); err != nil {
		c.t.Fatal(err)
	}
	return b.Bytes()
}

func (c *client) restoreFrom(checkpoint []byte) {
	if err := c.Restore(bytes.NewReader(checkpoint)); err != nil {
		c.t.Fatal(err)
	}
}

// play runs lines of stepOf, and checks the replies of those with "=>". The store is restored
// from a checkpoint after each.
func (c *client) play(script string) {
	c.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, checked := strings.Cut(strings.TrimSpace(line), "=>")
		if got := c.request(stepOf(request)); checked && got != strings.TrimSpace(want) {
			c.t.Errorf("%s: got %q, want %q", request, got, want)
		}
		c.restoreFrom(c.checkpointed())
	}
}

var handOffs = map[string]string{
	"a push serves in the order of arrival, before the next command": `
		park 2 BLPOP p q q 0 =>
		park 1 BLMPOP 0 2 p q RIGHT COUNT 2 =>
		park 3 BLPOP q 0
		RPUSH q a b c; LPOP q => :3 $-1
		collect 1 => *2 $1 q *2 $1 c $1 b
		collect 2 => *2 $1 q $1 a
		collect 2 =>
		collect 3 =>
		RPUSH p d; RPUSH q e; EXISTS p q => :1 :1 :2`,
	"a move waits for its source, and serves its destination, also in a full store": `
		park 1 BLMOVE other q LEFT RIGHT 0
		park 2 BRPOPLPUSH p q 0
		park 3 BLPOP q 0
		CONFIG SET maxmemory 1; RPUSH p a
		collect 3 => *2 $1 q $1 a
		collect 2 => $1 a
		collect 1 =>`,
	"a transaction or a script ends first": `
		park 1 BZPOPMAX z 0
		multi ZADD z 1 a; ZPOPMIN z => *2 :1 *2 $1 a $1 1
		EVAL redis.call('zadd','z',9,'x')return(('x'):rep(2^30)) 0
		EVAL redis.call('zadd','z',1,'a')redis.call('zadd','z',2,'b') 0
		collect 1 => *3 $1 z $1 b $1 2`,
	"a list regains its order and its deadline": `
		park 1 BLPOP q 0
		park 2 BLMPOP 0 1 q LEFT COUNT 2
		park 3 BRPOP q 0
		park 4 BLMOVE q to LEFT RIGHT 0
		multi RPUSH to d x; RPUSH q a b c d e; PEXPIRE q 500
		cancel 1 3 2 4 9 =>
		LRANGE q 0 -1; PTTL q => *5 $1 a $1 b $1 c $1 d $1 e :500
		LRANGE to 0 -1 => *2 $1 d $1 x`,
	"the next waiter gets what is given back, and a newer score stays": `
		park 1 BZMPOP 0 1 z MIN COUNT 2
		ZADD z -inf a 0.5 b; ZADD z 7 b
		cancel 1
		ZPOPMIN z 2 => *4 $1 a $4 -inf $1 b $1 7
		park 2 BZPOPMIN z 0
		park 3 BZPOPMIN z 0
		ZADD z 0.5 c; CONFIG SET maxmemory 1; SET full 1
		cancel 2
		collect 3 => *3 $1 z $1 c $3 0.5`,
	"a move is not undone if its element has gone on, or cannot go back": `
		park 1 BRPOPLPUSH p to 0
		park 2 BRPOPLPUSH q to 0
		RPUSH p a; LPOP to; RPUSH q b; SET q text
		cancel 1 2
		EXISTS p; LLEN to => :0 :1`,
	"a group delivers entries again that nobody has seen": `
		XGROUP CREATE s g 0 MKSTREAM
		park 1 XREADGROUP GROUP g a BLOCK 0 STREAMS s >
		park 2 XREADGROUP GROUP g b NOACK BLOCK 0 STREAMS s >
		multi XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; XADD s 4 f v
		XADD s 5 f v; XACK s g 1; XDEL s 2; XCLAIM s g c 0 3 JUSTID
		park 3 XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s > =>
		cancel 1 2
		collect 3 => *1 *2 $1 s *1 *2 $3 4-0 *2 $1 f $1 v
		XREADGROUP GROUP g c STREAMS s > => *1 *2 $1 s *1 *2 $3 5-0 *2 $1 f $1 v
		XPENDING s g => *4 :3 $3 3-0 $3 5-0 *1 *2 $1 c $1 3
		XGROUP CREATECONSUMER s g paxoskv:undelivered => :1`,
}

func TestHandOff(t *testing.T) {
	for name, script := range handOffs {
		t.Run(name, func(t *testing.T) { newClient(t).play(script) })
	}
}

func TestNothingIsParkedBelowLevel6(t *testing.T) {
	atLevel(t, 5).play("park 1 BLPOP q 0 => *-1\nRPUSH q a; LLEN q => :1 :1")
}

// Any log entry expires keys, even one without commands.
func TestWaitersOfExpiredKeys(t *testing.T) {
	c := newClient(t)
	c.play(`XGROUP CREATE s g 0 MKSTREAM; PEXPIRE s 5
		park 1 XREADGROUP GROUP g a BLOCK 0 STREAMS s >
		park 2 BLPOP q 0
		multi RPUSH q a; PEXPIRE q 5
		park 3 BLPOP q 0`)
	c.time = time.Second
	c.request(*Claim(0, 1, "a:1"))
	c.play("collect 1 => -UNBLOCKED the stream key no longer exists\ncancel 2\ncollect 3 =>")
}

func TestLimitsOfWaiters(t *testing.T) {
	for _, limit := range []func(*client){
		func(c *client) { c.maxParked = 2000 },
		func(c *client) { c.budget.bytes = 30_000 },
	} {
		c, unparked := newClient(t), []Ticket{}
		limit(c)
		c.play("park 1 BRPOPLPUSH p q 0 =>\npark 2 BLPOP q 0 =>")
		c.Unparked = func(t Ticket) { unparked = append(unparked, t) }
		c.do("RPUSH p " + strings.Repeat("x", 5000))
		if !slices.Equal(unparked, []Ticket{1, 2}) {
			t.Errorf("unparked: %v", unparked)
		}
		c.play("collect 2 =>\nLLEN q => :1")
		c.maxParked = 2000
		c.play("park 3 BLPOP p 0 => *-1\ncollect 1\npark 3 BLPOP p 0 =>")
	}
}

// A push serves any number of waiters, so it is not for the loop. Its work does not grow with those
// that stay.
func TestCostOfServing(t *testing.T) {
	var spent []work
	for _, n := range []int{2, 2000} {
		c := newClient(t)
		for i := range n {
			c.request(stepOf(fmt.Sprint("park ", i, []string{" BZPOPMIN", " BLPOP"}[i%2], " q 0")))
		}
		for line, want := range map[string]bool{"RPUSH q a": false, "RPUSH p a": true} {
			if r := stepOf(line); c.isShort(&r) != want {
				t.Errorf("%s is short: %v", line, !want)
			}
		}
		c.do("RPUSH q a")
		spent = append(spent, c.waiters.spent)
	}
	if spent[1].steps > 2*spent[0].steps {
		t.Errorf("with 2 and with 2,000 waiters a push costs %v", spent)
	}
}

// Installing a snapshot wakes the waiters that were served or cancelled in it.
func TestSnapshotUnparks(t *testing.T) {
	const parks = "park 1 BLPOP q 0\npark 2 BLPOP q 0\npark 3 BLPOP q 0"
	ahead, behind, unparked := newClient(t), newClient(t), []Ticket{}
	ahead.play(parks + "\nRPUSH q a\ncancel 3")
	behind.play(parks)
	behind.Unparked = func(t Ticket) { unparked = append(unparked, t) }
	behind.restoreFrom(ahead.checkpointed())
	if !slices.Equal(unparked, []Ticket{1, 3}) {
		t.Errorf("unparked: %v", unparked)
	}
}

// One replica freezes and restores its state at random, and the other never does.
func TestWaitersAreAlikeOnAllReplicas(t *testing.T) {
	forms := strings.Split("park # BLPOP k? k? 0,park # BLMOVE k? k? LEFT RIGHT 0,collect #,"+
		"park # BZPOPMIN k? 0,cancel # # #,RPUSH k? # #,ZADD k? # #,DEL k? k?,SWAPDB 0 1,"+
		"RENAME k? k?,LTRIM k? ? ?,ZREM k? #,"+
		"PEXPIRE k? #,PEXPIRE s? ##,XGROUP CREATE s? g $ MKSTREAM,XGROUP SETID s? g $,"+
		"park # XREADGROUP GROUP g c? BLOCK 0 STREAMS s0 s1 > >,XREADGROUP GROUP g c STREAMS s? >,"+
		"multi XGROUP CREATECONSUMER s0 g ##; XADD s1 * f v; XADD s0 * f v", ",")
	random, a, b := rand.New(rand.NewPCG(1, 1)), newClient(t), newClient(t)
	sample := func(r rune) rune {
		if n := map[rune]int32{'?': 2, '#': 10}[r]; n > 0 {
			return '0' + random.Int32N(n)
		}
		return r
	}
	for i := range 5000 {
		line := strings.Map(sample, forms[random.IntN(len(forms))])
		a.time, b.time = a.time+time.Millisecond, b.time+time.Millisecond
		if x, y := a.request(stepOf(line)), b.request(stepOf(line)); x != y {
			t.Fatalf("%s: %q and %q", line, x, y)
		}
		if random.IntN(20) == 0 {
			a.Checkpoint()
		}
		if i%100 == 0 {
			var state bytes.Buffer
			err := b.dataset.state().write(&state)
			if err != nil || !bytes.Equal(a.checkpointed(), state.Bytes()) {
				t.Fatalf("the states differ after %d requests", i)
			}
			a.restoreFrom(state.Bytes())
		}
	}
}
