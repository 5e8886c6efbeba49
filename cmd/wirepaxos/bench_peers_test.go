package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/tier"
)

// fakePeers is a script in place of the program that runs peers: good counts its runs in a file
// beside it and tells more from one to the next, poor fails.
const fakePeers = `#!/bin/sh
case "$1" in
list) echo '[{"name":"good","title":"Good","system":"Good v1","durable":"a disk","tls":true},
 {"name":"poor","title":"Poor","system":"Poor v1"},
 {"name":"away","title":"Away","system":"Away","missing":"it is not here"}]' ;;
good) [ "$2 $3 $4 $5 $6 $7 $8 $9" = "--outstanding 1 --size 64 --duration 250ms --warmup 50ms" ] ||
 exit 2
 echo "run $*" >> "$0.runs"; n=$(wc -l < "$0.runs")
 echo '{"name":"good","series":"Good","unlike":"the sky; all of it","config":{"system":"Good v1","outstanding":1,"value_size":64},
 "runs":[{"values":10,"values_per_s":'$n'000,"latency_us":{"p50":'$n'00}}]}' ;;
*) echo "it broke" >&2; exit 1 ;;
esac
`

// writeFake writes a script as a program of its own.
func writeFake(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(shortDir(t), "wirepaxos-peers")
	install(t, file(t, "script", text), path)
	return path
}

func TestBenchPeersRefuses(t *testing.T) {
	tier.System(t)
	t.Parallel()
	fake := writeFake(t, fakePeers)
	for words, want := range map[string]string{
		"--points (":                                "no regular expression",
		"--aims --durable":                          "leave out --durable",
		"--aims --size 99 --binary " + fake:         "there is none",
		"--points none --binary " + fake:            "no point has such a name",
		"--rows fast":                               "--rows fast does not exist: deployed",
		"--aims --acceptors 5":                      "for three replicas",
		"--encrypted --peers poor --binary " + fake: "it has no TLS",
		"--rounds 101":                              "want 1 to 100",
		"--size 7":                                  "want 8 to 65536",
		"--size 64,65537":                           "want 8 to 65536",
		"--mtu 9001":                                "--mtu 9001: want 1500 to 9000",
		"--outstanding 0":                           "want 1 to 256",
		"--outstanding 300":                         "a multiple of 256",
		"--duration -1s":                            "positive times",
		"--binary /dev/null":                        "make peers",
		"--peers nobody --binary " + fake:           "no such peer: there are good, poor, away",
		"--peers away --binary " + fake:             "it is not here",
		"--durable --peers poor --binary " + fake:   "in memory only",
		"--binary /bin/true":                        "does not list its peers",
	} {
		if status, _, stderr := runProgram(t, append([]string{"bench", "peers"},
			strings.Fields(words)...)...); status != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit status %d, %q, want 2 and %q", words, status, stderr, want)
		}
	}
}

// Everyone runs in every round; what fails is told and the rest is measured all the same.
func TestLongBenchPeersInTurn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	json, fake := filepath.Join(shortDir(t), "suite.json"), writeFake(t, fakePeers)
	p := launch(t, "bench", "peers", "--binary", fake, "--outstanding", "1",
		"--size", "64", "--rounds", "2", "--duration", "250ms",
		"--warmup", "50ms", "--mtu", "3000", "--json", json)
	if got := p.status(); got != 1 || !strings.Contains(p.Stderr.String(), " of the runs") {
		t.Errorf("exit status %d: %s", got, p.Stderr.String())
	}
	p.leavesNothing()
	out := strings.Join(strings.Fields(p.Stdout.String()), " ")
	own, series := 3, []string{"kernel UDP, replicas", "kernel UDP, packed", "kernel UDP, floor"}
	over := "all systems are on the loopback"
	if netlab.Supported() == nil {
		own, series = 6, []string{"AF_XDP, replicas", "kernel UDP, replicas", "AF_XDP, packed",
			"kernel UDP, packed", "AF_XDP, floor", "kernel UDP, floor"}
		over = "udp on veth (joined by a kernel bridge, MTU 3000)"
		runs, _ := os.ReadFile(fake + ".runs")
		if !strings.Contains(string(runs), "--mtu 3000") {
			t.Errorf("the peer is not told of the links: %s", runs)
		}
	}
	for _, want := range []string{
		"Away is not in the comparison: it is not here", "it broke",
		"* Good: the sky; all of it",
		fmt.Sprintf("%d/%d", 2*(own+2), 2*(own+2)), over,
		"1: p50 / etcd/raft, AF_XDP not measured", "of floor", "the bytes of one value in 16",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it does not say %q:\n%s", want, out)
		}
	}
	s, err := bench.ReadSuite(json)
	if err != nil {
		t.Fatal(err)
	}
	points := s.Scenarios[0].Points
	if len(s.Scenarios) != 2 || s.Scenarios[0].Name != "peers" ||
		s.Scenarios[0].X != "outstanding" || len(points) != own+2 {
		t.Fatalf("%+v", s.Scenarios)
	}
	checkEntrants(t, points, series)
}

// checkEntrants checks the points of our series, and of the fake's two peers.
func checkEntrants(t *testing.T, points []bench.Point, series []string) {
	t.Helper()
	own := len(series)
	for i, name := range append(series, "Good", "Poor") {
		q := &points[i]
		if q.Series != name || (name == "Poor") != (q.Failed != "") ||
			(name == "Poor") != (len(q.Runs) == 0) {
			t.Errorf("point %d: %+v", i, q)
		}
		for k, r := range q.Runs {
			if r.Round != k+1 || r.ValuesPerS <= 0 || r.LatencyUs.P50 <= 0 || len(r.Problems) > 0 ||
				q.Config.System == bench.FloorSystem && r.Costs.CPUS <= 0 {
				t.Errorf("%s: %+v", name, r)
			}
		}
		if want := strings.ToLower(name) + "-1"; i >= own && q.Name != want ||
			name == "kernel UDP, packed" && q.Name != "udp-1" || (i == own) != (name == "Good") {
			t.Errorf("name %s", q.Name)
		}
		if q.Config.Outstanding != 1 || q.Config.ValueSize != 64 {
			t.Errorf("%s: %+v", name, q.Config)
		}
	}
	if good := points[own].Over(
		func(r *bench.Run) float64 { return r.ValuesPerS }); good.Min != 1000 || good.Max != 2000 ||
		points[own].Unlike != "the sky; all of it" {
		t.Errorf("good: %+v", points[own])
	}
}

func TestBenchPeersInterrupted(t *testing.T) {
	tier.System(t)
	t.Parallel()
	fake := writeFake(t, strings.Replace(fakePeers, "good) [",
		"good) echo $$ > pid; exec sleep 60; [", 1))
	p := newProgram(t, "bench", "peers", "--binary", fake, "--peers", "good",
		"--points", "good", "--outstanding", "1", "--size", "64", "--quick", "--duration", "100ms",
		"--warmup", "50ms")
	p.Cmd.Dir = shortDir(t)
	p.Start()
	var pid int
	eventually(t, "the peer runs", func() bool {
		text, err := os.ReadFile(filepath.Join(p.Cmd.Dir, "pid"))
		n, _ := fmt.Sscan(string(text), &pid)
		return err == nil && n == 1
	}, p.Stdout.String)
	p.signal(syscall.SIGINT)
	if got := p.status(); got != 1 || !strings.Contains(p.Stderr.String(), "interrupted") {
		t.Errorf("exit status %d: %s", got, p.Stderr.String())
	}
	if syscall.Kill(pid, 0) == nil {
		t.Error("the peer still runs")
	}
	p.leavesNothing()
}

// As deployed our own runs have logs and a key, and the floor has a disk.
func TestLongBenchPeersDurable(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if sys.Volatile(os.TempDir()) {
		t.Skipf("needs %s on a disk", os.TempDir())
	}
	fake := writeFake(t, fakePeers)
	s, _ := benched(t, "peers", "--binary", fake, "--peers", "good", "--durable",
		"--encrypted", "--mtu", "1500", "--points", "udp|good", "--outstanding", "1",
		"--size", "64", "--rounds", "1", "--duration", "250ms", "--warmup", "50ms")
	points := s.Scenarios[0].Points
	for _, p := range points[:len(points)-1] {
		if c := &p.Config; c.Storage != "wal" || c.Encrypted != (c.System == "wirepaxos") {
			t.Errorf("%s: %+v", p.Name, c)
		}
	}
	runs, _ := os.ReadFile(fake + ".runs")
	if s.Scenarios[0].Name != "peers-durable" || len(points) != 4 ||
		s.Scenarios[len(s.Scenarios)-1].Aims[0].Bound != 0.6 ||
		!strings.Contains(string(runs), "--durable=true --encrypted=true") {
		t.Errorf("%+v\n%s", s.Scenarios, runs)
	}
}

// The real thing, built from its sources: where go has all modules at hand.
func TestLongBenchPeersBuilds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("go"); err != nil {
		t.Skipf("needs the go command: %v", err)
	}
	list := exec.Command("go", "list", "-deps", "./...")
	list.Dir, list.Env = filepath.Join("..", "..", "bench/peers"),
		append(os.Environ(), "GOPROXY=off")
	buildtest.Run(t, list) // `make peers` fills the module cache
	cache := t.TempDir()
	p := newProgram(t, "bench", "peers", "--peers", "etcd", "--outstanding", "8",
		"--size", "64", "--rounds", "1", "--quick", "--duration", "200ms", "--open",
		"--points", "udp-replicas|etcd")
	p.Cmd.Env = append(p.Cmd.Env, "XDG_CACHE_HOME="+cache, "GOPROXY=off",
		"GOCACHE="+goEnvironment(t, "GOCACHE"))
	p.Start()
	p.EndsWithin(20 * time.Minute) // a build of it all
	if got := p.status(); got != 0 {
		t.Fatalf("exit status %d:\n%s\n%s", got, p.Stdout.String(), p.Stderr.String())
	}
	for _, want := range []string{"Building wirepaxos-peers", `\* etcd/raft: one RawNode`,
		`1/1 etcd-8 +[\d,]+/s  p50 .* µs`, `peers-open 1/1 etcd +[\d,]+/s`} {
		if !regexp.MustCompile(want).MatchString(p.Stdout.String()) {
			t.Errorf("it does not say %q:\n%s", want, p.Stdout.String())
		}
	}
	if _, err := os.Stat(filepath.Join(cache, "wirepaxos", "wirepaxos-peers")); err != nil {
		t.Error("it is not in the cache directory")
	}
}

func goEnvironment(t *testing.T, name string) string {
	t.Helper()
	output, err := exec.Command("go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(output))
}
