package main

import (
	"slices"
	"strconv"
)

// Auto-generated ids come from the clock, so two servers agree only if the stream's last id is in
// the future: see fillAhead. Idle times are either 0 or longer than a session.
var streamWords = map[string]string{
	"MS": `0|1|1|2|2|3|4|5|7`,
	"ID": `MS|{MS "-" (0|0|1|1|2|3|50|120)}|{MS "-" (0|1|2)}|{MS "-" (0|1|2)}|RARE`,
	"RARE": `1|2|3|"-"|"+"|1-|1-x|1-2-3|" 1-+01"|9-18446744073709551615|
		18446744073709551615-18446744073709551615`,
	"NEW":      `{MS "-*"}|{MS "-*"}|{MS "-*"}|{MS "-*"}|ID`,
	"START":    `"-"|"-"|ID|{"(" ID}`,
	"END":      `"+"|"+"|ID|{"(" ID}`,
	"FIELDS":   `a VALUE|a VALUE|a 1 b 2|(VALUE VALUE)+`,
	"LENGTH":   `0|1|2|5|50|100|130|-1`,
	"TRIM":     `(maxlen ["="] LENGTH|minid ["="] ID|(maxlen "~" LENGTH|minid "~" ID) [limit LENGTH])`,
	"GROUP":    `g|g|g|g|g|g|h`,
	"CONSUMER": `a|a|b|""`,
	"IDLE":     `0|0|0|-1|1000000`,
	"FROM":     `">"|">"|">"|0|ID|"$"`,
	"OPTION":   `count COUNT|count COUNT|block (0|100|-1|x|9223372036854775807)`,
	"BUSY":     `x1|x1|x1|x2|KEY`, // groups need several commands on one key
}

// fillBlocks may fill several stream blocks. The count is in the script's text, since
// generator.spoil could replace an argument.
const fillBlocks = `"for i=1," (3|5|5|130|250) " do redis.call('xadd',KEYS[1],ARGV[1]..'-*','a',i) end"`

// fillAhead auto-generates an id in a new stream whose last id is in the year 2286.
const fillAhead = `"redis.call('del',KEYS[1]) "
	"redis.call('xadd',KEYS[1],'9999999999999-" (0|18446744073709551615) "','a',1) "
	"return redis.call('xadd',KEYS[1],'*','a',2)"`

var streamFills = []sample{
	{`xadd BUSY {(1|1|1|2) "-*"} FIELDS`, exact},
	{`xadd BUSY [nomkstream] NEW FIELDS`, exact},
	{`eval {` + fillBlocks + `} 1 BUSY (1|2|3)`, compiled(exact)},
	{`xgroup create BUSY GROUP (0|0|0|"$"|ID) mkstream`, exact},
	{`xreadgroup group GROUP CONSUMER count (1|2|5) streams BUSY ">"`, exact},
}

var streamSamples = []sample{
	{`xadd KEY [nomkstream] TRIM* NEW FIELDS`, exact},
	{`xadd BUSY TRIM NEW FIELDS`, exact},
	{`eval {` + fillAhead + `} 1 x4`, compiled(exact)},
	{`xtrim BUSY (TRIM|TRIM|TRIM|limit LENGTH|TRIM limit 1)`, exact},
	{`xdel BUSY ID+`, exact},
	{`xlen KEY`, exact},
	{`xrange BUSY START END [count COUNT]`, exact},
	{`xrevrange BUSY END START [count COUNT]`, exact},
	{`xsetid BUSY ID [entriesadded (LENGTH|1000)] [maxdeletedid ID]`, exact},
	{`xread OPTION* streams (BUSY (ID|FROM)|BUSY KEY ID (ID|"$"))`, exact},
	{`xread (noack|group GROUP CONSUMER) streams KEY ID`, exact},
	{`xreadgroup group GROUP CONSUMER [OPTION] [noack] streams BUSY FROM`, exact},
	{`xreadgroup [OPTION] group GROUP CONSUMER streams BUSY BUSY FROM FROM`, exact},
	{`xack BUSY GROUP ID+`, exact},
	{`xgroup create BUSY GROUP (ID|"$") [mkstream] [entriesread COUNT]`, exact},
	{`xgroup setid BUSY GROUP (ID|"$") [entriesread COUNT]`, exact},
	{`xgroup ((createconsumer|delconsumer) BUSY GROUP CONSUMER|destroy KEY GROUP)`, exact},
	{`xpending BUSY GROUP`, exact},
	{`xpending BUSY GROUP [idle IDLE] START END COUNT [CONSUMER]`, timesIn},
	{`xclaim BUSY GROUP CONSUMER IDLE ID+ [force] [justid] [idle (0|5000000|-1)|time (1|-1)]
		[retrycount COUNT] [lastid ID]`, exact},
	{`xautoclaim BUSY GROUP CONSUMER IDLE START [count COUNT] [justid]`, exact},
	{`xinfo groups BUSY`, timesIn},
	{`xinfo consumers BUSY GROUP`, timesIn},
	{`xinfo stream BUSY [full [count COUNT]]`, timesIn},
}

// timesIn compares XPENDING and XINFO replies, with a tolerance for times. a is Redis's reply. It
// ignores the number of tree nodes, and allows Redis one more tree key: Redis keeps a block emptied
// by XTRIM if its last entry was deleted earlier. It also ignores group counters, which follow
// Redis 8 in the store and are wrong in Redis 7.0.
func timesIn(a, b reply) bool {
	if len(a.items) == 0 || a.kind != b.kind || len(a.items) != len(b.items) {
		return exact(a, b)
	}
	for i, item := range a.items {
		name := ""
		if i > 0 {
			name = a.items[i-1].text
		}
		isTime := name == "idle" || name == "seen-time" ||
			i == len(a.items)-2 && !slices.ContainsFunc(a.items[i:], isNoInteger) // a pending entry
		if name == "lag" || name == "entries-read" ||
			name == "radix-tree-keys" && isOneMore(item, b.items[i]) {
			continue
		}
		if name != "radix-tree-nodes" && !timesIn(item, b.items[i]) &&
			!(isTime && isAbout(item, b.items[i])) {
			return false
		}
	}
	return true
}

func isNoInteger(r reply) bool { return r.kind != ':' }

func isOneMore(a, b reply) bool {
	n, err := strconv.Atoi(b.text)
	return err == nil && a.kind == b.kind && a.text == strconv.Itoa(n+1)
}

// isAbout reports whether two integers are milliseconds that differ by less than a minute.
func isAbout(a, b reply) bool {
	n, err := strconv.ParseInt(a.text, 10, 64)
	m, err2 := strconv.ParseInt(b.text, 10, 64)
	return err == nil && err2 == nil && a.kind == b.kind && max(n-m, m-n) < 60_000
}
