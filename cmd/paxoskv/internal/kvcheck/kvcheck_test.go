//go:build system || long

package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/tier"
)

// TestStoreAnswersAsRedisDoes does what `make kv-check` does, for a few seconds and always with the
// same commands.
func TestStoreAnswersAsRedisDoes(t *testing.T) {
	var told strings.Builder
	err := check(t.Context(), options{commands: 20_000, seed: 1, differences: 3, out: &told})
	if errors.Is(err, errMissing) {
		t.Skip(err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, &told)
	}
}

func TestLongReplicasAnswerAsRedisDoes(t *testing.T) {
	tier.Long(t)
	for _, storage := range []string{"memory", "disk"} {
		var told strings.Builder
		err := check(t.Context(), options{commands: 2000, seed: 1, differences: 1, out: &told,
			replicas: storage})
		if errors.Is(err, errMissing) {
			t.Skip(err)
		}
		if err != nil {
			t.Errorf("%s: %v\n%s", storage, err, &told)
		}
	}
}

// fake answers by how often SET came so far.
type fake struct{ maxCount int }

func (f fake) run(s session) (replies []reply, err error) {
	sets := 0
	for _, c := range s.commands {
		if string(c.args[0]) == "set" {
			sets++
		}
		replies = append(replies, reply{kind: ':', text: fmt.Sprint(min(sets, f.maxCount))})
	}
	return replies, nil
}

func TestShorten(t *testing.T) {
	servers := [2]server{fake{maxCount: 100}, fake{maxCount: 2}}
	var s session
	for i := range sessionLength {
		name := "ping"
		if i%7 == 3 {
			name = "set"
		}
		s.commands = append(s.commands, command{[][]byte{[]byte(name)}, exact})
	}
	d, err := compare(servers, s)
	if err != nil || d == nil {
		t.Fatalf("%v, %v", d, err)
	}
	d, err = shorten(servers, d)
	if err != nil || d == nil || len(d.commands) != 3 {
		t.Errorf("%v, %v: want three times set", d, err)
	}
}

func TestForm(t *testing.T) {
	generate := parse(`set KEY ("" | "\x00" b)+ [nx|xx] c*`, map[string]string{"KEY": "k1|k2"})
	generated := map[string]bool{}
	random := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		generated[fmt.Sprintf("%q", generate(random, nil))] = true
	}
	for _, want := range []string{`["set" "k1" ""]`,
		`["set" "k2" "\x00" "b" "" "\x00" "b" "xx" "c" "c" "c"]`} {
		if !generated[want] {
			t.Errorf("%s was never drawn", want)
		}
	}
	if want := 2 * (2 + 4 + 8) * 3 * 4; len(generated) != want {
		t.Errorf("%d commands, want %d", len(generated), want)
	}
}

func TestComparisons(t *testing.T) {
	for _, c := range []struct {
		name string
		same comparison
		a, b string
		want bool
	}{
		{"exact", exact, "*2 :1 $1 a", "*2 :1 $1 a", true},
		{"exact", exact, "*2 :1 $1 a", "*2 :1 $1 b", false},
		{"exact", exact, "$-1", "*-1", false},
		{"exact", exact, "$-1", "$0 ", false},
		{"shape", shape, "*2 :1 $1 a", "*2 :7 $2 bc", true},
		{"shape", shape, "*2 :1 $1 a", "*2 :7 :2", false},
		{"shape", shape, "-ERR1", "-ERR2", false},
		{"seconds", seconds, ":100", ":101", true},
		{"seconds", seconds, ":100", ":110", false},
		{"seconds", seconds, ":1", ":-1", false},
		{"unordered", unordered, "*2 :1 :2", "*2 :2 :1", true},
		{"unordered", unordered, "*2 :1 :2", "*2 :1 :1", false},
		{"pairs", pairs, "%2 :1 :2 :3 :4", "%2 :3 :4 :1 :2", true},
		{"pairs", pairs, "*4 :1 :2 :3 :4", "*4 :1 :4 :3 :2", false},
		{"timesIn", timesIn, "*4 +1-0 +a :7 :1", "*4 +1-0 +a :900 :1", true},
		{"timesIn", timesIn, "*4 +1-0 +a :7 :1", "*4 +1-0 +a :5000007 :1", false},
		{"timesIn", timesIn, "*4 +1-0 +a :7 :1", "*4 +1-0 +a :7 :2", false},
		{"timesIn", timesIn, "%2 +idle :1 +pending :1", "%2 +idle :2 +pending :1", true},
		{"timesIn", timesIn, "%2 +pending :1 +idle :1", "%2 +pending :2 +idle :1", false},
		{"timesIn", timesIn, "%1 +radix-tree-keys :2", "%1 +radix-tree-keys :1", true},
		{"timesIn", timesIn, "%1 +radix-tree-keys :1", "%1 +radix-tree-keys :2", false},
		{"timesIn", timesIn, "%1 +radix-tree-keys :3", "%1 +radix-tree-keys :1", false},
		{"compiled", compiled(exact), "*2 $4 -nan :1", "*2 $3 nan :1", true},
		{"compiled", compiled(exact), "*2 $4 -nan :1", "*2 :1 $3 nan", false},
		{"compiled", compiled(unordered), "*2 $4 -nan :1", "*2 :1 $3 nan", true},
	} {
		var replies [2]reply
		for i, text := range []string{c.a, c.b} {
			text = strings.ReplaceAll(text, " ", "\r\n") + "\r\n"
			var err error
			replies[i], err = readReply(bufio.NewReader(strings.NewReader(text)))
			if err != nil {
				t.Fatalf("%q: %v", text, err)
			}
		}
		if c.same(replies[0], replies[1]) != c.want {
			t.Errorf("%s of %q and %q: want %v", c.name, c.a, c.b, c.want)
		}
	}
}

// flags are the ones that the store knows, as Redis calls them.
var flags = map[string]store.Flags{
	"readonly": store.Reads, "write": store.Writes, "denyoom": store.MayGrow, "fast": store.Fast,
	"blocking": store.Blocks, "movablekeys": store.Movable, "noscript": store.NoScript,
}

// newRedis returns a server of the test's own.
func newRedis(t *testing.T) *redis {
	r, err := startRedis(t.Context())
	if errors.Is(err, errMissing) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.stop)
	return r
}

func TestSortAfterNumberOutOfRange(t *testing.T) {
	s := session{protocol: 2}
	for _, line := range []string{"sadd s 3 1", "zadd z 1e400 a", "sort s",
		"zadd z 1e-320 1", "sort z"} {
		s.commands = append(s.commands, command{bytes.Fields([]byte(line)), exact})
	}
	if d, err := compare([2]server{newRedis(t), &local{}}, s); err != nil || d != nil {
		t.Errorf("%v, %v", d, err)
	}
}

func TestCommandsAreDescribedAsInRedis(t *testing.T) {
	r := newRedis(t)
	all, err := r.ask([][]byte{[]byte("command")})
	if err != nil {
		t.Fatal(err)
	}
	for _, described := range all.items {
		info := described.items
		c := store.Lookup([]byte(info[0].text))
		if c == nil {
			continue
		}
		want := *c
		for _, named := range flags { // the others are the store's own
			want.Flags &^= named
		}
		for _, flag := range info[2].items {
			want.Flags |= flags[flag.text]
		}
		if want.Flags&(store.Reads|store.Writes) == 0 { // Redis does not say so of SELECT or XGROUP
			want.Flags |= c.Flags & (store.Reads | store.Writes)
		}
		if c.Name == "xadd" || strings.HasSuffix(c.Name, "claim") { // their cost has no bound
			want.Flags &^= store.Fast
		}
		for at, n := range []*int{1: &want.Arity, 3: &want.First, 4: &want.Last, 5: &want.Step} {
			if n != nil {
				*n, _ = strconv.Atoi(info[at].text)
			}
		}
		if got, want := fmt.Sprintf("%+v", *c), fmt.Sprintf("%+v", want); got != want {
			t.Errorf("%s\nin Redis:\n%s", got, want)
		}
	}
}

// Each shebang with each kind of script, below and above maxmemory.
func TestScriptFlagsAndFullStore(t *testing.T) {
	servers := [2]server{newRedis(t), &local{}}
	for _, first := range []string{"", "#!lua\n", "#!lua flags=\n", "#!lua flags=no-writes\r\n",
		"#!lua flags=allow-oom\n", "#!lua  flags=allow-stale,no-cluster flags=allow-oom\n",
		"#!lua flags=allow-cross-slot-keys,no-writes\n", "#!lua flags=x\n", "#!lua name=x\n",
		"#!lua flags=no-writes,\n", "#!js\n", "#!\n", "#!lua "} {
		s := session{protocol: 2}
		add := func(line string) {
			s.commands = append(s.commands, command{bytes.Split([]byte(line), []byte("|")), exact})
		}
		add("rpush|l|a|b")
		for _, limit := range []string{"1", "0"} {
			add("config|set|maxmemory|" + limit)
			for _, body := range []string{"return 1", "return redis.call('llen','l')",
				"return redis.call('rpush','l',redis.call('lpop','l'))",
				"redis.call('del','no') return redis.call('incr','n')",
				"redis.pcall('incr','n') return redis.call('incr','n')",
				"redis.call('publish','a','b') return redis.call('incr','n')"} {
				add("eval|" + first + body + "|0")
				add("incr|n")
				add("eval_ro|" + first + body + "|0")
				add("script|load|" + first + body + " ")
			}
		}
		if d, err := compare(servers, s); err != nil || d != nil {
			t.Errorf("%v, %v", d, err)
		}
	}
}
