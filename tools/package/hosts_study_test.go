package main

import (
	"strings"
	"testing"
)

// The page's open loop runs on three hosts with five replicas, of which four share a loop.
func TestHostsInAnOpenLoop(t *testing.T) {
	line := manualLines(t, latencyPage, "### An open loop", 1)[0]
	h := newSSHHosts(t, "sshopen", 3, "")
	out := h.sh(h.desk, briefly+line+" --replicas 5 --rounds 1 --setups udp,floor --p99 1h "+
		"--duration 50ms --steps 1000,2000 --encrypted --set window=512 --mtu 1400 --core 0,-1,0")
	h.isClean()
	h.printed(out, "a: replica 1, core 0", "b: replica 2 . replica 3 . replica 4 . replica 5, not",
		"c: client 6, core 0", `highest rate with p99 ≤ 1h0m0s\n +UDP \(64 bytes\)`)
	sc := h.sweep("open")
	for _, p := range sc.Points {
		if p.Config.RatePerS == 0 || len(p.Nodes) != 3 {
			t.Errorf("%s ran on %d nodes with %+v", p.Name, len(p.Nodes), p.Config)
		}
	}
	for _, part := range sc.BySize() {
		if setups := part.Setups(); len(setups) != 2 || len(sc.Sizes) != 2 {
			t.Errorf("the sizes are %v, and one has the set-ups %+v", sc.Sizes, setups)
		}
	}
	const run = "open/runs/UDP-1024-bytes-round-1/"
	h.printed(h.sh(h.desk, "cat "+run+"cluster.toml "+run+"latency-2000-per-s.hlog"),
		"(?m)^window += 512", "(?m)^mtu += 1372", "HISTF") // without the headers of IP and UDP
	h.printed(h.sh(h.desk, "cat open/*UDP*1024*2000*.hgrm"), "Percentile")
	h.printed(h.sh(h.desk, "cat open/report/index.html"), "These nodes shared one loop",
		"<th>frames came by")
}

func TestHostsFailOver(t *testing.T) {
	line := manualLines(t, latencyPage, "### A failover", 1)[0]
	h := newSSHHosts(t, "sshover", 3, "")
	out := h.sh(h.desk, briefly+line+" --setups afxdp --kills 2 --rate 1000")
	h.isClean()
	h.printed(out, `Kill 2 of 2: no answer came for [\d.]+ ms`, "longest in its rejoin")
	sc := h.sweep("failover")
	if len(sc.Failovers) != 1 || len(sc.Failovers[0].Failovers) != 2 {
		t.Fatalf("the kills are %+v", sc.Failovers)
	}
	log := h.sh(h.desk, "cat failover/runs/*/a.log")
	if starts := strings.Count(log, "port: afxdp"); starts != 3 {
		t.Errorf("the leader has started %d times:\n%s", starts, log)
	}
	h.sh(h.desk, "test -s failover/report/plots/runs-timeline-1.svg")
}

func TestHostsSix(t *testing.T) {
	h := newSSHHosts(t, "sshroles", 6, "")
	out := h.sh(h.desk, shortRounds+"wirepaxos bench hosts a,b,c,d,e,f -i wp0 --rounds 1 "+
		"--setups afxdp,floor --batch off")
	h.isClean()
	h.printed(out, "c: acceptor 3", "d: proposer 4", "e: learner 5", "f: client 6",
		"These are the settings of that experiment")
	for _, p := range h.sweep("measured").Points {
		if p.Config.Batch != "off" || p.Runs[0].Values == 0 {
			t.Errorf("%s delivered %d values with %+v", p.Name, p.Runs[0].Values, p.Config)
		}
	}
}
