package feature_test

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/internal/stalltest"
)

// cases has requests whose effect on the state depends on the constant of the same name. The logs
// of all levels have them, so they show a rule that is applied too early as well as too late.
var cases = []struct {
	name     string
	onlyNear uint32 // if not 0, the case is expensive: only this level and the one before have it
	run      func(w *writer)
}{
	{"Rollback", 0, func(w *writer) {
		w.pipe(append(w.script("note('kept') "+burn), "1e9"))
	}},
	{"CommandSteps", 0, func(w *writer) { w.measureScript("for i = 1, 100 do r('ping') end") }},
	{"RedisFloats", 0, evaluates("r('zadd', 'scores', '1e-400', 'a') note('taken')")},
	{"LuaResults", 0, evaluates("note(select('#', unpack({}, 1, 7991)))")},

	{"Streams", 0, evaluates("note(r('xadd', 'stream', '1-1', 'f', 'v'))")},
	{"Settings", 0, evaluates("r('set', 'text', 'a') note(r('memory', 'usage', 'text'))")},
	{"Dump", 0, evaluates("r('restore', 'copy', 0, r('dump', 'text')) note(r('get', 'copy'))")},
	{"NamedUnknown", 0, evaluates("note(redis.pcall('nonesuch').err)")},

	{"StrictExpiry", 0, func(w *writer) { // one of the keys ends in each millisecond
		w.eval("for i = 1, 900 do r('set', 'brief' .. i, 1, 'px', i) end")
		time.Sleep(5 * time.Millisecond)
		w.eval("local n = 0 for i = 1, 900 do n = n + r('del', 'brief' .. i) end note(n)")
	}},

	{"Budget", 0, func(w *writer) { w.measureCommand("SET text b") }},
	{"LuaCosts", 0, func(w *writer) { w.measureScript("for i = 1, 100 do loadstring('?') end") }},
	{"LuaFloats", 0, func(w *writer) { w.measureScript("for i = 1, 100 do math.sin(0) end") }},

	{"SharedWaiters", 0, func(w *writer) {
		w.dial(len(w.processes) - 1).send(strings.Fields("BLPOP queue 0"))
		time.Sleep(pause)
		w.pipe(strings.Fields("RPUSH queue a b"), w.script("note(r('llen', 'queue'))"))
		time.Sleep(pause)
		w.eval("note(r('llen', 'queue'))")
	}},
	{"ScriptFlags", 0, func(w *writer) {
		w.pipe([]string{"EVAL", "#!lua\n" + prelude + "note('ran')", "1", w.name})
	}},
	{"MemoryCheckAtStart", 0, func(w *writer) {
		w.do("CONFIG SET maxmemory 1000000")
		w.eval("r('setrange', 'big', 1e6, 'x') note('grew')")
		w.do("DEL big", "CONFIG SET maxmemory 0")
	}},
	{"GroupLag", 0, evaluates(`r('xgroup', 'create', 'stream', 'g', 0)
		r('xreadgroup', 'group', 'g', 'c', 'streams', 'stream', '>')
		for i = 2, 4 do r('xadd', 'stream', i, 'f', 'v') end
		r('xtrim', 'stream', 'maxlen', 1)
		note(r('xinfo', 'groups', 'stream')[1][12])`)},

	{"PackedCollections", 0, evaluates(`r('hset', 'hash', 'a', 1, 'b', 2)
		note(r('memory', 'usage', 'hash'))`)},
	{"ScriptEviction", 0, func(w *writer) {
		script := w.script("note('ran') --" + strings.Repeat("x", 100_000))
		w.pipe(script)
		w.do("CONFIG SET maxmemory 1000000", "SETRANGE big 990000 x", "DEL big",
			fmt.Sprintf("EVALSHA %x 1 %s", sha1.Sum([]byte(script[1])), w.name),
			"CONFIG SET maxmemory 0")
	}},
	{"Refunds", feature.Refunds, evaluates(`for i = 1, 700 do
		r('setrange', 'big', 1e6, 'x') r('del', 'big') end note('fits')`)},
	{"ScriptBytes", 0, func(w *writer) { w.measureScript("r('set', 'text', text)") }},
	{"InsertCost", 0, func(w *writer) {
		w.do("RPUSH list" + strings.Repeat(" x", 2000))
		w.measureCommand("LINSERT list BEFORE x x")
	}},
	{"UnchangedWrites", 0, func(w *writer) {
		w.do("WATCH list", "LPOP list 0", "MULTI", w.note("unchanged"), "EXEC")
	}},

	{"ExpiryTicks", 0, func(w *writer) { // more keys end than one request removes
		w.eval("for i = 1, 5000 do r('set', 'brief' .. i, 1, 'px', 20) end")
		w.do("WATCH brief5000")
		time.Sleep(pause)
		w.do("MULTI", w.note("unchanged"), "EXEC")
		w.eval("note(r('dbsize'))")
	}},
	{"ExpireByClock", 0, func(w *writer) { // only the wall clock counts an outage
		w.do("SET lease 1 EX 1000", "SET lock 1 EX 1000")
		w.outage(4 * time.Second)
		w.eval("note(r('pexpire', 'lease', r('pttl', 'lease') - 2000, 'gt'))")
	}},

	{"EndedKeys", 0, func(w *writer) {
		w.do("SELECT 1", "WATCH none", "SELECT 0", "SWAPDB 1 2", "MULTI", w.note("unchanged"),
			"EXEC")
	}},

	{"CatchUp", 0, evaluates("note(r('pttl', 'lock'))")}, // after the outage above
	{"Subscribers", 0, func(w *writer) {
		w.dial(0).do("SUBSCRIBE news")
		time.Sleep(pause)
		w.eval("note(r('publish', 'news', 'x'))")
	}},
	{"FinalDeletes", 0, deleteHeld},
	{"NamedRefusals", 0, evaluates("note(redis.pcall('info').err)")},
	{"BurstTransactions", 0, func(w *writer) {
		note := strings.Fields(w.note("ran"))
		w.pipe(note, []string{"MULTI"}, note, []string{"EXEC"}, note)
	}},
	{"SizedBudget", feature.SizedBudget, sized("r('setrange', 'big', 7e7, 'x') r('del', 'big')")},
	{"LuaMemory", feature.LuaMemory, sized("local text = ('x'):rep(7e7)")},
	{"ExactCosts", 0, func(w *writer) { w.measureScript("text:upper()") }},

	{"SizedWaiters", feature.SizedWaiters, func(w *writer) {
		w.do("CONFIG SET maxmemory 80000000")
		w.dial(len(w.processes) - 1).send([]string{"BLPOP", "wide", strings.Repeat("x", 6e6), "0"})
		time.Sleep(2 * pause)
		w.pipe(strings.Fields("RPUSH wide a b"), w.script("note(r('llen', 'wide'))"))
		w.do("CONFIG SET maxmemory 0")
	}},
	{"LeanCosts", feature.LeanCosts, func(w *writer) {
		w.eval("for i = 1, 200000 do r('zadd', 'ranks', i, i) end r('setrange', 'big', 7e7, 'x')")
		sized("r('zremrangebyrank', 'ranks', 0, -2)")(w)
		w.do("DEL ranks big")
	}},
	{"Claims", feature.Claims, func(w *writer) {
		if w.level >= feature.Claims { // below it, the answer does not come from the log
			w.question = askPrimary
		}
	}},
	{"Handover", feature.Handover, handOver}, // the last one, since it stops a replica
}

// pause is enough time for a server to submit a request of its own.
const pause = 500 * time.Millisecond

func evaluates(script string) func(w *writer) { return func(w *writer) { w.eval(script) } }

// sized returns a case that notes whether a script fits into a small store.
func sized(script string) func(w *writer) {
	return func(w *writer) {
		w.do("CONFIG SET maxmemory 80000000")
		w.eval(script + " note('fits')")
		w.do("CONFIG SET maxmemory 0")
	}
}

// deleteHeld deletes a list while its element is on the way to a client that has disconnected. The
// client disconnects while a slow script pushes. That is a race, so there are several rounds.
func deleteHeld(w *writer) {
	for range 3 {
		waiter := w.dial(len(w.processes) - 1)
		waiter.send(strings.Fields("BLPOP held 0"))
		time.Sleep(pause / 5)
		w.send(w.script("for i = 1, 1e6 do end r('rpush', 'held', 'a')"), []string{"DEL", "held"})
		time.Sleep(5 * time.Millisecond)
		must(w.t, waiter.conn.Close())
		w.receive(2)
		time.Sleep(pause / 5)
		w.eval("note(r('del', 'held'))")
	}
}

// outage stops all replicas for a time.
func (w *writer) outage(d time.Duration) {
	for _, p := range w.processes {
		p.Kill()
	}
	time.Sleep(d)
	w.start()
	time.Sleep(pause)
}

// handOver stops the master, and waits until another replica has that role.
func handOver(w *writer) {
	w.question = askPrimary
	primary := -1
	findOther := func() bool {
		for i := range w.processes {
			if i != primary && w.ask() == w.address(i) {
				primary = i
				return true
			}
		}
		return false
	}
	stalltest.Await(w.t, "there is a master", findOther)
	w.client = w.dial((primary + 1) % len(w.processes))
	must(w.t, w.processes[primary].Stop())
	stalltest.Await(w.t, "there is another master", findOther)
}
