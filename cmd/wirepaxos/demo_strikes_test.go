package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
)

// readReport reads what a command wrote with --json.
func readReport(t *testing.T, path string) (r bench.Report) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// kept checks that nothing was lost, duplicated or reordered, and that each fault is reported.
func kept(t *testing.T, r *bench.Report, stdout string) {
	t.Helper()
	if r.Lost != 0 || r.Duplicated != 0 || r.Reordered != 0 || !r.Equal || len(r.Problems) > 0 ||
		r.Values == 0 || r.Unanswered > 0 {
		t.Errorf("lost %d, doubled %d, reordered %d, equal %v, %d values, %d unanswered: %v",
			r.Lost, r.Duplicated, r.Reordered, r.Equal, r.Values,
			r.Unanswered, r.Problems)
	}
	if killed := r.Kills + r.AcceptorKills; r.Restarts < killed ||
		r.AllKills == 0 && r.Restarts != killed ||
		len(r.Failovers) != killed+r.AllKills+r.Pauses+r.DiskHangs {
		t.Errorf("%d leaders and %d acceptors killed, %d pauses, %d restarts, %d failovers",
			r.Kills, r.AcceptorKills, r.Pauses, r.Restarts, len(r.Failovers))
	}
	for i := range r.Failovers {
		e := &r.Failovers[i]
		if !strings.Contains(stdout, e.String()) {
			t.Errorf("%q is missing in:\n%s", e.String(), stdout)
		}
		if e.How == bench.DiskHung {
			continue
		}
		if e.Role != bench.RoleProposer {
			if e.VotesMs <= 0 {
				t.Errorf("an acceptor: %+v", e)
			}
			continue
		}
		// On a busy machine another proposer may have taken over just before the kill.
		if e.How == "killed" && (e.Node == e.Next && e.LeadsMs > 0 || e.Ballot == e.NextBy ||
			e.ValueMs < e.LeadsMs || e.ValueMs < e.FirstMs) {
			t.Errorf("a failover: %#v", e)
		}
	}
	if f := &r.FailoverMs; f.Min > f.Median || f.Median > f.P90 || f.P90 > f.Max ||
		f.Max <= 0 && r.Kills+r.Pauses > 0 {
		t.Errorf("outages in short: %+v", f)
	}
}

// struck runs the demo with injected faults under load, and checks the result. On a busy machine
// each fault takes long: if there were too few, it runs again for longer.
func struck(t *testing.T, duration time.Duration, flags string,
	enough func(r *bench.Report) bool) bench.Report {
	t.Helper()
	netlab.Need(t)
	out := filepath.Join(t.TempDir(), "r.json")
	for ; ; duration *= 3 {
		args := fmt.Sprintf("demo --json %s --duration %v --warmup 100ms %s", out, duration, flags)
		status, stdout, stderr := runProgram(t, strings.Fields(args)...)
		if status != 0 || stderr != "" {
			t.Fatalf("status %d\n%s\n%s", status, stdout, stderr)
		}
		r := readReport(t, out)
		if kept(t, &r, stdout); enough(&r) || duration > time.Minute || t.Failed() {
			return r
		}
	}
}

// The demo kills and pauses leaders under load, and nothing is lost by it.
func TestLongDemoTakesLeadersAway(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runs := []string{
		"--kill-leader-every 1200ms --pause-leader-every 1s --link udp4",
		"--kill-leader-every 1s --drop 0.05 --leader-timeout 30ms",
		"--kill-leader-every 1s --learners 2 --layout proposers-apart",
		"--kill-leader-every 1s --transport udp --layout process-per-role --outstanding 32"}
	for _, flags := range runs {
		t.Run(strings.ReplaceAll(flags, " ", ""), func(t *testing.T) {
			enough := func(r *bench.Report) bool {
				return r.Kills > 0 && (r.Pauses > 0 || !strings.Contains(flags, "--pause"))
			}
			r := struck(t, 3500*time.Millisecond, "--proposers 3 "+flags, enough)
			if !enough(&r) {
				t.Errorf("%d kills, %d pauses", r.Kills, r.Pauses)
			}
			if want := layoutIn(flags, rig.LayoutReplicas); r.Layout != want {
				t.Errorf("layout %s, want %s", r.Layout, want)
			}
		})
	}
}

// layoutIn returns the layout that flags name, or the default.
func layoutIn(flags, usual string) string {
	_, name, _ := strings.Cut(flags, "--layout ")
	name, _, _ = strings.Cut(name, " ")
	return or(name, usual)
}

// The demo kills one acceptor after the other under load, a majority of them in all. They vote
// again, and nothing is lost by it.
func TestLongDemoKillsAcceptors(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runs := []string{"--storage wal --transport udp --outstanding 32 --learners 2",
		"--storage wal --drop 0.05 --size 3000",
		"--storage wal --proposers 3 --kill-leader-every 700ms --leader-timeout 30ms",
		"--proposers 3 --learners 3", "--layout process-per-role",
		"--transport udp --proposers 2 --kill-leader-every 900ms --outstanding 32"}
	for _, flags := range runs {
		t.Run(strings.ReplaceAll(flags, " ", ""), func(t *testing.T) {
			killed := map[uint16]bool{}
			r := struck(t, 6*time.Second, "--kill-acceptor-every 300ms "+flags,
				func(r *bench.Report) bool {
					for _, e := range r.Failovers {
						killed[e.Node] = killed[e.Node] || e.Role == bench.RoleAcceptor
					}
					return killed[1] && killed[2]
				})
			if !killed[1] || !killed[2] || r.Voting != 3 ||
				r.Layout != layoutIn(flags, rig.LayoutReplicas) ||
				strings.HasPrefix(r.Storage, "wal") != strings.Contains(flags, "wal") {
				t.Errorf("acceptors killed: %v, %d vote, layout %s, storage %s", killed, r.Voting,
					r.Layout, r.Storage)
			}
		})
	}
}

// The demo kills all servers at once under load. Everything that a client was told is still there.
func TestLongDemoKillsAll(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runs := []string{"--outstanding 64",
		"--transport udp --size 3000", "--layout process-per-role --batch frame"}
	for _, flags := range runs {
		t.Run(strings.ReplaceAll(flags, " ", ""), func(t *testing.T) {
			r := struck(t, 5*time.Second, "--storage wal --proposers 2 --learners 2 "+
				"--kill-all-every 500ms "+flags,
				func(r *bench.Report) bool { return r.AllKills > 0 })
			if r.AllKills == 0 {
				t.Error("nothing was killed")
			}
		})
	}
}

// The demo lets one disk after the other hang under load. Values go on, and nothing is lost by it.
func TestLongDemoHangsDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	r := struck(t, 8*time.Second, "--storage wal --transport udp --outstanding 32 --learners 3 "+
		"--hang-disk-every 500ms", func(r *bench.Report) bool { return r.DiskHangs > 0 })
	if r.DiskHangs == 0 || r.DiskHangs != len(r.Failovers) || r.DiskStallMs.Max <= 0 ||
		r.Failovers[0].Role != bench.RoleAcceptor {
		t.Errorf("%d disks hung: %+v", r.DiskHangs, r.Failovers)
	}
}

// The logs of a demo stay in the directory that was named: one for each of three nodes.
func TestDemoKeepsLogs(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	status, stdout, stderr := runProgram(t, "demo", "--transport", "mem", "--storage", "wal",
		"--layout", "packed", "--state-dir", dir, "--values", "500", "--warmup", "10ms")
	if status != 0 || !strings.Contains(stdout, " log inspect "+dir) {
		t.Errorf("status %d\n%s\n%s", status, stdout, stderr)
	}
	status, stdout, stderr = runProgram(t, "log", "verify", dir)
	if status != 0 || strings.Count(stdout, ": sound, ") != 3 {
		t.Errorf("status %d\n%s\n%s", status, stdout, stderr)
	}
}

// The bench kills as often as it is told, and ends with the histogram.
func TestLongBenchFailover(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runs := []string{"--transport afxdp",
		"--transport udp", "--transport udp --layout replicas"}
	for _, flags := range runs {
		t.Run(strings.ReplaceAll(flags, " ", ""), func(t *testing.T) {
			netlab.Need(t)
			out := t.TempDir()
			const kills = 3
			status, stdout, stderr := runProgram(t, append([]string{"bench", "failover",
				"--kills", "3", "--leader-timeout", "20ms", "--heartbeat", "2ms",
				"--json", filepath.Join(out, "r.json"), "--hgrm", filepath.Join(out, "r.hgrm")},
				strings.Fields(flags)...)...)
			if status != 0 || stderr != "" {
				t.Fatalf("status %d\n%s\n%s", status, stdout, stderr)
			}
			r := readReport(t, filepath.Join(out, "r.json"))
			kept(t, &r, stdout)
			if r.Kills != kills || r.Layout != layoutIn(flags, rig.LayoutProposersApart) ||
				r.LeaderTimeoutMs != 20 || r.LeadsMs.Max <= 0 ||
				r.HeartbeatMs != 2 || r.Idle == "" {
				t.Errorf("%d kills, layout %s, leader timeout %v ms, idle %q", r.Kills, r.Layout,
					r.LeaderTimeoutMs, r.Idle)
			}
			for _, want := range []string{"3 killed with -9, 0 paused, 3 restarts",
				"to the next delivered value, from", "another proposer leads",
				"nothing lost, doubled or reordered"} {
				if !strings.Contains(stdout, want) {
					t.Errorf("%q is missing in:\n%s", want, stdout)
				}
			}
			if b, err := os.ReadFile(filepath.Join(out, "r.hgrm")); err != nil ||
				!strings.Contains(string(b), "TotalCount") {
				t.Errorf("no histogram: %v %q", err, b)
			}
		})
	}
}

// Ctrl-C while a leader is dead or alive ends with status 1 and leaves nothing.
func TestLongBenchFailoverInterrupted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	netlab.Need(t)
	for _, after := range []string{"the leader is killed", "   1 of 1000"} {
		p := begin(t, "bench", "failover", "--kills", "1000")
		p.shows(after)
		p.signal(syscall.SIGINT)
		if status := p.status(); status != 1 && status != 2 {
			t.Errorf("status %d:\n%s", status, p.Stderr.String())
		}
		p.leavesNothing()
	}
}
