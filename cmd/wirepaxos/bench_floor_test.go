package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// Over UDP the replicas serve clients that they do not list, one after another, until a signal.
func TestBenchFloorOverUDP(t *testing.T) {
	tier.System(t)
	t.Parallel()
	port, err := cluster.FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	line := func(words string) []string {
		return strings.Fields(fmt.Sprintf("bench floor %s --peers 127.0.0.1:%d,127.0.0.1:%d",
			words, port, port+1))
	}
	const client = "client --id 1 --bind 127.0.0.1 --duration 50ms --warmup 0s --size 4096"
	status, _, stderr := runProgram(t, line(client+" --ready 100ms")...)
	if status != 1 || !strings.Contains(stderr, fmt.Sprintf(":%d) does not answer", port)) {
		t.Errorf("without replicas: status %d, %s", status, stderr)
	}
	replicas := []*program{begin(t, line("replica --id 1")...), begin(t, line("replica --id 2")...)}
	for range 2 {
		status, stdout, stderr := runProgram(t, line(client)...)
		if status != 0 || !strings.Contains(stdout, "the floor over udp, 2 replicas") {
			t.Errorf("status %d\n%s\n%s", status, stdout, stderr)
		}
	}
	if saved := interrupted(t, "", line(client+" --duration 1h")...); !hasValues(saved) {
		t.Errorf("Ctrl-C leaves %s", saved)
	}
	for _, p := range replicas {
		p.signal(syscall.SIGTERM)
		if p.status() != 0 {
			t.Errorf("a replica ends with %s", p.Stderr.String())
		}
	}
	refused(t, line("client --id 1 --rate 5"), "closed loop")
	refused(t, line("client"), "--id is missing")
	refused(t, strings.Fields("bench floor replica --peers 127.0.0.1"), "two addresses")
}
