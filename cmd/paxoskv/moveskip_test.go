package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

// A key that is left out stays out, and takes along what is computed from it. Each file begins
// with the sorted set z, and with the sorted set g, which then misses a write.
func TestSkippedKeys(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	store := redistest.Dial(t, address)
	before := appendOnly("SET other 1", "ZADD z 1 a", "ZADD g 1 a", "GEOADD g 1 1 b")
	for _, test := range []struct{ lines, has, left string }{
		{"ZINCRBY g 5 a", "z", `key "g"`},
		{"DEL g; ZADD g 1 a", "g z", ""},
		{"ZADD g 1 c; SET g 1", "g z", ""},
		{"SET g 1 KEEPTTL", "z", `key "g"`},
		{"RENAME g z; ZADD g 1 a", "g", `key "z"`},
		{"RENAME z g", "g", ""},
		{"ZUNIONSTORE u 2 z g; COPY u v", "z", `key "g", key "u", key "v"`},
		{"ZUNIONSTORE g 1 z", "g z", ""},
		{"SORT z BY g* STORE s; SORT z BY x* STORE t", "t z", `key "g", key "s"`},
		{"GEORADIUS z 1 1 1 km STORE r; ZADD r 1 a", "z", `key "g", key "r"`},
		{"PFCOUNT z", "z", `key "g"`},
		{"COPY g z DB 1", "z", `key "g", key "z" of database 1`},
		{"ZADD g 1 a; MOVE g 1; SELECT 1; ZADD g 1 b", "z", `key "g" of database 1`},
		{"ZADD g 1 a; SWAPDB 0 1; ZADD g 1 b", "g", `key "g" of database 1`},
		{"FLUSHDB; ZADD g 1 a", "g", ""},
		{"SELECT 16; SET a 1; FLUSHALL; SELECT 0; ZADD g 1 a", "g", ""},
		{"SELECT 16; SET a 1; MOVE a 0; SELECT 0; INCR a", "z", `key "a", key "g"`},
		// The store refuses INCR when the later commands are already on their way.
		{"SET a x; INCR a; APPEND a y; RENAME a b", "z", `key "b", key "g"`},
	} {
		file := writeFile(t, "a", before+appendOnly(strings.Split(test.lines, ";")...))
		out := importing(t, file, address, "--flush", "--skip").succeeds().Stdout.String()
		_, left, _ := strings.Cut(out, "left out ")
		left, _, _ = strings.Cut(left, "\n")
		_, left, _ = strings.Cut(left, ": ")
		store.Must("DEL other")
		if has := sortedKeys(store); has != test.has || left != test.left {
			t.Errorf("%s: the store has %q, want %q; left out are %q, want %q", test.lines, has,
				test.has, left, test.left)
		}
	}
	file := writeFile(t, "a", appendOnly("SET a 1", "SWAPDB 0 16"))
	importing(t, file, address, "--flush", "--skip").fails("SWAPDB", "for a whole database")
	file = writeFile(t, "b", appendOnly("SET a 1", "SELECT 17", "SET b 1", "SWAPDB 17 18"))
	importing(t, file, address, "--flush", "--skip").succeeds(`key "b" of database 18`)
}

func sortedKeys(c *redistest.Client) string {
	var names []string
	for _, name := range c.Must("KEYS *").([]any) {
		names = append(names, name.(string))
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// An import that leaves out every key fails. If it can tell in advance, it deletes nothing.
func TestEveryKeySkipped(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	source, store := redistest.Start(t, "--databases", "20"), redistest.Dial(t, address)
	source.Must("SELECT 16")
	for n := range 25 {
		source.Must(fmt.Sprintf("SET k%02d 1", n))
	}
	from := "redis://" + source.Address
	m := importing(t, from, address, "--skip", "--once")
	if m.Wait() == nil || !hasAll(m.Stdout.String()+m.Said(), []string{"left out 25 keys: ",
		`key "k19" of database 16 and 5 more`, "every key of the source was left out"}) {
		t.Errorf("got\n%s%s", &m.Stdout, &m.Stderr)
	}
	store.Must("SET precious 1")
	module := writeFile(t, "a", "REDIS0004\x07\x01j\x00\x00\xff")
	for _, path := range []string{from, source.Save(), module} {
		importing(t, path, address, "--flush", "--skip").
			fails("would leave out every key", untouched)
	}
	if has := sortedKeys(store); has != "precious" {
		t.Errorf("the store has %q", has)
	}
}

// mixes has writes that lose keys, spread them and replace them. K is a key, and D a database.
var mixes = []string{"GEOADD K 1 1 N", "PFADD K N", "ZADD K N N", "ZINCRBY K 1 m", "ZPOPMIN K",
	"SET K N", "APPEND K N", "SETNX K N", "MSET K N K N", "MSETNX K N K N", "DEL K K", "RPUSH K N",
	"LMOVE K K LEFT RIGHT", "RENAME K K", "RENAMENX K K", "MOVE K D", "COPY K K DB D REPLACE",
	"ZUNIONSTORE K 2 K K", "ZRANGESTORE K K 0 -1", "BITOP OR K K K", "SORT K BY k* STORE K",
	"SELECT D", "SWAPDB 0 1", "EXPIRE K 9000N",
	"GEOSEARCHSTORE K K FROMLONLAT 1 1 BYRADIUS 9 km"}

// After any writes, each key is as in the source, or it is absent and counted.
func TestSkipWhileFollowing(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	source, r := redistest.Start(t, "--databases", "20"), rand.New(rand.NewPCG(1, 2))
	source.Must("SET first 1")
	m := importing(t, "redis://"+source.Address, address, "--skip")
	m.awaitInStep()
	for round := range 300 { // each has its own keys, so that no later one hides an error
		var commands [][]string
		for range 40 {
			args := strings.Fields(mixes[r.IntN(len(mixes))])
			for n, arg := range args {
				switch arg {
				case "K":
					args[n] = fmt.Sprint("k", round, ":", r.IntN(4))
				case "k*":
					args[n] = fmt.Sprint("k", round, ":*")
				case "D":
					args[n] = []string{"0", "0", "1", "1", "16"}[r.IntN(5)]
				case "N", "9000N":
					args[n] = fmt.Sprint(arg[:len(arg)-1], r.IntN(4))
				}
			}
			commands = append(commands, args)
		}
		source.Pipe(commands...)
	}
	m.signal(os.Interrupt)
	_, last, _ := strings.Cut(m.succeeds("switch the clients").Stdout.String(), "left out ")
	var left int
	_, err := fmt.Sscanf(last, "%d keys", &left)
	must(t, err)
	got, want := redistest.Dial(t, address).Describe(), source.Describe()
	for key, value := range got {
		if value != want[key] {
			t.Errorf("key %s:\n got %s\nwant %s", key, value, want[key])
		}
	}
	missing := len(want) - len(got) + int(source.Must("SELECT 16", "DBSIZE").(int64))
	if missing > left || len(got) < left/2 {
		t.Errorf("the store has %d keys and lacks %d; %d are counted", len(got), missing, left)
	}
	t.Logf("the store has %d keys and lacks %d; %d are counted", len(got), missing, left)
}
