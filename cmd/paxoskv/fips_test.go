package main

import (
	"strings"
	"testing"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
)

// Go's strict FIPS mode refuses SHA-1, by which scripts are named.
func TestScriptsInStrictFIPSMode(t *testing.T) {
	tier.System(t)
	t.Setenv("GODEBUG", "fips140=only")
	address, _ := startAlone(t, "--storage", "memory")
	stalltest.Await(t, "the store", func() bool { return ask(address, "PING") == "+PONG" })
	const name = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	if reply := ask(address, `SCRIPT LOAD "return 1"`); !strings.HasPrefix(reply, "$40") {
		t.Errorf("SCRIPT LOAD: %q", reply)
	}
	if reply := ask(address, "EVALSHA "+name+" 0"); !strings.HasPrefix(reply, ":1") {
		t.Errorf("EVALSHA: %q", reply)
	}
}
