package main

import (
	"strings"
	"testing"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// initialise runs "acceptor init" and returns the line that it prints.
func initialise(t *testing.T, state string) string {
	t.Helper()
	status, line, stderr := runProgram(t, "acceptor", "init", "--state-dir", state)
	if status != 0 || !strings.HasPrefix(line, `identity = "0x`) ||
		strings.Count(line, "\n") != 1 || !strings.Contains(stderr, "[[node]]") {
		t.Fatalf("status %d: %q, %q", status, line, stderr)
	}
	return line
}

// A cluster that people put together by hand, from a file without identities: every process runs,
// says what is missing, and names the command. What that prints makes the cluster go.
func TestClusterByHand(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	var bare strings.Builder
	for line := range strings.Lines(string(b.File.Encode())) {
		if !strings.HasPrefix(line, "identity") {
			bare.WriteString(line)
		}
	}
	b.rewrite(bare.String())
	status, told, _ := runProgram(t, "cluster", "check", rig.FileIn(b.Dir))
	if status != 0 || strings.Count(told, "`wirepaxos acceptor init`") != 3 {
		t.Errorf("status %d:\n%s", status, told)
	}
	b.startAll()
	for id := uint16(1); id <= 3; id++ {
		b.tells(id, "names no identity for node")
		b.tells(id, "run `wirepaxos acceptor init --state-dir "+b.state()+"`")
	}
	b.tells(4, "no quorum is left: 2 acceptors do not vote; `wirepaxos status` of each says why")
	for _, q := range b.Processes {
		b.stop(q.Nodes[0])
	}

	text := bare.String()
	for _, id := range []string{"id        = 1\n", "id        = 2\n", "id        = 3\n"} {
		text = strings.Replace(text, id, id+initialise(t, b.state()), 1)
	}
	b.rewrite(text)
	b.startAll()
	b.goesOn("the acceptors have identities")
	b.agree()
}

// A start that fails for a flag costs an acceptor nothing.
func TestVoteOutlivesATypo(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	for _, typo := range [][]string{{"--control", "/nonexistent/s"}, {"--core", "4000"}} {
		refused(t, append([]string{"acceptor", "--config", rig.FileIn(b.Dir), "--id", "1",
			"--state-dir",
			b.state()}, typo...), typo[1])
	}
	b.startAll()
	b.goesOn("the start")
	if !b.status(1).Acceptors[0].Votes {
		t.Errorf("acceptor 1 does not vote: %s", b.told[b.nodes[1]].String())
	}
}
