package node_test

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

var (
	stateBytes = flag.Int("state", 0, "bytes of the state in BenchmarkStateTransfer; 0: it is skipped")
	stateRate  = flag.Int("rate", 10_000, "values a second in BenchmarkStateTransfer")
	stateDisk  = flag.String("disk", "", "where BenchmarkStateTransfer keeps its files, with storage "+
		`"wal"; "": storage is "memory"`)
)

// A replica of BenchmarkStateTransfer is a process of its own: this program with the id of the node
// in a variable.
const replicaVariable = "WIREPAXOS_TEST_REPLICA"

func TestMain(m *testing.M) {
	flag.Parse()
	id, err := strconv.Atoi(os.Getenv(replicaVariable))
	if err != nil {
		os.Exit(m.Run())
	}
	if err := runReplica(uint16(id), flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runReplica runs a replica until its input ends. It prints its events.
func runReplica(id uint16, dir string) error {
	f, _, err := cluster.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		return err
	}
	b := newBook(*stateBytes, func(format string, args ...any) {
		panic(fmt.Sprintf(format, args...))
	})
	p, err := node.Open(node.Spec{
		File: f, Nodes: []uint16{id}, StateDir: dir, Core: node.CoreOfFile,
		Deliver: func(_ paxos.NodeID, d *paxos.Delivery) { b.deliver(d) },
		States:  func(paxos.NodeID) node.State { return b },
		Warn:    func(format string, args ...any) { fmt.Printf(format+"\n", args...) },
		Notice:  func(n node.Notice) { fmt.Printf("%v %d %v\n", n.Role, n.Node, n.Event) },
	})
	if err != nil {
		return err
	}
	defer p.Close()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // until the benchmark ends
		p.Stop()
	}()
	err = p.Run()
	if s, failed := p.Loop().Stats(); failed == nil {
		fmt.Printf("loop of replica %d: away for %d µs at most, %+v\n", id, s.LongestGapNs/1000,
			s.Away)
	}
	return err
}

// pacer submits values at a fixed rate and measures from the time at which each one was due.
type pacer struct {
	every, next paxos.Time
	due         []paxos.Time // by sequence, from 1
	times       []time.Duration
}

func (s *pacer) Fill(now paxos.Time, c *client.Client) {
	if s.next == 0 {
		s.next = now
	}
	for ; now >= s.next && c.Submit(0, make([]byte, 100)); s.next += s.every {
		s.due = append(s.due, s.next)
	}
}

func (s *pacer) Done(now paxos.Time, o *client.Outcome) {
	s.times = append(s.times, time.Duration(now-s.due[o.Sequence-1]))
}

func (s *pacer) Deadline() paxos.Time { return s.next }

// report reports the latencies since the last report.
func (s *pacer) report(b *testing.B, p *node.Process, when string) {
	var times []time.Duration
	p.Inspect(func() { times, s.times = s.times, nil })
	slices.Sort(times)
	if len(times) > 0 {
		b.ReportMetric(float64(times[len(times)/2].Microseconds()), "µs-median-"+when)
		b.ReportMetric(float64(times[len(times)*99/100].Microseconds()), "µs-p99-"+when)
	}
}

// BenchmarkStateTransfer measures what others notice while an empty replica takes the state of the
// application:
//
//	go test ./paxos/node -run '^$' -bench StateTransfer -benchtime 1x -state 1073741824
func BenchmarkStateTransfer(b *testing.B) {
	if *stateBytes == 0 {
		b.Skip("it takes long: name the size of the state with -state")
	}
	for range b.N {
		transferOnce(b)
	}
}

func transferOnce(b *testing.B) {
	f, dir := cluster.New(), b.TempDir()
	if *stateDisk != "" {
		f.Storage = cluster.StorageWAL
		var err error
		dir, err = os.MkdirTemp(*stateDisk, "transfer")
		if err != nil {
			b.Fatal(err)
		}
		defer os.RemoveAll(dir)
	}
	f.Transport = cluster.TransportMem
	for id := uint16(1); id <= 4; id++ {
		n := cluster.NewNode(id, cluster.Replica)
		if id == 4 {
			n.Roles = cluster.Client
		}
		n.Endpoint = fmt.Sprint("e", id)
		f.Nodes = append(f.Nodes, n)
	}
	if err := errors.Join(f.Validate(), f.KeepIdentities(dir),
		os.WriteFile(filepath.Join(dir, "cluster.toml"), f.Encode(), 0o600)); err != nil {
		b.Fatal(err)
	}
	events := make(chan string, 1000)
	run(b, 1, dir, events)
	run(b, 2, dir, events)
	source := &pacer{every: 1e9 / paxos.Time(*stateRate)}
	p, err := node.Open(node.Spec{File: f, Nodes: []uint16{4}, Core: node.CoreOfFile,
		Client: &node.ClientSpec{Sessions: 1, Outstanding: 1000, MaxValue: 100, Source: source}})
	if err != nil {
		b.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- p.Run() }()
	defer func() {
		p.Stop()
		if err := <-ended; err != nil {
			b.Error(err)
		}
		p.Close()
	}()
	for !strings.Contains(<-events, "node 4 registered") { // the client, with a learner
	}
	time.Sleep(5 * time.Second) // the lease of the third replica ends, and the log is trimmed
	source.report(b, p, "warm-up")
	time.Sleep(5 * time.Second)
	source.report(b, p, "before")
	for len(events) > 0 {
		<-events
	}
	began, leaders := dataplane.Now(), 0
	run(b, 3, dir, events)
	for caughtUp := false; !caughtUp; {
		e := <-events
		b.Log(time.Duration(dataplane.Now()-began).Round(time.Millisecond), e)
		if strings.Contains(e, " leads by ") && !strings.Contains(e, "follows") {
			leaders++
		}
		caughtUp = strings.Contains(e, "learner 3 has caught up")
	}
	b.ReportMetric(time.Duration(dataplane.Now()-began).Seconds(), "s")
	b.ReportMetric(float64(leaders), "changes-of-leader")
	source.report(b, p, "meanwhile")
}

// run runs a replica until the end of the benchmark.
func run(b *testing.B, id uint16, dir string, events chan string) {
	cmd := exec.Command(os.Args[0], "-state", fmt.Sprint(*stateBytes), dir)
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", replicaVariable, id))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		b.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			select {
			case events <- lines.Text():
			default: // nobody counts them any more
			}
		}
	}()
	b.Cleanup(func() {
		in.Close()
		<-read
		for len(events) > 0 {
			if e := <-events; strings.HasPrefix(e, "loop of") {
				b.Log(e)
			}
		}
		if err := cmd.Wait(); err != nil {
			b.Error(err)
		}
	})
}
