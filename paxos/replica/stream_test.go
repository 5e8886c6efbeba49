package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/seal"
)

// lossyPort drops the frames for which a function reports true.
type lossyPort struct {
	dataplane.Port
	dataplane.Roamer
	dropsSent, dropsReceived func() bool
}

func (p *lossyPort) TxBurst(frames []dataplane.Frame) int {
	if p.dropsSent != nil && p.dropsSent() {
		return 0 // Client.send frees its frame
	}
	return p.Port.TxBurst(frames)
}

func (p *lossyPort) RxBurst(frames []dataplane.Frame) int {
	n := p.Port.RxBurst(frames)
	for i := range frames[:n] {
		if p.dropsReceived != nil && p.dropsReceived() {
			frames[i].Data = frames[i].Data[:1]
		}
	}
	return n
}

// testStream is a Stream that keeps its outcomes, on a port that can lose frames.
type testStream struct {
	*Stream
	t        *testing.T
	port     *lossyPort
	command  []byte // of count
	offered  uint64
	reported uint64
	outcomes []string
}

func dialStream(t *testing.T, cfg ClientConfig) *testStream {
	t.Helper()
	s := &testStream{t: t, command: make([]byte, 64)}
	var err error
	s.Stream, err = DialStream(within(t, time.Minute), cfg, s.note)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	s.port = &lossyPort{Port: s.client.port, Roamer: s.client.port.(dataplane.Roamer)}
	s.client.port = s.port
	return s
}

// newStreamed returns a stream to a cluster of one replica.
func newStreamed(t *testing.T, m Machine) (*Replica, *testStream) {
	all, cfg, err := LocalWithClients(1, func(c *Config) { c.Machine = m })
	must(t, err)
	t.Cleanup(func() { must(t, all[0].Close()) })
	return all[0], dialStream(t, cfg)
}

func (s *testStream) note(tag uint64, result []byte, err error) {
	if tag != s.reported {
		s.t.Errorf("outcome %d has the tag %d", s.reported, tag)
	}
	s.reported++
	var failure *Error
	if errors.As(err, &failure) {
		result = []byte(failure.Outcome.Error())
	}
	s.outcomes = append(s.outcomes, string(result))
}

func (s *testStream) offer(commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		taken, err := s.Offer(s.offered, []byte(command))
		if !taken {
			s.t.Fatalf("command %d is not taken: %v", s.offered, err)
		}
		s.offered++
	}
}

// expect waits for all commands, and compares the outcomes since its last call.
func (s *testStream) expect(want ...string) {
	s.t.Helper()
	if err := s.Drain(within(s.t, time.Minute)); errors.Is(err, ErrUnknown) {
		s.t.Fatal(err)
	}
	if !slices.Equal(s.outcomes, want) {
		s.t.Fatalf("the outcomes are %.40q, want %.40q", s.outcomes, want)
	}
	s.outcomes = nil
}

// warmUp lets the stream have some commands in flight together.
func (s *testStream) warmUp() {
	s.offer(make([]string, 100)...)
	must(s.t, s.Drain(within(s.t, time.Minute)))
	s.outcomes = nil
}

func (s *testStream) cycleUntil(what string, holds func() bool) {
	s.t.Helper()
	until(s.t, what, func() bool {
		s.Cycle(dataplane.Now())
		return holds()
	})
}

func always() bool { return true }

// Long commands and results keep their places among short ones, under loss too.
func TestStreamOfAllLengths(t *testing.T) {
	t.Parallel()
	_, s := newStreamed(t, &mirror{})
	random := seedtest.Rand(t)
	s.port.dropsSent = func() bool { return random.IntN(100) == 0 }
	s.port.dropsReceived = s.port.dropsSent
	var commands []string
	largest := int(s.client.largest.Load())
	for i, n := range []int{0, 1, largest, largest + 1, 5, 2 << 20, 3000, 7} {
		commands = append(commands, strings.Repeat(fmt.Sprint(i), n))
	}
	s.offer(commands...)
	s.offer("huge", "last")
	s.expect(append(commands, ErrResultLost.Error(), "last")...)
}

func TestStreamRefuses(t *testing.T) {
	t.Parallel()
	_, s := newStreamed(t, &mirror{})
	taken, err := s.Offer(0, make([]byte, MaxCommand+1))
	if taken || !errors.Is(err, ErrNotApplied) || !strings.Contains(err.Error(), "at most") {
		t.Errorf("too long a command: %v, %v", taken, err)
	}
	isFull := func(when string) {
		t.Helper()
		if taken, err := s.Offer(0, nil); taken || err != nil {
			t.Errorf("%s: %v, %v", when, taken, err)
		}
	}
	s.offer(make([]string, StreamWindow)...)
	isFull("with a full window")
	s.expect(make([]string, StreamWindow)...)
	s.offer(strings.Repeat("x", streamBytes))
	isFull("behind a long command")
	must(t, s.Close())
	_, err = s.Offer(0, nil)
	isRefused := errors.Is(err, ErrNotApplied) && errors.Is(err, ErrClosed)
	if !isRefused || !errors.Is(s.Err(), ErrClosed) {
		t.Errorf("after Close: %v, and %v", err, s.Err())
	}
	s.Cycle(dataplane.Now())
}

func TestCloseReportsOpenCommands(t *testing.T) {
	t.Parallel()
	m := &journal{}
	r, s := newStreamed(t, m)
	s.warmUp()
	s.port.dropsReceived = always
	s.offer("its answer is lost")
	s.cycleUntil("it is applied", func() bool { return len(linesOf(t, r, m)) == 101 })
	s.port.dropsSent = always
	s.offer("it is lost")
	s.Flush(dataplane.Now())
	s.offer("it never leaves")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Drain(ctx); !errors.Is(err, context.Canceled) || s.Pending() != 3 {
		t.Errorf("Drain returns %v, and leaves %d open", err, s.Pending())
	}
	must(t, s.Close())
	s.expect(ErrUnknown.Error(), ErrUnknown.Error(), ErrNotApplied.Error())
}

// done may offer, also when the window was full, and may close the stream.
func TestDoneMayUseTheStream(t *testing.T) {
	t.Parallel()
	_, s := newStreamed(t, &mirror{})
	s.done = func(tag uint64, result []byte, err error) {
		s.note(tag, result, err)
		if tag == 0 {
			s.offer("more")
			must(t, s.Close())
		}
	}
	s.offer(make([]string, StreamWindow)...)
	err := s.Drain(within(t, time.Minute))
	if !errors.Is(err, ErrClosed) || s.reported != StreamWindow+1 {
		t.Errorf("%d outcomes, and %v", s.reported, err)
	}
}

// The replicas drop the first parts of a command during an outage. No later command passes it.
func TestStreamRepeatsAnInterruptedCommand(t *testing.T) {
	t.Parallel()
	m := &journal{}
	r, s := newStreamed(t, m)
	s.warmUp()
	frames := 0
	s.port.dropsSent = func() bool {
		frames++
		return frames > 5
	}
	long := strings.Repeat("x", 20_000)
	s.offer("before", long, "after")
	s.cycleUntil("some parts have arrived", func() (arrived bool) {
		r.Peek(func() { arrived = len(r.applier.parts.open) > 0 })
		return arrived && s.Pending() == 2
	})
	for range 2 { // the first starts the timeout
		must(t, r.AdvanceClock(within(t, time.Minute), time.Duration(partsTimeout)))
	}
	s.port.dropsSent = nil
	s.expect("100", "101", "102")
	if got := linesOf(t, r, m)[100:]; !slices.Equal(got, []string{"before", long, "after"}) {
		t.Errorf("the commands are %.20q", got)
	}
}

func TestForgottenStreamEnds(t *testing.T) {
	t.Parallel()
	m := &journal{}
	r, s := newStreamed(t, m)
	s.warmUp()
	s.port.dropsReceived = always
	s.offer("its answer is lost")
	s.cycleUntil("it is applied", func() bool { return len(linesOf(t, r, m)) == 101 })
	s.port.dropsSent = always
	s.offer("it is lost")
	s.Flush(dataplane.Now())
	var others sync.WaitGroup
	ctx := within(t, time.Minute)
	const goroutines = 128
	for g := range uint64(goroutines) {
		others.Go(func() {
			for id := g; id < call.MaxCallers; id += goroutines {
				_, err := r.submit(ctx, newRequest(call.ValueKind, callsOf(id, "")[kindSize:]))
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	others.Wait()
	s.Cycle(dataplane.Now()) // drops the answers that have waited
	s.port.dropsSent = nil
	s.port.dropsReceived = nil
	s.expect(ErrUnknown.Error(), ErrUnknown.Error())
	_, err := s.Offer(0, nil)
	if !errors.Is(err, errForgotten) || !errors.Is(s.Err(), errForgotten) {
		t.Errorf("the errors are %v and %v", err, s.Err())
	}
}

// orderedCallsOf is callsOf for a stream.
func orderedCallsOf(caller uint64, letters string) []byte {
	b := callsOf(caller, letters)
	b[17] = 1
	return b
}

// A silent replica keeps the caller busy, so a goroutine that drove for the stream would not stop.
func TestStreamIsDialedWhileAReplicaIsDown(t *testing.T) {
	all, cfg, err := LocalWithClients(3, func(c *Config) { c.Machine = &journal{} })
	must(t, err)
	for _, r := range all[1:] {
		defer r.Close()
	}
	must(t, dialStream(t, cfg).Close())
	must(t, all[0].Close())
	for range 200 {
		s, err := DialStream(within(t, time.Minute), cfg, nil)
		must(t, err)
		if s.client.driven {
			t.Fatal("a goroutine drives the stream's client")
		}
		must(t, s.Close())
	}
}

func TestStreamsNeedTheirLevel(t *testing.T) {
	m := &journal{}
	c := newCallee(m)
	c.take(wire.LevelStreams-1, orderedCallsOf(1, "a"))
	if len(m.lines) != 0 || c.applier.ignored.Load() != 1 {
		t.Errorf("below the level %q is applied", m.lines)
	}

	defer func(grace time.Duration) { levelGrace = grace }(levelGrace)
	levelGrace = 20 * time.Millisecond
	all, cfg, err := LocalWithClients(1, func(c *Config) {
		c.Machine = m
		c.HoldLevel = true
	})
	must(t, err)
	defer all[0].Close()
	_, err = DialStream(within(t, time.Minute), cfg, nil)
	if err == nil || !strings.Contains(err.Error(), "streams need library level 9") {
		t.Errorf("the error is %v", err)
	}
}

// More holds among a stream's commands, and never announces one that is skipped.
func TestMoreInAStream(t *testing.T) {
	var seen strings.Builder
	c := newCallee(&hooked{before: func(c Command) {
		seen.Write(c.Data)
		if !c.More {
			seen.WriteByte('.')
		}
	}})
	c.take(wire.LevelStreams, orderedCallsOf(1, "ab"), orderedCallsOf(1, "c"),
		orderedCallsOf(1, "ef"))
	c.take(wire.LevelStreams, orderedCallsOf(1, "def"))
	if want := "abc.def."; seen.String() != want {
		t.Errorf("the batches are %s, want %s", seen.String(), want)
	}
}

func TestStreamFollowsAKeyRotation(t *testing.T) {
	t.Parallel()
	key := writeKeys(t, filepath.Join(t.TempDir(), "key"), seal.NewKey())
	r, address, _ := openAlone(t, key, &journal{})
	callerKey := callerKeyFile(t, key)
	s := dialStream(t, ClientConfig{Peers: address, KeyFile: callerKey})
	writeKeys(t, key, seal.NewKey())
	must(t, r.ReloadKeys())
	must(t, os.Rename(callerKeyFile(t, key), callerKey))
	s.offer("a")
	s.expect("0")
}

// successor takes the numbers from 0 on as commands, and returns the one that it has expected.
type successor struct {
	next   uint64
	slow   *atomic.Bool // a command then takes a millisecond
	asked  atomic.Bool  // by IsShort
	result [8]byte
}

func (m *successor) IsShort([]byte) bool {
	m.asked.Store(true)
	return !m.slow.Load()
}

func (m *successor) Apply(c Command) []byte {
	if m.slow.Load() {
		time.Sleep(time.Millisecond)
	}
	binary.LittleEndian.PutUint64(m.result[:], m.next)
	if bytes.HasPrefix(c.Data, m.result[:]) {
		m.next++
	} else {
		m.next = 1 << 63
	}
	return m.result[:]
}

func (m *successor) Checkpoint() func(io.Writer) error {
	next := m.next
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, next) }
}

func (m *successor) Restore(r io.Reader) error {
	return binary.Read(r, binary.LittleEndian, &m.next)
}

// checkNumber is done for a successor.
func (s *testStream) checkNumber(tag uint64, result []byte, err error) {
	if err != nil || tag != s.reported || binary.LittleEndian.Uint64(result) != tag {
		s.t.Fatalf("command %d ends as %d, with %x and %v", tag, s.reported, result, err)
	}
	s.reported++
}

// count has a stream submit the next n numbers to a successor. step runs after each cycle.
func (s *testStream) count(n uint64, step func()) {
	command := s.command
	window := min(StreamWindow, streamBytes/len(command))
	for end := s.offered + n; s.reported < end; step() {
		for ; s.offered < end && s.Pending() < window; s.offered++ {
			binary.LittleEndian.PutUint64(command, s.offered)
			_, _ = s.Offer(s.offered, command)
		}
		if s.Cycle(dataplane.Now()) == 0 {
			time.Sleep(50 * time.Microsecond)
		}
	}
}

// The cycle runs while the client's lock is taken, and allocates nothing, probes included.
func TestStreamNeitherLocksNorAllocates(t *testing.T) {
	for _, size := range []int{64, 1100, 15_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) { checkQuietStream(t, size) })
	}
}

func checkQuietStream(t *testing.T, size int) {
	m := &successor{slow: new(atomic.Bool)}
	key := newKeyFile(t)
	_, address, _ := openAlone(t, key, m)
	s := dialStream(t, ClientConfig{Peers: address, KeyFile: key})
	s.done = s.checkNumber
	s.command = make([]byte, size)
	if n := cap(s.client.caller.Ended); n < StreamWindow {
		t.Errorf("after a pause all commands end in one cycle, and only %d fit", n)
	}
	s.count(3*StreamWindow, func() {})
	until(t, "the stream has the lock", func() bool {
		s.Cycle(dataplane.Now())
		return s.client.mu.TryLock()
	})
	defer s.client.mu.Unlock()
	allocations := alloctest.PerRun(1, func() {
		s.client.caller.SetPeer(call.MaxPeers-1, false) // it probes at once
		s.count(3*StreamWindow, func() {})
	})
	// Only with the race detector, crypto/rand allocates for the probe of a silent replica.
	allocates := allocations > 0 && !tier.DetectsRaces()
	if allocates || !m.asked.Load() {
		t.Errorf("%d allocations; IsShort was asked: %v", allocations, m.asked.Load())
	}
}

func TestStreamAcrossLossFailoversAndOverload(t *testing.T) {
	t.Parallel()
	streamUnderFaults(t, 20_000)
}

func TestLongStreamOfAMillion(t *testing.T) {
	tier.Long(t)
	streamUnderFaults(t, 1_000_000)
}

// streamUnderFaults loses 1 % of a stream's packets. It ends the leader three times, and slows all
// state machines until they have declined commands.
func streamUnderFaults(t *testing.T, commands uint64) {
	slow := new(atomic.Bool)
	d := newDurable(t)
	d.keyFile = newKeyFile(t)
	for i := range 3 {
		must(t, d.openWith(i, &successor{slow: slow}))
	}
	s := dialStream(t, ClientConfig{File: d.file, KeyFile: d.keyFile})
	s.done = s.checkNumber
	random := seedtest.Rand(t)
	s.port.dropsSent = func() bool { return random.IntN(100) == 0 }
	s.port.dropsReceived = s.port.dropsSent
	for range 3 {
		leader, halfway := -1, s.offered+commands/8
		s.count(commands/4, func() {
			if leader < 0 && s.reported >= halfway {
				leader = max(0, slices.IndexFunc(d.replicas, (*Replica).Leads))
				d.close(leader)
			}
		})
		must(t, d.openWith(leader, &successor{slow: slow}))
	}
	slow.Store(true)
	calmFrom := uint64(0)
	s.count(commands/4, func() {
		if calmFrom == 0 && s.client.caller.Throttled() {
			calmFrom = s.reported + 300
		}
		slow.Store(calmFrom == 0 || s.reported < calmFrom)
	})
	if calmFrom == 0 {
		t.Error("no command was declined")
	}
	t.Logf("%d commands took %d packets", commands, s.port.Counters().TxFrames)
}

// BenchmarkLoneCommand sends one command at a time through a stream, to three replicas with logs on
// disk. It reports what the stream and all replicas allocate for a command. Their periodic checks
// of files allocate too, and on a busy machine most commands last long enough to meet one. So the
// figure is the median of the quickest tenth.
func BenchmarkLoneCommand(b *testing.B) {
	d := newDurable(b)
	d.keyFile = newKeyFile(b)
	for i := range d.replicas {
		must(b, d.openWith(i, &successor{slow: new(atomic.Bool)}))
	}
	s, err := DialStream(b.Context(), ClientConfig{File: d.file, KeyFile: d.keyFile}, nil)
	must(b, err)
	defer s.Close()
	command := make([]byte, 64)
	submit := func() {
		_, err := s.Offer(0, command)
		must(b, err)
		must(b, s.Drain(b.Context()))
	}
	for range 200 {
		submit()
	}
	type sample struct {
		took        time.Duration
		allocations uint64
	}
	var samples []sample
	var before, after runtime.MemStats
	for b.Loop() {
		began := time.Now()
		runtime.ReadMemStats(&before)
		submit()
		runtime.ReadMemStats(&after)
		samples = append(samples, sample{time.Since(began), after.Mallocs - before.Mallocs})
	}
	slices.SortFunc(samples, func(x, y sample) int { return cmp.Compare(x.took, y.took) })
	var allocations []uint64
	for _, quick := range samples[:len(samples)/10+1] {
		allocations = append(allocations, quick.allocations)
	}
	slices.Sort(allocations)
	b.ReportMetric(float64(allocations[len(allocations)/2]), "allocs/op")
}
