package main

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

// scriptWords generate Lua expressions, each level from the one before. None prints the sign of
// NaN, an address or a table's key order, since these differ. -1 is not a constant, since Lua 5.1
// turns every 0 of a script into -0 if constant folding produces one.
var scriptWords = map[string]string{
	"ATOM": `0|1|2|3|7|10|0.5|"-#KEYS"|1234567.5|"KEYS[1]"|"ARGV[1]"|"#ARGV"|nil|true|false|
		"'abc'"|"'10'"|"' 2 '"|"'a.b-c'"|"''"|"{}"|
		"{1,2,3}"|"{1,nil,3}"|"{a=1}"|"{'x','y'}"|"cjson.null"|"ARGV[2]"`,
	"OP": `" + "|" - "|" * "|" / "|" % "|" ^ "|" .. "|" .. "|" == "|" ~= "|" < "|" <= "|" > "|" >= "|
		" and "|" or "`,
	"PATTERN": `"'%a+'"|"'(%w)(%w)'"|"'.-b'"|"'^a'"|"'%d*'"|"'[a-b.]'"|"'[^b]+$'"|"'()b'"|"'%f[%w]'"|
		"'%bac'"|"'(a'"|"'%'"|"'['"|"'.'"|"''"`,
	"ONE": `"#"|"not "|type|tonumber|"string.len"|"string.upper"|"string.reverse"|"math.floor"|
		"math.abs"|"cjson.encode"|"cjson.decode"|"table.concat"|"table.getn"|unpack|ipairs|next|
		"bit.bnot"|"bit.tohex"|"redis.sha1hex"|"redis.error_reply"|"redis.status_reply"|
		"cmsgpack.pack"|"cmsgpack.unpack"|"redis.call"|"redis.pcall"|assert|"string.byte"`,
	"MANY": `"string.sub"|"string.format"|"string.byte"|"string.char"|"table.concat"|unpack|select|
		"math.max"|"math.min"|"math.fmod"|"bit.band"|"bit.lshift"|"bit.arshift"|"bit.rol"|tonumber|
		rawequal|"cmsgpack.pack"|"redis.call"|"redis.pcall"|pcall|"struct.pack"|assert|rawget|
		"table.remove"|"table.insert"|"math.ldexp"`,
	"MATCH":  `"string.find("|"string.match("|"string.gsub("`,
	"FORMAT": `"'%d'"|"'%5.2f'"|"'%-5s|'"|"'%q'"|"'%x'"|"'%g'"|"'%e'"|"'%05d'"|"'%.3s'"|"'%c'"|"'%i%%'"`,
	"TERM": `ATOM|ATOM|ATOM OP ATOM|ONE "(" ATOM ")"|MANY "(" ATOM "," ATOM ")"|
		MATCH ATOM "," PATTERN ["," ATOM] ")"|"string.format(" FORMAT "," ATOM ")"`,
	"EXPRESSION": `TERM|"(" TERM ")" OP "(" TERM ")"|ONE "(" TERM ")"|"{" TERM "," TERM "}"|
		MANY "(" TERM "," TERM "," ATOM ")"|"{" TERM "," TERM "," ATOM "}"`,
	// These return about n values.
	"RESULTS": `"unpack({},1,n)"|"unpack(cjson.decode('['..('1,'):rep(n-1)..'1]'))"|"s:byte(1,n)"|
		"cmsgpack.unpack(s)"|"struct.unpack(('b'):rep(n),s)"|"struct.unpack(('b'):rep(n),s,1)"`,
	// These make no holes, since Lua leaves the length of such a table undefined.
	"STATEMENT": `"for i=1,3 do t[i]=" TERM " or i end "|
		"for k,v in ipairs(" ATOM ") do t[k]=v end "|
		"if " TERM " then t[1]=" TERM " or 1 end "|"local x=" TERM " t[#t+1]=x "|"t[#t]=" TERM " "|
		"local n=#t t[n+2]=2 t[n+1]=" TERM " or 1 "|
		"table.insert(t,(" TERM ")) "|"table.insert(t,1," TERM " or 1) "|"table.remove(t,1) "|
		"redis.call('set',KEYS[1]," TERM ") "|
		"local ok,e=pcall(function() return " TERM " end) t[#t+1]=e "`,
}

var scriptSamples = []sample{
	{`(eval|eval_ro) {"return " EXPRESSION} 1 KEY VALUE`, compiled(exact)},
	{`eval {"local t={} " STATEMENT+ "return t"} 1 KEY VALUE VALUE`, compiled(exact)},
	{`eval {"redis.setresp(3) return " TERM} 1 KEY VALUE`, compiled(exact)},
	{`eval "redis.setresp(3) return redis.call('hgetall',KEYS[1])" 1 KEY`, compiled(pairs)},
	{`eval "redis.setresp(3) return redis.call('smembers',KEYS[1])" 1 KEY`, compiled(unordered)},
	{`eval {"local n=" (7990|7991|7997|7998|7999|8000) " local s=string.rep('a',n) "
		"local ok,n=pcall(function() return select('#'," RESULTS ") end) return ok and n"} 0`,
		compiled(exact)},
	{`script (exists a|load "return 7"|flush [async|sync]|kill)`, compiled(exact)},
	{`(evalsha|evalsha_ro) 2d3c8d0b3ba6e9c7aac2a3a4e4c5cb5a2a0f2c3e 0`, compiled(exact)},
}

// details matches the parts of replies that may differ: syntax error texts, variable names in
// errors, and the sign of NaN.
var details = regexp.MustCompile(`(Error compiling script).*|` +
	`\b[a-z]+ '[^']*' \((a [a-z]+ value)\)|[ -]*(nan)\b`)

// compiled compares replies without details.
func compiled(same comparison) comparison {
	return func(a, b reply) bool { return same(a.withoutDetails(), b.withoutDetails()) }
}

func (r reply) withoutDetails() reply {
	r.text = details.ReplaceAllString(r.text, "$1$2$3")
	r.items = slices.Clone(r.items)
	for i, item := range r.items {
		r.items[i] = item.withoutDetails()
	}
	return r
}

// cutOff is a script that calls a command and then exceeds the memory budget. The store must roll
// the command back, so it is not sent to Redis.
const cutOff = "redis.pcall(unpack(ARGV)) return ('x'):rep(2^30)"

func isCutOff(args [][]byte) bool { return len(args) > 1 && string(args[1]) == cutOff }

func inCutOffScript(args [][]byte) command {
	return command{append([][]byte{[]byte("eval"), []byte(cutOff), []byte("0")}, args...),
		func(_, b reply) bool { return strings.Contains(b.text, "take too much memory") }}
}

// inScript wraps a command in an EVAL. It leaves scans alone, since servers page them differently.
func inScript(r *rand.Rand, args [][]byte) [][]byte {
	switch name := string(args[0]); {
	case name == checkpoint, name == "script", strings.HasSuffix(name, "scan"):
		return args
	}
	function := []string{"call", "pcall"}[r.IntN(2)]
	script := []byte("return redis." + function + "(unpack(ARGV))")
	return append([][]byte{[]byte("eval"), script, []byte("0")}, args...)
}
