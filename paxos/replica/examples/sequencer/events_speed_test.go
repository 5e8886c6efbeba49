package main

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/systemtest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/replica"
)

// These variables of the environment make the test binary call runStamper or runFollowers.
const asStamper, asFollowers = "SEQUENCER_TEST_STAMPER", "SEQUENCER_TEST_FOLLOWERS"

// stamper emits the machine's monotonic time in an event as long as the command's first two bytes
// say. So its events differ between the replicas, which only a measurement may allow.
type stamper struct {
	sequencer
	event [longEvent]byte
}

const shortEvent, longEvent = 32, 1000

func (s *stamper) Apply(c replica.Command) []byte {
	if size := binary.LittleEndian.Uint16(c.Data); size > 0 {
		binary.LittleEndian.PutUint64(s.event[:], uint64(dataplane.Now()))
		_ = c.Emit(s.event[:size]) // it is short enough
	}
	return s.sequencer.Apply(c)
}

func ageOf(event []byte) time.Duration {
	return time.Duration(dataplane.Now() - int64(binary.LittleEndian.Uint64(event)))
}

// runStamper runs a replica in memory until the process is killed.
func runStamper() {
	c := replica.Config{Machine: &stamper{}, Bootstrap: true}
	peers := flag.String("peers", "", "")
	id := flag.Uint("id", 0, "")
	flag.StringVar(&c.KeyFile, "key", "", "")
	flag.StringVar(&c.StateDir, "state-dir", "", "")
	flag.StringVar(&c.Control, "control", "", "")
	flag.StringVar(&c.Events.Name, "ring", "", "")
	flag.StringVar(&c.Events.Dir, "rings", "", "")
	flag.Parse()
	c.Node = uint16(*id)
	var err error
	if c.File, err = cluster.FromPeers(*peers, "storage=memory"); err == nil {
		_, err = replica.Open(c)
	}
	if err != nil {
		log.Fatal(err)
	}
	select {}
}

// stampers is three replicas of a stamper, and a stream to them.
type stampers struct {
	*rig
	rings  string // a folder in shared memory
	config replica.ClientConfig
	stream *replica.Stream
}

func newStampers(b *testing.B) *stampers {
	rings, err := os.MkdirTemp(delivery.DefaultDir, "stampers")
	must(b, err)
	b.Cleanup(func() { os.RemoveAll(rings) })
	r := onLoopback(b)
	for i := range r.replicas {
		r.replicas[i] = r.start("", systemtest.Self(asStamper+"=1", "-peers", r.peers,
			"-key", r.path("key", 0), "-id", fmt.Sprint(i+1), "-state-dir", r.path("state", i),
			"-control", r.path("control", i), "-rings", rings, "-ring", fmt.Sprint(i)))
	}
	r.leader()
	s := &stampers{rig: r, rings: rings}
	s.config = replica.ClientConfig{Peers: r.peers, KeyFile: r.path("key", 0)}
	s.stream, err = replica.DialStream(b.Context(), s.config, nil)
	must(b, err)
	b.Cleanup(func() { s.stream.Close() })
	return s
}

// submit sends some commands together, and waits for their results.
func (s *stampers) submit(commands int, eventSize uint16) {
	var command [commandSize]byte
	binary.LittleEndian.PutUint16(command[:], eventSize)
	for range commands {
		_, err := s.stream.Offer(0, command[:])
		must(s.t, err)
	}
	must(s.t, s.stream.Drain(s.t.Context()))
}

// followNewest passes a service's new events to got until ctx ends. It skips gaps.
func followNewest(ctx context.Context, c *replica.Client, got func([]byte)) {
	defer c.Close()
	for ctx.Err() == nil {
		events := c.Follow(replica.EventPosition{Index: replica.NewEvents})
		event, err := events.Next(ctx)
		for ; err == nil; event, err = events.Next(ctx) {
			got(event.Data)
		}
		if ctx.Err() == nil && !errors.Is(err, replica.ErrGap) {
			log.Fatal(err)
		}
		events.Close()
	}
}

// runFollowers follows with some clients until the process is killed. It prints how many events
// they have got: once they are connected, and at each SIGUSR1.
func runFollowers(peers, keyFile, clients string) {
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, unix.SIGUSR1)
	n, _ := strconv.Atoi(clients)
	counts := make([]struct {
		atomic.Int64
		_ [56]byte // a cache line for each follower
	}, n)
	ctx := context.Background()
	for i := range counts {
		c, err := replica.Dial(ctx, replica.ClientConfig{Peers: peers, KeyFile: keyFile})
		if err != nil {
			log.Fatal(err)
		}
		go followNewest(ctx, c, func([]byte) { counts[i].Add(1) })
	}
	for ; ; <-asked {
		var events int64
		for i := range counts {
			events += counts[i].Load()
		}
		fmt.Println(events)
	}
}

// A follower passes new events to got until ctx ends, on a goroutine of running.
type follower func(ctx context.Context, running *sync.WaitGroup, got func([]byte))

func (s *stampers) followRemotely(ctx context.Context, running *sync.WaitGroup, got func([]byte)) {
	c, err := replica.Dial(ctx, s.config)
	must(s.t, err)
	running.Go(func() { followNewest(ctx, c, got) })
}

func (s *stampers) followLocally(ctx context.Context, running *sync.WaitGroup, got func([]byte)) {
	ring, err := delivery.Open(s.rings, "1")
	must(s.t, err)
	_, position := ring.Bounds()
	running.Go(func() {
		defer ring.Close()
		var v delivery.Value
		for ; ring.Wait(ctx, position) == nil; position++ {
			if ring.Read(position, &v) == nil {
				got(v.Data)
			}
		}
	})
}

// medianDelay returns the time from Apply to a follower in µs, for one command at a time.
func (s *stampers) medianDelay(follow follower) float64 {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	var delays []time.Duration
	follow(ctx, &running, func(event []byte) { delays = append(delays, ageOf(event)) })
	for start := time.Now(); time.Since(start) < length; time.Sleep(200 * time.Microsecond) {
		s.submit(1, shortEvent)
	}
	cancel()
	running.Wait()
	return medianUs(delays)
}

// medianRoundTrip returns the time of a QueryStale in µs, with the same pauses.
func (s *stampers) medianRoundTrip() float64 {
	c, err := replica.Dial(s.t.Context(), s.config)
	must(s.t, err)
	defer c.Close()
	var trips []time.Duration
	for start := time.Now(); time.Since(start) < length; time.Sleep(200 * time.Microsecond) {
		sent := time.Now()
		_, err := c.QueryStale(s.t.Context(), nil)
		must(s.t, err)
		trips = append(trips, time.Since(sent))
	}
	return medianUs(trips)
}

func medianUs(times []time.Duration) float64 {
	slices.Sort(times)
	return float64(times[len(times)/2]) / 1e3
}

// cpuTime returns the processor time of all replicas.
func (s *stampers) cpuTime() (total time.Duration) {
	for _, p := range s.replicas {
		var t unix.Timespec
		clock := ^int32(p.Cmd.Process.Pid)<<3 | 2 // as of clock_getcpuclockid(3)
		must(s.t, unix.ClockGettime(clock, &t))
		total += time.Duration(t.Nano())
	}
	return total
}

// rate returns the commands per second, the replicas' processor time for each in ns, and the share
// of the events that the followers have got meanwhile. They run in a process of their own.
func (s *stampers) rate(eventSize uint16, followers int) (perS, cpuNs, percent float64) {
	const inFlight = 256
	p := s.start("", systemtest.Self(asFollowers+"=1", s.peers, s.config.KeyFile,
		fmt.Sprint(followers)))
	defer p.Kill()
	count := func() (events float64) {
		line, _ := p.Line()
		_, err := fmt.Sscan(line, &events)
		must(s.t, err)
		return events
	}
	run := func(d time.Duration) (commands float64) {
		for start := time.Now(); time.Since(start) < d; commands += inFlight {
			s.submit(inFlight, eventSize)
		}
		p.Signal(unix.SIGUSR1)
		return commands
	}
	count()
	run(warmup)
	before := count()
	start, cpu := time.Now(), s.cpuTime()
	commands := run(length)
	perS = commands / time.Since(start).Seconds()
	cpuNs = float64(s.cpuTime()-cpu) / commands
	return perS, cpuNs, 100 * (count() - before) / commands / float64(max(followers, 1))
}

// BenchmarkEvents measures the delay from Apply to a follower, and what followers cost a service.
// It has three replica processes on loopback, with a key and storage "memory". The rows take turns:
//
//	go test -run - -bench Events -benchtime 9x ./paxos/replica/examples/sequencer
func BenchmarkEvents(b *testing.B) {
	s := newStampers(b)
	var names []string
	rows := map[string][]float64{}
	note := func(name string, x float64) {
		if rows[name] == nil {
			names = append(names, name)
		}
		rows[name] = append(rows[name], x)
	}
	for b.Loop() {
		note("local follower, median µs", s.medianDelay(s.followLocally))
		note("remote follower, median µs", s.medianDelay(s.followRemotely))
		note("round trip of QueryStale, median µs", s.medianRoundTrip())
		for _, row := range []struct {
			size      uint16
			followers int
		}{{0, 0}, {shortEvent, 0}, {shortEvent, 1}, {shortEvent, 100}, {longEvent, 0},
			{longEvent, 1}, {longEvent, 100}} {
			name := fmt.Sprintf("%d bytes, %d followers", row.size, row.followers)
			perS, cpuNs, percent := s.rate(row.size, row.followers)
			note(name+", commands/s", perS)
			note(name+", replicas' ns a command", cpuNs)
			if row.followers > 0 {
				note(name+", % of the events", percent)
			}
		}
	}
	for _, name := range names { // b.Log would cut the table off
		row := slices.Sorted(slices.Values(rows[name]))
		fmt.Printf("%-52s %8.0f (%.0f to %.0f)\n", name, row[len(row)/2], row[0], row[len(row)-1])
	}
}
