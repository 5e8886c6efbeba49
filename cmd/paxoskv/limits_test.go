package main

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

// The flags set the limits, and the defaults that --help names are the real ones.
func TestLongLimitFlags(t *testing.T) {
	tier.Long(t)
	address, _ := startAlone(t, "--maxclients", "99", "--idle-timeout", "10m")
	c := redistest.Dial(t, address)
	got := fmt.Sprint(c.Must("CONFIG GET maxclients timeout"))
	if got != "[maxclients 99 timeout 600]" {
		t.Errorf("CONFIG GET has %s", got)
	}
	for _, flag := range limitFlags[2:] {
		before := fmt.Sprint(c.Must("CONFIG GET " + flag[0]))
		c.MustPipe([]string{"CONFIG", "SET", flag[0], strings.Trim(flag[1], `"`)})
		if named := fmt.Sprint(c.Must("CONFIG GET " + flag[0])); named != before {
			t.Errorf("the default is %s, and the help says %s", before, named)
		}
	}
}

// Leaked connections leave a replica its descriptors, and the idle timeout ends the leak.
func TestLongLeakedConnections(t *testing.T) {
	tier.Long(t)
	address, p := startAlone(t)
	few := unix.Rlimit{Cur: 128, Max: 128}
	must(t, unix.Prlimit(p.Cmd.Process.Pid, unix.RLIMIT_NOFILE, &few, nil))
	c := redistest.Dial(t, address)
	await(t, "it takes writes", func() bool { return c.Do("SET", "a", "1") == "OK" })
	var last net.Conn
	for range 150 {
		var err error
		last, err = net.Dial("tcp", address)
		must(t, err)
		defer last.Close()
	}
	_ = last.SetDeadline(time.Now().Add(testTimeout))
	if got, _, err := kvtest.ReadReply(bufio.NewReader(last)); !strings.HasPrefix(got, "-ERR max") {
		t.Fatalf("the last client got %q, %v", got, err)
	}
	c.Must("SET a 2", "CONFIG SET timeout 1")
	await(t, "it has room", func() bool { return strings.Contains(p.Said(), "accepted again") })
	if said := p.Said(); strings.Count(said, "new clients are") != 2 ||
		!strings.Contains(said, "limit of 128 open files") || !strings.Contains(said, "87 were") {
		t.Errorf("the log is:\n%s", said)
	}
}
