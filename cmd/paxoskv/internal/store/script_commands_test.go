package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

// eval runs a script. The words of the line are the number of keys, the keys and the rest.
func (c *client) eval(script, line string) string {
	c.t.Helper()
	return c.request(Request{Protocol: 2, Wall: 1234567890123 * time.Millisecond,
		Commands: [][][]byte{append([][]byte{[]byte("eval"), []byte(script)}, words(line)...)}})
}

// TestClientScripts has scripts as clients' libraries use them.
func TestClientScripts(t *testing.T) {
	const unlock = `if redis.call("get", KEYS[1]) == ARGV[1] then
			return redis.call("del", KEYS[1])
		else
			return 0
		end`
	const limit = `local current = redis.call('INCR', KEYS[1])
		if current > tonumber(ARGV[1]) then
			return redis.error_reply('LIMIT ' .. current .. ' of ' .. ARGV[1])
		end
		return {current, tonumber(ARGV[1]) - current}`
	const job = `local job = cjson.decode(ARGV[1])
		job.state = 'active'
		redis.call('set', KEYS[1], cjson.encode(job))
		return redis.call('get', KEYS[1])`
	c := newClient(t)
	c.do("SET lock mine")
	for _, step := range []struct{ script, args, want string }{
		{unlock, "1 lock yours", ":0"},
		{unlock, "1 lock mine", ":1"},
		{unlock, "1 lock mine", ":0"},
		{limit, "1 n 2", "*2 :1 :1"},
		{limit, "1 n 2", "*2 :2 :0"},
		{limit, "1 n 2", "-LIMIT 3 of 2"},
		{job, `1 job {"id":7}`, `$25 {"id":7,"state":"active"}`},
		{"return redis.call('time')", "0", "*2 $10 1234567890 $6 123000"},
		{"return {1, 2.9, 'x', true, false, {ok = 'fine'}, nil, 3}", "0", "*6 :1 :2 $1 x :1 $-1 +fine"},
		{"redis.call('set', KEYS[1], 1) redis.call('nosuch')", "1 half",
			"-ERR Unknown Redis command called from script: 'nosuch' script: " +
				"e3e975ae59c34fac30d7306bc9829f15a2cca5b8, on @user_script:1."},
		{"return redis.call('get', 'half')", "0", "$1 1"}, // what was done before an error stays
		{"redis.call('select', 3) redis.call('set', 'x', 1)", "0", "$-1"},
		{"return redis.call('exists', 'x')", "0", ":0"}, // each begins in its client's database
		{"return redis.pcall('nosuch')", "0", "-ERR Unknown Redis command called from script: 'nosuch'"},
		{"return cjson.encode(redis.pcall('get'))", "0", `$101 {"ignore_error_stats_update":true,` +
			`"err":"ERR Wrong number of args calling Redis command from script"}`},
		{"return cjson.encode(redis.pcall({}))", "0",
			`$73 {"err":"ERR Lua redis lib command arguments must be strings or integers"}`},
		{"return redis.error_reply('-CODE a\\nb\\n\\0c').err", "0", "$8 CODE a\nb"},
		{"return redis.error_reply('-CODE a\\nb\\n\\0c')", "0", "-CODE a b"},
		{"return {err = 'CODE a\\nb\\n'}", "0", "-CODE a b"},
		{"return redis.status_reply('a\\nb\\0c')", "0", "+a b"},
		{"return redis.acl_check_cmd('get')", "0", ":1"},
		{"return 1", "x", "-ERR value is not an integer or out of range"},
		{"return 1", "2 a", "-ERR Number of keys can't be greater than number of args"},
		{"return 1", "-1 a", "-ERR Number of keys can't be negative"},
	} {
		if got := c.eval(step.script, step.args); got != step.want {
			t.Errorf("%s\nwith %s: got %q, want %q", step.script, step.args, got, step.want)
		}
	}
}

func TestScriptCommands(t *testing.T) {
	c := newClient(t)
	const hash = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" // of "return 1"
	c.eval("return 1", "0")
	c.expect(`
		SCRIPT EXISTS ` + strings.ToUpper(hash) + ` x => *2 :1 :0
		EVALSHA ` + hash + ` 0 => :1
		EVALSHA_RO ` + hash + ` 0 => :1
		SCRIPT FLUSH x => -ERR SCRIPT FLUSH only support SYNC|ASYNC option
		SCRIPT FLUSH ASYNC => +OK
		EVALSHA ` + hash + ` 0 => -NOSCRIPT No matching script. Please use EVAL.
		SCRIPT LOAD return => $40 63143b6f8007b98c53ca2149822777b3566f9241
		SCRIPT LOAD ( => -ERR Error compiling script (new function): ` +
		`user_script:1: unexpected symbol near '<eof>'
		SCRIPT LOAD => -ERR wrong number of arguments for 'script|load' command
		SCRIPT KILL => -NOTBUSY No scripts in execution right now.
		SCRIPT NO => -ERR unknown subcommand 'NO'. Try SCRIPT HELP.
	`)
}

// From level 6 on maxmemory stops no script or transaction that has begun to write.
func TestFullStoreDrains(t *testing.T) {
	newClient(t).play(`CONFIG SET maxmemory 1
multi RPUSH wait a; RPUSH wait b => *2 :1 :2
EVAL return(redis.call('rpush','run',redis.call('lpop','wait'))) 0 => :1
EVAL redis.call('del','run') 0; SET a 1 => $-1 -` + errMemory.Error())
}

// Below level 6 a full store takes no new script, and old ones get the error where they need more.
func TestScriptsInFullMemory(t *testing.T) {
	c := atLevel(t, 5)
	if got := c.eval("#!lua\nreturn 1", "0"); !strings.HasPrefix(got, "-ERR Error compiling") {
		t.Errorf("with a shebang: %s", got)
	}
	const write = "redis.call('del', 'a') return redis.pcall('set', 'a', 1)"
	c.eval(write, "0")
	for _, script := range []string{write, "return 1"} {
		got := c.request(Request{Protocol: 2, MaxMemory: 1,
			Commands: [][][]byte{{[]byte("eval"), []byte(script), []byte("0")}}})
		if got != "-"+errMemory.Error() {
			t.Errorf("%s: %s", script, got)
		}
	}
	c.expect("EXISTS a => :0")
}

// TestScriptsAreReplicated restores a checkpoint, and compiles more scripts than are kept.
func TestScriptsAreReplicated(t *testing.T) {
	c := newClient(t)
	for i := range maxCompiled + 10 {
		c.eval("return "+strings.Repeat("#'1'+", i%7)+strings.Repeat(" ", i)+"0", "0")
	}
	compiled := 0
	c.scripts.known.each(func(_ string, script *knownScript) bool {
		if script.function != nil {
			compiled++
		}
		return true
	})
	if compiled != maxCompiled {
		t.Errorf("%d functions are kept, want %d", compiled, maxCompiled)
	}
	var saved bytes.Buffer
	if err := c.Checkpoint()(&saved); err != nil {
		t.Fatal(err)
	}
	restored := newClient(t)
	if err := restored.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*client{c, restored} {
		c.expect("EVALSHA " + hashScript([]byte("return 0")) + " 0 => :0")
	}
}

// TestReadOnlyScripts run without the log, but for the first time.
func TestReadOnlyScripts(t *testing.T) {
	c := newClient(t)
	c.do("SET a 5")
	r := Request{Protocol: 2, Commands: [][][]byte{{[]byte("eval_ro"),
		[]byte("return redis.call('get', KEYS[1])"), []byte("1"), []byte("a")}}}
	if _, ok := c.Read(&r); ok {
		t.Error("a script that is not replicated ran without the log")
	}
	c.Apply(replica.Command{Data: r.Append(nil)})
	if result, ok := c.Read(&r); !ok || string(result[1:]) != "$1\r\n5\r\n" {
		t.Errorf("the script returned %q, %v", result, ok)
	}
	r.Commands[0][1] = []byte("return redis.pcall('set', KEYS[1], 1)")
	c.Apply(replica.Command{Data: r.Append(nil)})
	const want = "-ERR Write commands are not allowed from read-only scripts.\r\n"
	if result, ok := c.Read(&r); !ok || string(result[1:]) != want {
		t.Errorf("a script that writes returned %q, %v", result, ok)
	}
}

// TestSameGlobals: scripts see the globals in one order on all replicas.
func TestSameGlobals(t *testing.T) {
	names := func() string {
		return newClient(t).eval("local all = {} for name in pairs(_G) do all[#all + 1] = name end "+
			"return table.concat(all, ' ')", "0")
	}
	want := names()
	for range 10 {
		if got := names(); got != want {
			t.Fatalf("got %s, and before %s", got, want)
		}
	}
}

// A reply can name one table many times. Each time the script pays for the pairs that were removed.
func TestRepliesPayForEmptiedTables(t *testing.T) {
	tier.OneGoroutine(t)
	const script = `local t, all = {}, {}
		for i = 1, 1e4 do t[-i] = 1 end
		for k in pairs(t) do t[k] = nil end
		for i = 1, 1e3 do all[i] = {[ARGV[1]] = t} end
		local s = ('x'):rep(1e6)
		for i = 1, 395 do s:sub(1) end -- nearly all steps
		return all`
	for _, kind := range []string{"map", "set"} {
		if got := atLevel(t, 3).eval(script, "0 "+kind); !strings.HasPrefix(got, "*1000 ") {
			t.Errorf("a %s at level 3: %.80s", kind, got)
		}
		if got := atLevel(t, 4).eval(script, "0 "+kind); !strings.Contains(got, "too long") {
			t.Errorf("a %s at level 4: %.80s", kind, got)
		}
	}
}

// The reply for a table that contains itself ends at a fixed depth.
func TestReplyOfTableThatContainsItself(t *testing.T) {
	got := newClient(t).eval("local t = {} t[1] = t return t", "0")
	depth := strings.Count(got, "*1 ")
	if depth != 1000 || !strings.HasSuffix(got, "-ERR reached lua stack limit") {
		t.Errorf("%d arrays, and the reply ends with %q", depth, got[max(0, len(got)-80):])
	}
}

// Each function of the table "redis" pays for what it allocates. Package lua tests its own.
func TestRedisFunctionsPayForTheirMemory(t *testing.T) {
	const script = `local f, s = redis['%s'], ('%s'):rep(32768)
		local many = {} for i = 1, 500 do many[i] = i / 7 end
		for i = 1, 20 do pcall(f, %s) end`
	c := newClient(t)
	c.do("SET a 1") // the store takes its level from an entry
	for name := range redisFunctions {
		for _, piece := range []string{"a", "1"} {
			for _, args := range []string{"s", "s, s", "1, s", "'echo', s", "'script', s",
				"'object', s", "unpack(many)"} {
				text := fmt.Appendf(nil, script, name, piece, args)
				_, done := c.measure([][]byte{[]byte("eval"), text, []byte("0")})
				if !covers(c.call.spent, work{bytes: done.bytes}) {
					t.Errorf("redis.%s(%s) with %q paid %+v for %d bytes", name, args, piece,
						c.call.spent, done.bytes)
				}
			}
		}
	}
}

// Scripts take and return the types of RESP3. The replies are those of Redis 7.0.15.
func TestScriptsWithRESP3(t *testing.T) {
	c := newClient(t)
	c.expect("HSET h f v => :1\nSADD s m => :1\nZADD z 1.5 m => :1")
	for _, test := range []struct{ script, resp2, resp3 string }{
		{`return {double=1.5}`, "$3 1.5", ",1.5"},
		{`return {map={a=1}}`, "*2 $1 a :1", "%1 $1 a :1"},
		{`return {set={a=true}}`, "*1 $1 a", "~1 $1 a"},
		{`return {big_number="123"}`, "$3 123", "(123"},
		{`return {verbatim_string={format="txt",string="hi"}}`, "$2 hi", "=6 txt:hi"},
		{`redis.setresp(3) return {true,false}`, "*2 :1 :0", "*2 #t #f"},
		{`return {true,false}`, "*2 :1 $-1", "*2 :1 _"},
		{`redis.setresp(3) return redis.call("get","none")`, "$-1", "_"},
		{`redis.setresp(3) return redis.call("hgetall","h").map.f`, "$1 v", "$1 v"},
		{`redis.setresp(3) return redis.call("smembers","s").set.m`, ":1", "#t"},
		{`redis.setresp(3) return redis.call("zscore","z","m").double*2`, ":3", ":3"},
	} {
		eval := [][][]byte{{[]byte("eval"), []byte(test.script), []byte("0")}}
		for protocol, want := range map[int]string{2: test.resp2, 3: test.resp3} {
			if got := c.request(Request{Protocol: protocol, Commands: eval}); got != want {
				t.Errorf("%s in RESP%d: got %q, want %q", test.script, protocol, got, want)
			}
		}
	}
}
