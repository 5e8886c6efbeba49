package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// sample is a kind of command.
type sample struct {
	form string     // its grammar: see part
	same comparison // of its replies
}

// table has the commands of one type of value.
type table struct {
	letter  string // prefix of the keys that usually hold this type; "": any
	weight  int    // relative frequency of its commands
	samples []sample
	words   map[string]string // nonterminals specific to this table
}

// tables has a row for each file of samples.
var tables = []table{
	{"s", 40, stringSamples, stringWords},
	{"s", 15, bitmapSamples, bitmapWords},
	{"h", 30, hashSamples, hashWords},
	{"l", 40, listSamples, listWords},
	{"l", 15, listFills, listWords},
	{"m", 30, setSamples, setWords},
	{"h", 2, many(`hset KEY`, `NAME NAME`, `hdel KEY`, `NAME`, `NAME LARGE`), nil},
	{"l", 2, many(`rpush KEY`, `NAME`, `lpop KEY`, ``, `LARGE`), nil},
	{"m", 2, many(`sadd KEY`, `NAME`, `srem KEY`, `NAME`, `LARGE`), nil},
	{"z", 2, many(`zadd KEY`, `NAME NAME`, `zrem KEY`, `NAME`, `1 LARGE`), nil},
	{"z", 60, sortedSetSamples, sortedSetWords},
	{"z", 30, sortedSetFills, sortedSetWords},
	{"x", 60, streamSamples, streamWords},
	{"x", 50, streamFills, streamWords},
	{"", 20, keySamples, keyWords},
	{"", 15, sortSamples, sortWords},
	{"", 1, storeSamples, keyWords},
	{"", 10, scriptSamples, scriptWords},
}

// many returns commands that add or remove up to some hundred elements, or add a large one.
func many(add, element, remove, name, large string) []sample {
	repeated := func(form string) string { return " (((" + strings.Repeat(form+" ", 20) + ")+)+)+" }
	if name == "" {
		remove += " NAME"
	} else {
		remove += repeated(name)
	}
	grow := sample{add + repeated(element), exact}
	return []sample{grow, grow, {remove, exact}, {add + " " + large, exact}}
}

// words defines the upper-case nonterminals. There are two more: KEY is usually a key of the
// table's type, and ANY is a key of any type.
var words = map[string]string{
	"VALUE":   `INT|FLOAT|a|b|abc|"hello world"|""|"\xff\x00\x80"|ohmytext|mynewtext`,
	"INT":     `0|1|1|2|3|5|7|10|-1|-2|-3|-7|100|9223372036854775807|"-9223372036854775808"`,
	"FLOAT":   `0.5|-1.5|3.0e3|1e400|inf|-inf|nan|1.|TINY`,
	"TINY":    `{["-"] (0|0.0|0.024390243902439025|1e-30|1e-320|1e-400|1e-4940|1e-5000)}`,
	"INDEX":   `0|0|1|2|3|5|8|-1|-2|-3|-5|-100|100|9223372036854775807|-9223372036854775808`,
	"COUNT":   `0|1|1|2|2|3|5|-1|-3|100`,
	"LETTERS": `{((a|b|c)+)+}`,
	// Deadlines are far away, so that only lapse lets a key expire.
	"SECONDS":      `1000|2000|100000|9223372036854775|9223372036854776|0`,
	"MILLISECONDS": `1000000|2000000|9223372036854775807|9000000000000000000|-1`,
	"SINCE1970":    `4000000000|5000000000`,
	// The store keeps a collection in another form from 128 elements or 2 KB on, and in a third
	// from twice as much.
	"NAME":    `{(1|2|3|4|5|6|7|8|9) (0|1|2|3|4|5|6|7|8|9)+}`,
	"LARGE":   strings.Repeat("v", 1100) + "|" + strings.Repeat("w", 4200),
	"PATTERN": `"*"|"s*"|"?1"|"[sh]1"|"[^s]?"|"s[1-2]"|"\\s1"|""|"[a"|"**1"|s`,
}

// wrong has arguments that fit hardly anywhere. None is a small number, which could be a deadline
// that passes while the commands run.
const wrong = `""|a|-1|0|1.5|nan|" 1"|"1 "|"+1"|01|-0|0x10|"a\r\nb"|9223372036854775807|
	9223372036854775808|-9223372036854775809|18446744073709551615|1e30`

// generator generates random commands from all tables.
type generator struct {
	random *rand.Rand
	wrong  part
	kinds  [][]kind // by table; each table is repeated according to its weight
}

// kind is a sample with its parsed grammar.
type kind struct {
	generate part
	same     comparison
}

func newGenerator() *generator {
	d := &generator{wrong: parse(wrong, nil)}
	var all []string
	for _, t := range tables {
		if t.letter != "" {
			all = append(all, keys(t.letter))
		}
	}
	for _, t := range tables {
		known := maps.Clone(words)
		maps.Copy(known, t.words)
		known["ANY"] = strings.Join(all, "|")
		known["KEY"] = "ANY"
		if t.letter != "" {
			known["KEY"] = fmt.Sprintf("%[1]s|%[1]s|%[1]s|ANY", keys(t.letter))
		}
		var kinds []kind
		for _, s := range t.samples {
			kinds = append(kinds, kind{parse(s.form, known), s.same})
		}
		for range t.weight {
			d.kinds = append(d.kinds, kinds)
		}
	}
	return d
}

func keys(letter string) string { return strings.ReplaceAll("?1|?2|?3|?4", "?", letter) }

func (d *generator) command() command {
	kinds := d.kinds[d.random.IntN(len(d.kinds))]
	k := kinds[d.random.IntN(len(kinds))]
	args := k.generate(d.random, nil)
	if d.random.IntN(12) == 0 {
		args = d.spoil(args)
	}
	switch d.random.IntN(12) {
	case 0:
		args = inScript(d.random, args)
	case 1:
		return inCutOffScript(args)
	}
	return command{args, k.same}
}

// spoil drops, adds or replaces an argument. It spares the first key, which tables choose with
// care, and SORT's BY pattern, without which the order of a set is undefined.
func (d *generator) spoil(args [][]byte) [][]byte {
	c := store.Lookup(args[0])
	switch at := d.random.IntN(len(args)); {
	case at == 0, c != nil && at == c.First, string(args[at-1]) == "by":
		return d.wrong(d.random, args)
	case d.random.IntN(2) == 0:
		return args[:len(args)-1]
	default:
		args[at] = d.wrong(d.random, nil)[0]
		return args
	}
}
