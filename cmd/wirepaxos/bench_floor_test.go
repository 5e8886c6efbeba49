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
	for flags, want := range map[string]string{"": "2 replicas, 1 outstanding",
		" --batch off": "2 replicas, batch off", " --rate 2000": "late submit"} {
		status, stdout, stderr := runProgram(t, line(client+flags)...)
		if status != 0 || !strings.Contains(stdout, "the floor over udp, 2 replicas") ||
			!strings.Contains(stdout, want) {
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
	refused(t, line("client --id 1 --values 5"), "ends by time")
	refused(t, line("client"), "--id is missing")
	refused(t, strings.Fields("bench floor replica --peers 127.0.0.1"), "two addresses")
}
