package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/wait"
)

// libpaxos is not linked: its sample programs are run, if they are on PATH. Their client is a
// closed loop too, and prints a line a second.
const (
	libpaxosName   = "libpaxos"
	libpaxosTitle  = "libpaxos (C)"
	libpaxosUnlike = "its sample replica, and its sample client, which is a learner too and " +
		"tells no percentiles: p50 is the mean, in whole microseconds"
)

var libpaxosPrograms = []string{"replica", "client"}

// libpaxosMissing returns why libpaxos cannot be run; "" if it can. Other programs may have these
// names, so it also checks the client's flags.
func libpaxosMissing() string {
	for _, name := range libpaxosPrograms {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Sprintf("libpaxos' sample program %q is not on PATH: bench/peers/README.md "+
				"says how to build it", name)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerBound)
	defer cancel()
	help, _ := exec.CommandContext(ctx, "client", "--help").CombinedOutput() // its exit status is 1
	if !bytes.Contains(help, []byte("--proposer-id")) {
		return `the program "client" on PATH is not libpaxos' sample`
	}
	return ""
}

func listLibpaxos() listed {
	return listed{
		Name: libpaxosName, Title: libpaxosTitle, System: libpaxosTitle, Missing: libpaxosMissing(),
		Memory: "memory",
	}
}

// measureLibpaxos runs the replicas and the client.
func measureLibpaxos(ctx context.Context, cfg *runConfig) (*bench.Point, error) {
	if missing := libpaxosMissing(); missing != "" {
		return nil, errors.New(missing)
	}
	if cfg.durable || cfg.encrypted || cfg.Rate != 0 {
		return nil, errors.New("libpaxos is run in memory only, in a closed loop without TLS: " +
			"leave out --durable, --encrypted and --rate")
	}
	began := bench.ReadCPUTimes()
	text, busy, err := libpaxosRun(ctx, cfg)
	if err != nil {
		return nil, failure{err}
	}
	run, err := parseLibpaxos(text, int(math.Ceil(cfg.Warmup.Seconds())))
	if err != nil {
		return nil, failure{err}
	}
	run.Costs.CPUS = busy * run.DurationS
	run.StealPercent = bench.StealSince(began)
	return &bench.Point{
		Name: libpaxosName, Series: libpaxosTitle, Unlike: libpaxosUnlike, Runs: []bench.Run{*run},
		Config: cfg.config(libpaxosTitle, "memory"),
	}, nil
}

// libpaxosRun runs all programs. It returns the output that the client writes on exit, and the
// number of cores that the programs kept busy after the warm-up.
func libpaxosRun(ctx context.Context, cfg *runConfig) (text string, busy float64, err error) {
	c := &cluster{}
	defer func() { err = errors.Join(err, c.end()) }()
	c.network, err = newNetwork(ctx, cfg)
	if err != nil {
		return "", 0, err
	}
	c.dir, err = os.MkdirTemp("", "wirepaxos-peers-")
	if err != nil {
		return "", 0, err
	}
	conf := filepath.Join(c.dir, "paxos.conf")
	if err := os.WriteFile(conf, libpaxosConf(c.addresses), 0o600); err != nil {
		return "", 0, err
	}
	var out bytes.Buffer
	var pids []int
	var client *rig.Child
	for id := 1; id <= c.clientID(); id++ {
		cmd := exec.Command("replica", strconv.Itoa(id-1), conf)
		if id == c.clientID() {
			wait.Sleep(ctx, libpaxosConnects)
			cmd = exec.Command("client", conf, "-o", strconv.Itoa(cfg.Outstanding), "-v",
				strconv.Itoa(cfg.Size), "-p", "0")
			cmd.Stdout = &out
		}
		cmd.Dir = c.dir
		client, err = c.network.start(id, cmd)
		if err != nil {
			return "", 0, err
		}
		c.processes = append(c.processes, &process{Child: client})
		pids = append(pids, cmd.Process.Pid)
	}
	seconds := func(d time.Duration) time.Duration {
		return (d + time.Second - 1).Truncate(time.Second)
	}
	wait.Sleep(ctx, seconds(cfg.Warmup))
	began, before := time.Now(), cpuTime(pids)
	wait.Sleep(ctx, seconds(cfg.Duration)+time.Second/2)
	busy = float64(cpuTime(pids)-before) / float64(time.Since(began))
	for _, p := range c.processes {
		if p.Ended() {
			return "", 0, cmp.Or(ctx.Err(), p.Failure())
		}
	}
	client.Signal(syscall.SIGINT)
	defer time.AfterFunc(answerBound, client.Kill).Stop()
	<-client.Done()
	return out.String(), busy, ctx.Err()
}

// libpaxosConnects is the time for the replicas to find each other, which they do not report.
const libpaxosConnects = 2500 * time.Millisecond

// cpuTime returns the CPU time of processes, by the clocks of clock_getcpuclockid(3). One that has
// ended counts nothing.
func cpuTime(pids []int) (all time.Duration) {
	for _, pid := range pids {
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) == nil {
			all += time.Duration(t.Nano())
		}
	}
	return all
}

func libpaxosConf(addresses []string) (text []byte) {
	for id, a := range addresses {
		text = fmt.Appendf(text, "replica %d %s\n", id, strings.Replace(a, ":", " ", 1))
	}
	return append(text, "verbosity quiet\nstorage-backend memory\ntcp-nodelay yes\n"...)
}

// libpaxosLine matches the statistics line that the client prints every second.
var libpaxosLine = regexp.MustCompile(
	`(?m)^(\d+) value/sec, [\d.]+ Mbps, latency min (\d+) us max (\d+) us avg (\d+) us`)

// parseLibpaxos adds up the seconds after the warm-up.
func parseLibpaxos(text string, skip int) (*bench.Run, error) {
	lines := libpaxosLine.FindAllStringSubmatch(text, -1)
	if len(lines) <= skip {
		return nil, fmt.Errorf("libpaxos' client told %d seconds, of which %d are to warm up: %s",
			len(lines), skip, text)
	}
	r := &bench.Run{}
	sum := 0.0
	for i, line := range lines[skip:] {
		var figures [4]float64
		for k := range figures {
			figure, err := strconv.ParseFloat(line[k+1], 64)
			if err != nil {
				return nil, fmt.Errorf("libpaxos' client told %q", line[0])
			}
			figures[k] = figure
		}
		r.Values += uint64(figures[0])
		sum += figures[0] * figures[3]
		if l := &r.LatencyUs; i == 0 || figures[1] < l.Min {
			l.Min = figures[1]
		}
		r.LatencyUs.Max = max(r.LatencyUs.Max, figures[2])
	}
	r.DurationS = float64(len(lines) - skip)
	r.ValuesPerS = float64(r.Values) / r.DurationS
	if r.Values == 0 {
		r.Problems = []string{"no value was delivered in the measurement"}
		return r, nil
	}
	r.LatencyUs.Mean = sum / float64(r.Values)
	r.Costs = unknownCosts(r.Values)
	return r, nil
}
