package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

func init() { tier.ManyReplicas() }

// journal is a machine that keeps all commands. Its result is the number of those before.
type journal struct {
	lines  []string
	times  []time.Duration // of each
	levels []uint32        // likewise
	pause  time.Duration   // of Apply
	wrong  []string
}

func (j *journal) Apply(c Command) []byte {
	if c.Position != uint64(len(j.lines)) {
		j.wrong = append(j.wrong, fmt.Sprintf("%q came as %d after %d", c.Data, c.Position,
			len(j.lines)))
	}
	if n := len(j.times); n > 0 && c.Time < j.times[n-1] {
		j.wrong = append(j.wrong, fmt.Sprintf("%q came at %v after %v", c.Data, c.Time,
			j.times[n-1]))
	}
	j.lines, j.times = append(j.lines, string(c.Data)), append(j.times, c.Time)
	j.levels = append(j.levels, c.Level)
	time.Sleep(j.pause)
	return fmt.Appendf(nil, "%d", len(j.lines)-1)
}

func (j *journal) Checkpoint() func(io.Writer) error {
	lines := slices.Clip(j.lines)
	times := slices.Clip(j.times)
	levels := slices.Clip(j.levels)
	return func(w io.Writer) error {
		e := json.NewEncoder(w)
		return errors.Join(e.Encode(lines), e.Encode(times), e.Encode(levels))
	}
}

func (j *journal) Restore(r io.Reader) error {
	d := json.NewDecoder(r)
	return errors.Join(d.Decode(&j.lines), d.Decode(&j.times), d.Decode(&j.levels))
}

func within(t testing.TB, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var until = stalltest.Poll{Pause: 2 * time.Millisecond, Timeout: time.Minute}.Await

// local starts n replicas with journals.
func local(t *testing.T, n int) (all []*Replica, machines []*journal) {
	t.Helper()
	return localWith(t, n, func(*Config) {})
}

func localWith(t *testing.T, n int, change func(*Config)) (all []*Replica, machines []*journal) {
	t.Helper()
	all, err := LocalWith(n, func(c *Config) {
		machines = append(machines, &journal{})
		c.Machine = machines[len(machines)-1]
		change(c)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, r := range all {
			if err := r.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	return all, machines
}

// linesOf returns what a replica has applied, all that was answered before included.
func linesOf(t testing.TB, r *Replica, m *journal) (lines []string) {
	t.Helper()
	if err := r.Read(within(t, 5*time.Minute),
		func() { lines = slices.Clone(m.lines) }); err != nil {
		t.Fatal(err)
	}
	if m.wrong != nil {
		t.Fatal(m.wrong)
	}
	return lines
}

// Goroutines submit to all replicas at once. Each command is applied once, at the place that its
// submitter was told, and alike everywhere. Each goroutine reads its own last command anywhere.
func TestSubmit(t *testing.T) {
	const submitters, commands = 12, 150
	all, machines := local(t, 3)
	ctx := within(t, time.Minute)
	var mu sync.Mutex
	places := map[string]string{} // by result
	var running sync.WaitGroup
	for s := range submitters {
		running.Go(func() {
			for i := range commands {
				line := fmt.Sprintf("%d.%d", s, i) + strings.Repeat("x", (s*i)%700)
				result, err := all[(s+i)%3].Submit(ctx, []byte(line))
				if err != nil {
					t.Errorf("%.10s: %v", line, err)
					return
				}
				mu.Lock()
				places[string(result)] = line
				mu.Unlock()
				if m := machines[i%3]; i%10 == 0 {
					var there bool
					err := all[i%3].Read(ctx, func() { there = slices.Contains(m.lines, line) })
					if err != nil || !there {
						t.Errorf("replica %d does not show %.10s: %v", i%3+1, line, err)
					}
				}
			}
		})
	}
	running.Wait()
	want := linesOf(t, all[0], machines[0])
	if len(want) != submitters*commands || len(places) != len(want) {
		t.Fatalf("%d commands were applied and %d places told, of %d", len(want), len(places),
			submitters*commands)
	}
	for i, line := range want {
		if places[fmt.Sprint(i)] != line {
			t.Fatalf("the submitter of command %d, %.10s, was told another place", i, line)
		}
	}
	for i, r := range all {
		if !slices.Equal(linesOf(t, r, machines[i]), want) {
			t.Errorf("replica %d has other commands, or another order", i+1)
		}
		if !slices.Equal(machines[i].times, machines[0].times) {
			t.Errorf("replica %d has other times", i+1)
		}
	}
}

// A call with a context that has ended does not even reach the loop.
func TestEndedContext(t *testing.T) {
	var r Replica
	r.queue.prompt = func() { t.Fatal("it is queued") }
	r.reads.prompt, r.largest = r.queue.prompt, 100
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, short := r.Submit(ctx, []byte("x"))
	_, long := r.Submit(ctx, make([]byte, 1000))
	for _, err := range []error{short, long, r.Read(ctx, func() {})} {
		if !errors.Is(err, ErrNotApplied) || !errors.Is(err, context.Canceled) {
			t.Errorf("the error is %v", err)
		}
	}
}

// A machine that is slow fills its ring. Nothing is lost, and the other replicas go on.
func TestSlowMachine(t *testing.T) {
	all, machines := local(t, 3)
	machines[2].pause = 50 * time.Microsecond
	large := bytes.Repeat([]byte("0123456789abcdef"), all[0].largest/16)
	var running sync.WaitGroup
	for range 64 {
		running.Go(func() {
			for range 40 {
				if _, err := all[0].Submit(within(t, time.Minute), large); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	if n := len(linesOf(t, all[2], machines[2])); n != 2560 {
		t.Errorf("the slow machine has %d commands of 2560", n)
	}
}

// Without a quorum nothing is applied. Each error says whether the command still may be.
func TestNoQuorum(t *testing.T) {
	all, _ := local(t, 3)
	if _, err := all[0].Submit(within(t, 5*time.Minute), []byte("first")); err != nil {
		t.Fatal(err)
	}
	all[1].Close()
	all[2].Close()
	var err error
	until(t, "the loop sends a command before its deadline", func() bool {
		_, err = all[0].Submit(within(t, 300*time.Millisecond), []byte("lost"))
		return !errors.Is(err, ErrNotApplied)
	})
	if !errors.Is(err, ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a command without a quorum: %v", err)
	}
	if err := all[0].Read(within(t, 300*time.Millisecond),
		func() { t.Error("it reads") }); err == nil {
		t.Error("a read without a quorum succeeds")
	}
	_, err = all[0].Submit(t.Context(), make([]byte, MaxCommand+1))
	if !errors.Is(err, ErrNotApplied) {
		t.Errorf("a command that is too large: %v", err)
	}
	waits := make(chan error)
	go func() {
		_, err := all[0].Submit(t.Context(), []byte("waits"))
		waits <- err
	}()
	time.Sleep(10 * time.Millisecond)
	all[0].Close()
	if err := <-waits; !errors.Is(err, ErrClosed) {
		t.Errorf("a command that waits while the replica closes: %v", err)
	}
	if _, err := all[0].Submit(t.Context(), nil); !errors.Is(err, ErrClosed) {
		t.Errorf("a command after Close: %v", err)
	}
}

// durable describes three replicas with disks that meet over UDP on loopback.
type durable struct {
	t        testing.TB
	file     *cluster.File
	dirs     []string
	levels   [3]uint32
	keyFile  string
	hold     bool // the level
	replicas []*Replica
	machines []*journal
}

func newDurable(t testing.TB) *durable {
	d := &durable{t: t, file: cluster.New(), replicas: make([]*Replica, 3),
		machines: make([]*journal, 3)}
	d.file.Transport, d.file.Storage = cluster.TransportUDP, cluster.StorageWAL
	d.file.Window, d.file.ValueBytes = 1<<12, 1<<22
	port, err := cluster.FreePorts(3)
	must(t, err)
	for i := range 3 {
		n := cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client)
		n.IP = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		n.Port = port + uint16(i)
		d.dirs = append(d.dirs, t.TempDir())
		if n.Identity, err = cluster.DrawIdentity(d.dirs[i]); err != nil {
			t.Fatal(err)
		}
		d.file.Nodes = append(d.file.Nodes, n)
	}
	if err := d.file.Validate(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for i := range d.replicas {
			d.close(i)
		}
	})
	return d
}

func (d *durable) open(i int) {
	d.t.Helper()
	d.machines[i] = &journal{}
	if err := d.openWith(i, d.machines[i]); err != nil {
		d.t.Fatal(err)
	}
}

func (d *durable) openWith(i int, m Machine) (err error) {
	d.replicas[i], err = Open(Config{File: d.file, Node: uint16(i + 1), StateDir: d.dirs[i],
		Machine: m, Level: d.levels[i], KeyFile: d.keyFile, HoldLevel: d.hold})
	return err
}

func (d *durable) close(i int) {
	if r := d.replicas[i]; r != nil {
		d.replicas[i] = nil
		if err := r.Close(); err != nil {
			d.t.Error(err)
		}
	}
}

// The error of a request that times out names the peers that are silent.
func TestErrorNamesSilentPeers(t *testing.T) {
	d := newDurable(t)
	d.open(0)
	const want = "node 2 has never been heard; node 3 has never been heard"
	var err error
	stalltest.Poll{Timeout: time.Minute}.Await(t, "the error says: "+want, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		err = d.replicas[0].Read(ctx, func() {})
		return err != nil && strings.Contains(err.Error(), want)
	}, func() string { return fmt.Sprint(err) })
}

// Replicas restart one after the other, twice, and all at once, while others submit. All
// that was answered is there afterwards, once.
func TestRestart(t *testing.T) {
	t.Parallel()
	d := newDurable(t)
	for i := range 3 {
		d.open(i)
	}
	answered := map[string]bool{}
	submit := func(r *Replica, line string) {
		t.Helper()
		if _, err := r.Submit(within(t, 5*time.Minute), []byte(line)); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		answered[line] = true
	}
	for round := range 2 {
		for i := range 3 {
			d.close(i)
			for n := range 30 {
				submit(d.replicas[(i+1+n%2)%3], fmt.Sprintf("%d.%d.%d", round, i, n))
			}
			d.open(i)
			submit(d.replicas[i], fmt.Sprintf("%d.%d.back", round, i))
		}
		for i := range 3 {
			d.close(i)
		}
		for i := range 3 {
			d.open(i)
		}
	}
	want := linesOf(t, d.replicas[0], d.machines[0])
	seen := map[string]bool{}
	for _, line := range want {
		if seen[line] {
			t.Errorf("%s was applied twice", line)
		}
		seen[line] = true
	}
	if !maps.Equal(seen, answered) {
		t.Errorf("%d commands were answered, and %d are there", len(answered), len(seen))
	}
	for i, r := range d.replicas {
		if !slices.Equal(linesOf(t, r, d.machines[i]), want) {
			t.Errorf("replica %d has other commands", i+1)
		}
		if !slices.Equal(d.machines[i].times, d.machines[0].times) {
			t.Errorf("replica %d has other times", i+1)
		}
	}
}
