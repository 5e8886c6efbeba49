package redistest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Kinds has the types of values. Fill gives key i the type i % len(Kinds).
var Kinds = []string{"string", "list", "set", "zset", "hash", "stream"}

// Far is an expiry time that no test reaches: the year 2100, in milliseconds.
const Far = 4_102_444_800_000

// odd lists elements at the boundaries of Redis's encodings.
var odd = []string{"", "0", "-0", "007", "12", "13", "127", "128", "-1", "-128", "4095", "4096",
	"-4096", "-4097", "32767", "32768", "-32768", "8388607", "8388608", "-8388608", "2147483647",
	"2147483648", "-2147483648", "9223372036854775807", "-9223372036854775808",
	"9223372036854775808", "\x00\xff\r\n", "1.5"}

var scores = []string{"0", "1", "-7", "0.1", "1e300", "5e-324", "inf", "-inf", "9007199254740993"}

// Fill adds the keys "key:0" and so on to database 0, a third of them with expiry times. It adds
// keys at the edges of the format to databases 1 and 15.
func (c *Client) Fill(keys int) {
	c.t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	var commands [][]string
	for i := range keys {
		key, elements := fmt.Sprint("key:", i), make([]string, 1+r.IntN(5))
		for j := range elements {
			elements[j] = []string{odd[r.IntN(len(odd))], fmt.Sprint(r.IntN(1000)),
				fmt.Sprint("element ", r.Uint32())}[r.IntN(3)]
		}
		commands = append(commands, create(Kinds[i%len(Kinds)], key, elements)...)
		if r.IntN(3) == 0 {
			commands = append(commands, []string{"PEXPIREAT", key, fmt.Sprint(Far + i)})
		}
		if len(commands) > 10_000 {
			c.MustPipe(commands...)
			commands = nil
		}
	}
	c.MustPipe(append(commands, edges(r)...)...)
}

// create returns the commands that make a value of some elements.
func create(kind, key string, elements []string) (commands [][]string) {
	args := []string{map[string]string{"list": "RPUSH", "set": "SADD", "zset": "ZADD",
		"hash": "HSET"}[kind], key}
	for i, element := range elements {
		switch kind {
		case "string":
			return [][]string{{"SET", key, strings.Join(elements, "")}}
		case "stream":
			add := []string{"XADD", key, fmt.Sprint(1+i/3*1000, "-", 9-i/3%7+i%3), "a", element}
			if i%5 >= 3 { // other fields than the first entry has
				add = append(add, "b", "1")
			}
			commands = append(commands, add)
		case "zset":
			args = append(args, scores[(i+len(element))%len(scores)], element)
		case "hash":
			args = append(args, element, elements[len(elements)-1-i])
		default:
			args = append(args, element)
		}
	}
	if kind != "stream" {
		return [][]string{args}
	}
	if len(elements) > 3 {
		commands = append(commands, split("XGROUP CREATE "+key+" g 0",
			"XREADGROUP GROUP g ann COUNT 2 STREAMS "+key+" >",
			"XREADGROUP GROUP g bob COUNT 1 STREAMS "+key+" >")...)
	}
	return commands
}

func edges(r *rand.Rand) [][]string {
	var many, long []string
	for i := range 1500 { // more than an importer sends at once
		many = append(many, fmt.Sprintf("element %0200d", i))
	}
	// A listpack adds a header of 2 or 5 bytes to these, and the total length as a trailer.
	for _, n := range []int{63, 64, 125, 126, 253, 254, 4095, 4096, 16377, 16379, 70_000} {
		noise := make([]byte, n)
		for i := range noise {
			noise[i] = byte(r.Uint32())
		}
		long = append(long, string(noise), strings.Repeat("ab", n)[:n])
	}
	commands := split("SELECT 1")
	for _, kind := range Kinds {
		commands = append(commands, create(kind, "odd:"+kind, odd)...)
		commands = append(commands, create(kind, "many:"+kind, many)...)
		commands = append(commands, create(kind, "long:"+kind, long)...)
		commands = append(commands, []string{"PEXPIREAT", "many:" + kind, fmt.Sprint(Far)})
	}
	for _, element := range odd {
		commands = append(commands, []string{"SET", element, element})
	}
	return append(commands, split(
		"XDEL many:stream 1-9 1001-9", "XGROUP CREATE many:stream late $",
		"XADD many:stream 99999999-0 last one", "XREADGROUP GROUP late ann STREAMS many:stream >",
		"XDEL many:stream 99999999-0", "SETRANGE many:string 600000 end",
		"SELECT 15", "SADD short 1 -2", "SADD wide 1 -70000", "SADD widest 1 -5000000000",
		"SET far 1", "PEXPIREAT far 9000000000000000000",
		"XGROUP CREATE empty g $ MKSTREAM", "XGROUP CREATECONSUMER empty g idle",
		"XADD trimmed MAXLEN 0 5-5 a b", "XADD highest 1-1 a b",
		"XADD highest 18446744073709551615-18446744073709551615 a b", "SELECT 0")...)
}
