package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// asProgram in the environment makes this test binary the program. Nodes do not need it.
const asProgram = "WIREPAXOS_PEERS_AS_PROGRAM"

// testBound is how long a test waits for any one thing before it fails. Machines under test are
// slow and shared.
const testBound = 5 * time.Minute

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "node" || os.Getenv(asProgram) != "") {
		os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// Every value comes back, all of them are in the histogram, and nothing is left behind: with each
// peer, in memory with TLS in a lab, and on a disk on the loopback.
func TestLongPeers(t *testing.T) {
	tier.Long(t)
	for i := range libraries {
		for _, durable := range []bool{false, true} {
			p := &libraries[i]
			t.Run(p.name+map[bool]string{true: "-durable"}[durable], func(t *testing.T) {
				dir := t.TempDir()
				var out, complaints bytes.Buffer
				mtu := "0"
				if !durable && rig.NoLab() == nil {
					netlab.Need(t)
					mtu = "9000"
				}
				status := run([]string{
					p.name, "--outstanding", "8", "--size", "100", "--warmup", "50ms", "--duration",
					"300ms", "--dir", dir, "--mtu", mtu,
					"--durable=" + strconv.FormatBool(durable),
					"--encrypted=" + strconv.FormatBool(!durable),
				}, nil, &out, &complaints)
				if status != 0 {
					t.Fatalf("exit status %d: %s", status, complaints.String())
				}
				checkPoint(t, p, out.Bytes(), durable)
				hosts, _ := filepath.Glob("/run/netns/wp-peers" + strconv.Itoa(os.Getpid()) + "-*")
				if left, err := os.ReadDir(dir); err != nil || len(left)+len(hosts) != 0 {
					t.Errorf("left behind: %v, %v, %v", left, hosts, err)
				}
			})
		}
	}
}

func TestEtcdOverLinks(t *testing.T) {
	netlab.Need(t)
	var out, complaints bytes.Buffer
	status := run([]string{"etcd", "--warmup", "50ms", "--duration", "200ms", "--links",
		`{"Link":{"RTT":20000000}}`, "--encrypted", "--acceptors", "5"}, nil, &out, &complaints)
	var point bench.Point
	if err := json.Unmarshal(out.Bytes(), &point); err != nil {
		t.Fatalf("exit status %d: %s", status, complaints.String())
	}
	if r := &point.Runs[0]; r.LatencyUs.P50 < 20_000 || len(r.Figures) == 0 {
		t.Errorf("at a round trip of 20 ms: a median of %v µs, and %v", r.LatencyUs.P50, r.Figures)
	}
}

func checkPoint(t *testing.T, p *peer, text []byte, durable bool) {
	t.Helper()
	var point bench.Point
	if err := json.Unmarshal(text, &point); err != nil || len(point.Runs) != 1 {
		t.Fatalf("no point with one run: %v\n%s", err, text)
	}
	r := &point.Runs[0]
	h, err := hdrhistogram.Decode([]byte(r.HistogramV2))
	if err != nil {
		t.Fatal(err)
	}
	if r.Values == 0 || uint64(h.TotalCount()) != r.Values || len(r.Problems) > 0 ||
		r.DurationS < 0.3 || r.LatencyUs.P50 <= 0 || r.ValuesPerS <= 0 {
		t.Errorf("%d values, %d in the histogram, in %v s, p50 %v, problems %q", r.Values,
			h.TotalCount(), r.DurationS, r.LatencyUs.P50, r.Problems)
	}
	if c := &r.Costs; c.Values != r.Values || c.CPUS <= 0 || c.Voluntary <= 0 ||
		c.Allocations <= 0 || c.AllocatedBytes <= 0 || c.Syscalls != -1 {
		t.Errorf("costs %+v", c)
	}
	if c := &point.Config; c.Outstanding != 8 || c.ValueSize != 100 ||
		c.Storage != p.storage(durable) || !strings.HasPrefix(c.System, p.title+" v") {
		t.Errorf("config %+v", c)
	}
	if point.Series != p.title || !strings.Contains(point.Unlike, p.unlike) {
		t.Errorf("series %q, unlike %q", point.Series, point.Unlike)
	}
}

func TestRefuses(t *testing.T) {
	for words, want := range map[string]string{
		"":                        "name a peer",
		"paxos":                   `no peer is called "paxos"`,
		"etcd --outstanding 0":    "want 1 to",
		"etcd --size 7":           "want 8 to",
		"etcd --duration 0s":      "positive times",
		"etcd more":               `"more" is not a flag`,
		"etcd --no-such-flag":     "flag provided but not defined",
		"node":                    "only the runner starts nodes",
		"libpaxos --durable=true": "is not on PATH",
	} {
		t.Run(words, func(t *testing.T) {
			t.Setenv("PATH", t.TempDir())
			var out, complaints bytes.Buffer
			if status := run(strings.Fields(words), strings.NewReader(""), &out,
				&complaints); status != 2 || !strings.Contains(complaints.String(), want) {
				t.Errorf("exit status %d, %q, want 2 and %q", status, complaints.String(), want)
			}
		})
	}
}

func TestList(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var out bytes.Buffer
	if status := run([]string{"list"}, nil, &out, &out); status != 0 {
		t.Fatalf("exit status %d: %s", status, out.String())
	}
	var list []listed
	if err := json.Unmarshal(out.Bytes(), &list); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, p := range list {
		names = append(names, p.Name)
		if (p.Missing != "") != (p.Name == libpaxosName) || p.Memory == "" {
			t.Errorf("%+v", p)
		}
	}
	if got := strings.Join(names, " "); got != "etcd hashicorp dragonboat libpaxos" {
		t.Errorf("names %s", got)
	}
}

// began is the program with a run that has begun to write, or has nodes at least.
func began(t *testing.T, dir string) (p *systemtest.Process, nodes []int) {
	t.Helper()
	p = systemtest.Start(t, systemtest.Self(asProgram+"=1", "etcd", "--durable", "--dir", dir,
		"--duration", "1m"))
	stalltest.Poll{Pause: 10 * time.Millisecond}.Await(t, "four nodes run", func() bool {
		nodes = children(t, p.Cmd.Process.Pid)
		return len(nodes) == 4
	})
	return p, nodes
}

func children(t *testing.T, pid int) (list []int) {
	t.Helper()
	files, err := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/children")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // that thread is gone
		}
		for _, word := range strings.Fields(string(text)) {
			child, err := strconv.Atoi(word)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, child)
		}
	}
	return list
}

// gone waits until processes have ended.
func gone(t *testing.T, pids []int) {
	t.Helper()
	for _, pid := range pids {
		stalltest.Await(t, fmt.Sprint("process ", pid, " ends"),
			func() bool { return syscall.Kill(pid, 0) != nil })
	}
}

func TestInterrupted(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		dir := t.TempDir()
		p, nodes := began(t, dir)
		p.Signal(signal)
		if got := p.ExitCode(); got != 1 || !strings.Contains(p.Said(), "interrupted") {
			t.Errorf("%v: exit status %d: %s", signal, got, p.Said())
		}
		gone(t, nodes)
		if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
			t.Errorf("%v: left behind: %v, %v", signal, left, err)
		}
	}
}

// The kernel ends the nodes of a runner that is killed.
func TestKilled(t *testing.T) {
	p, nodes := began(t, t.TempDir())
	if err := p.Cmd.Process.Kill(); err != nil { // the runner alone
		t.Fatal(err)
	}
	_ = p.Wait()
	gone(t, nodes)
}

func TestNodeDies(t *testing.T) {
	dir := t.TempDir()
	p, nodes := began(t, dir)
	if err := syscall.Kill(nodes[0], syscall.SIGKILL); err != nil { // the runner ends the others
		t.Fatal(err)
	}
	if got := p.ExitCode(); got != 1 || !strings.Contains(p.Said(), "has ended") {
		t.Errorf("exit status %d: %s", got, p.Said())
	}
	gone(t, nodes)
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
