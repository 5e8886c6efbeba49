package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

// Releases of Redis disagree on how an RDB file stores a stream's field of two lengths. An
// append-only file has no such field in its preamble, so any redis-server on the PATH loads it.
func TestExportOfDisputedFields(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	store := redistest.Dial(t, address)
	await(t, "the store has streams", func() bool { return store.Do("XLEN", "s") == int64(0) })
	field := strings.Repeat("x", 16378)
	store.Must("SET text 1", "XADD plain 1-1 f v", "SELECT 3")
	for id := 1; id <= 6; id++ {
		store.Must(fmt.Sprintf("XADD s %d-1 f %s", id, field))
	}
	store.Must("XADD s 7-1 "+field+" v", "XADD s 8-1 f "+strings.Repeat("y", 2097146),
		"XADD s 9-1 f v", "XGROUP CREATE s g 0", "XGROUP CREATE s late $",
		"XGROUP CREATECONSUMER s g idle", "XREADGROUP GROUP g c COUNT 5 STREAMS s >",
		"XCLAIM s g d 0 3-1", "XDEL s 4-1 9-1", "XTRIM s MINID 2-1",
		fmt.Sprint("PEXPIREAT s ", redistest.Far), "SELECT 0")
	// Commands cannot say when a consumer was seen. The other fields are those of later releases.
	varying := strings.Fields("seen-time active-time idmp-duration idmp-maxsize pids-tracked " +
		"iids-tracked iids-added iids-duplicates nacked-count")
	want := store.Describe(varying...)

	dir := t.TempDir()
	dump := filepath.Join(dir, "dump.rdb")
	exporting(t, dump, address).fails(`key "s" of database 3: entry 2-1 has a field`,
		"export with --aof")
	exporting(t, dump, address, "--aof").fails("name a file such as appendonly.aof")
	if _, err := os.Stat(dump); err == nil {
		t.Error("an export that failed has left a file")
	}
	file := filepath.Join(dir, "appendonly.aof")
	exporting(t, file, address, "--aof").succeeds("has 3 keys")
	content, err := os.ReadFile(file)
	must(t, err)
	if commands := strings.Index(string(content), "SELECT"); strings.Contains(
		string(content[:commands]), field) {
		t.Error("the preamble has a disputed field")
	}
	importing(t, file, address, "--flush").succeeds("has 3 keys")
	store.Has(want, varying...)
	redistest.Start(t, "--dir", dir, "--appendonly", "yes").Has(want, varying...)
}
