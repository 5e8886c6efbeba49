package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

// A store that is above its limit restores its own backup. Other sources that are too large, or
// that it would refuse, delete nothing.
func TestImportsAndMaxMemory(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t, "--max-memory", "100kb")
	c, backup := redistest.Dial(t, address), filepath.Join(t.TempDir(), "backup.rdb")
	importing(t, writeFile(t, "a", appendOnly("SET a 1")), address).succeeds() // awaits the level
	c.MustPipe([]string{"EVAL", "for i = 1, 9000 do redis.call('zadd', 'z', i, i) end " +
		"for i = 1, 2000 do redis.call('hset', i, 'f', ARGV[1]) end", "0", strings.Repeat("v", 99)})
	exporting(t, backup, address).succeeds("has 2002 keys")
	for _, before := range []string{"PING", "FLUSHALL"} {
		c.Must(before)
		importing(t, backup, address, "--flush").succeeds("has 2002 keys", "will refuse more data")
	}

	c.Must("FLUSHALL", "SET old 1", "CONFIG SET maxmemory 90kb")
	source := redistest.Start(t)
	source.Must("SETRANGE a 200000 x", "SETRANGE b 200000 x", "SETRANGE c 200000 x")
	grows := []string{"SETRANGE a 200000 x", "SET b 1"}
	for _, path := range []string{backup, source.Save(), "redis://" + source.Address,
		writeFile(t, "a", appendOnly(grows...))} {
		importing(t, path, address, "--flush").fails("its maxmemory is 0.1 MB", untouched)
	}
	importing(t, writeFile(t, "a", appendOnly("SET a 1", "LPOP a")), address, "--flush").
		fails("the store refuses LPOP", "WRONGTYPE", untouched)
	if got := fmt.Sprint(c.Must("KEYS *")); got != "[old]" {
		t.Errorf("the store has %s", got)
	}

	// What an append-only file overwrites takes no room, and loaded scripts stop no import.
	var overwrites []string
	for range 20 {
		overwrites = append(overwrites, "SET a "+strings.Repeat("x", 50_000))
	}
	c.Must("SCRIPT LOAD --" + strings.Repeat("x", 60_000))
	importing(t, writeFile(t, "a", appendOnly(overwrites...)), address, "--flush").
		succeeds("has 1 key ")
}

// A string that a command may not allocate is refused before anything is deleted. One that it may
// allocate is imported, although appending to it would exceed the budget.
func TestImportOfLargeStrings(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t, "--max-memory", "86mb")
	c, source := redistest.Dial(t, address), redistest.Start(t)
	await(t, "the budget follows maxmemory", func() bool {
		defer c.Must("FLUSHALL", "SET old 1")
		return strings.Contains(fmt.Sprint(c.Do("SETRANGE", "a", "70000000", "x")), "budget")
	})
	source.Must("SETRANGE a 70000000 x")
	importing(t, source.Save(), address, "--flush").fails(`key "a" needs 67.3 MB`, untouched)
	source.Must("DEL a", "SETRANGE a 52000000 x")
	importing(t, source.Save(), address, "--flush").succeeds("has 1 key ")
}
