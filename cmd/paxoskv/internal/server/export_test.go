package server

import (
	"strings"
	"testing"
)

const askExport = "REPLCONF capa eof rdb-only 1 => +OK"

// Only a client that wants nothing but a file gets one.
func TestExportRefusals(t *testing.T) {
	all := start(t, nil)
	all.dial(0).expect(`
		PSYNC ? -1 => -ERR no Redis can follow this store…
		REPLCONF capa eof capa psync2 => +OK
		SYNC => -ERR no Redis can follow this store…
		REPLCONF rdb-filter-only functions => -ERR Unrecognized REPLCONF option: rdb-filter-only
		REPLCONF capa => -ERR syntax error
		` + askExport + `
		MULTI => +OK
		SYNC => -ERR SYNC needs a connection without a transaction…
	`)
}

// Stalled exports block nobody, and their number is limited.
func TestStalledExports(t *testing.T) {
	all := start(t, nil).heavy()
	writer := all.dial(0)
	writer.expect("SETRANGE large 16777215 x => :16777216") // more than a socket holds
	var stalled []*client
	for range maxExports {
		c := all.dial(0)
		c.expect(askExport)
		c.send("SYNC")
		if line, _ := c.in.ReadString('\n'); !strings.HasPrefix(line, "$EOF:") {
			t.Fatalf("got %q", line)
		}
		stalled = append(stalled, c)
	}
	writer.expect("SET a 1 => +OK\n" + askExport + "\nSYNC => -ERR this replica writes 4 exports…")
	for _, c := range stalled {
		c.Close()
	}
	all.await(func() bool { return all.servers[0].exports.Load() == 0 })
}

// Without a quorum there is an export only of what the replica has, and only if that is asked for.
func TestExportWithoutQuorum(t *testing.T) {
	t.Parallel()
	all := start(t, nil)
	c := all.dial(0)
	c.expect("SET a value => +OK\n" + askExport)
	all.stop(1)
	all.stop(2)
	all.await(func() bool { return all.servers[0].quorum.lost() != nil })
	c.expect("SYNC => -CLUSTERDOWN …\nREADONLY => +OK")
	c.send("SYNC")
	var file strings.Builder
	if _, err := c.in.WriteTo(&file); err != nil || !strings.Contains(file.String(), "\x01a\x05value") {
		t.Errorf("got %q, %v", &file, err)
	}
}
