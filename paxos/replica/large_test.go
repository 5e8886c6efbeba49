package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/seedtest"
)

// withoutHurry sets timers that suit a busy machine and the race detector. A loop then needs
// seconds for the megabytes in its rings. With a much shorter leader timeout no leader lasts.
func withoutHurry(c *Config) {
	t := &c.File.Timing
	t.Retry = time.Second
	t.ClientRetry = 5 * time.Second
	t.LeaderTimeout = 20 * time.Second
	t.Lease, t.SlowAfter = time.Minute, time.Minute
}

// Commands of megabytes arrive whole, beside small ones, on every replica.
func TestLargeCommands(t *testing.T) {
	all, machines := localWith(t, 3, withoutHurry)
	ctx := within(t, 15*time.Minute)
	want := map[string]bool{}
	var running sync.WaitGroup
	for i, r := range all {
		large := make([]byte, 5<<20+i)
		for at := range large {
			large[at] = byte(at>>12 + i)
		}
		want[string(large)] = true
		running.Go(func() {
			if _, err := r.Submit(ctx, large); err != nil {
				t.Error(err)
			}
		})
		running.Go(func() {
			for n := range 100 {
				if _, err := r.Submit(ctx, fmt.Appendf(nil, "%d.%d", i, n)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	for i, r := range all {
		lines, whole := linesOf(t, r, machines[i]), 0
		for _, line := range lines {
			if want[line] {
				whole++
			}
		}
		if len(lines) != 303 || whole != 3 {
			t.Errorf("replica %d has %d commands of 303, and %d large ones of 3", i+1, len(lines),
				whole)
		}
	}
}

// A large command that waits says what ended it, like a small one.
func TestLargeWithoutQuorum(t *testing.T) {
	all, _ := local(t, 3)
	if _, err := all[0].Submit(within(t, 5*time.Minute), nil); err != nil {
		t.Fatal(err)
	}
	all[1].Close()
	all[2].Close()
	large := make([]byte, 1<<20)
	_, err := all[0].Submit(within(t, 100*time.Millisecond), large)
	if !errors.Is(err, ErrNotApplied) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a large command without a quorum: %v", err)
	}
	waits := make(chan error)
	go func() {
		_, err := all[0].Submit(t.Context(), large)
		waits <- err
	}()
	time.Sleep(10 * time.Millisecond)
	all[0].Close()
	if err := <-waits; !errors.Is(err, ErrNotApplied) || !errors.Is(err, ErrClosed) {
		t.Errorf("a large command that waits while the replica closes: %v", err)
	}
}

// Values may be so small that a part has one byte of a command. Smaller ones are refused.
func TestSmallestValues(t *testing.T) {
	d := newDurable(t)
	d.file.MaxValue = partHeader
	r, err := Open(Config{File: d.file, Node: 1, StateDir: d.dirs[0], Machine: &journal{}})
	if err == nil {
		r.Close()
		t.Fatal("a replica runs with values that no part fits")
	}
	d.file.MaxValue++
	for i := range 3 {
		d.open(i)
	}
	command := strings.Repeat("0123456789", 5)
	if _, err := d.replicas[0].Submit(within(t, 5*time.Minute), []byte(command)); err != nil {
		t.Fatal(err)
	}
	if lines := linesOf(t, d.replicas[1], d.machines[1]); !slices.Equal(lines, []string{command}) {
		t.Errorf("another replica has %q", lines)
	}
}

// partsOf returns a command of n bytes in parts.
func partsOf(key uint64, n int) (values [][]byte) {
	for at := 0; at < n; at += 100 {
		v := []byte{kindPart}
		v = binary.LittleEndian.AppendUint64(v, key)
		v = binary.LittleEndian.AppendUint32(v, uint32(n))
		v = binary.LittleEndian.AppendUint32(v, uint32(at))
		values = append(values, append(v, bytes.Repeat([]byte{byte(key)}, min(100, n-at))...))
	}
	return values
}

// A replica that installs a snapshot between two parts goes on exactly like its sender.
func TestPartsRestore(t *testing.T) {
	var a, b parts
	var values [][]byte
	for key := range uint64(50) {
		values = append(values, partsOf(key, 100+int(key)*70)...)
	}
	seedtest.Rand(t).Shuffle(len(values),
		func(i, j int) { values[i], values[j] = values[j], values[i] })
	for i, v := range values {
		if a.values++; i%20 == 0 {
			var state bytes.Buffer
			write := a.freeze()
			a.add(v)
			if err := write(&state); err != nil {
				t.Fatal(err)
			}
			if err := b.restore(&state); err != nil || state.Len() > 0 {
				t.Fatalf("restore: %v, and %d bytes are left", err, state.Len())
			}
			b.add(v)
		} else {
			command, whole := a.add(v)
			b.values++
			other, also := b.add(v)
			if whole != also || !bytes.Equal(command, other) {
				t.Fatalf("part %d makes a command of %d bytes here and %d there", i, len(command),
					len(other))
			}
		}
		if a.bytes != b.bytes || len(a.open) != len(b.open) {
			t.Fatalf("after part %d there are %d and %d bytes, of %d and %d commands", i, a.bytes,
				b.bytes, len(a.open), len(b.open))
		}
	}
	if len(a.open) != 0 || a.bytes != 0 {
		t.Errorf("%d commands and %d bytes are left", len(a.open), a.bytes)
	}
}

// The parts of a submitter that died are dropped in the end.
func TestPartsDropped(t *testing.T) {
	var p parts
	p.add(partsOf(1, 1000)[0])
	p.values += partsAge + 1
	p.add(partsOf(2, 1000)[0])
	if len(p.open) != 1 || p.open[0].command != 2 {
		t.Errorf("%d commands are open: the old one stayed", len(p.open))
	}
	// Arbitrary bytes in a part must do no harm.
	part := partsOf(3, 100)[0]
	binary.LittleEndian.PutUint32(part[kindSize+8:], 1<<31)
	p.add(part)
	p.add(part[:partHeader])
	p.add(part[:kindSize])
	if len(p.open) != 1 {
		t.Errorf("%d commands are open: one is larger than any may be", len(p.open))
	}
	p.drop(0)
	p.bytes = maxPartsBytes // as if of tiny parts
	if p.add(partsOf(4, 1000)[0]); len(p.open) != 0 {
		t.Error("a single command takes more than the room for all")
	}
}

// The machine may change a command that it is given. So it is given none that a checkpoint reads.
func TestFrozenPartsAreNotGiven(t *testing.T) {
	for _, frozen := range []bool{false, true} {
		var p parts
		s := submission{queue: &queue{waitlist: waitlist{prompt: func() {}}},
			command: bytes.Repeat([]byte("0123456789"), maxReused/8), partBytes: 3001}
		s.next()
		var command []byte
		for i, q := range s.waiting {
			if frozen && i == 30 {
				p.freeze()
			}
			command, _ = p.add(q.value)
		}
		if !bytes.Equal(command, s.command) || p.shared != frozen {
			t.Errorf("frozen: %v, shared: %v: %d bytes", frozen, p.shared, len(command))
		}
	}
}

// A Client's small command is applied before a large one that was started earlier.
func TestClientPassesLargeOnes(t *testing.T) {
	m := &journal{}
	all, config, err := LocalWithClients(1, func(c *Config) { c.Machine = m })
	must(t, err)
	defer all[0].Close()
	c, ended := dial(t, config), make(chan error, 2)
	all[0].Peek(func() { // no part is answered until both have started
		for _, size := range []int{2 << 20, 1} {
			c.Start(within(t, 5*time.Minute), make([]byte, size),
				func(_ []byte, err error) { ended <- err })
		}
	})
	must(t, errors.Join(<-ended, <-ended))
	if first := linesOf(t, all[0], m)[0]; len(first) != 1 {
		t.Errorf("the first command has %d bytes", len(first))
	}
}

// A command of moderate size reuses the memory of the one before, so the state machine may not
// keep it. Nothing of the earlier command shows, even through parts that overlap.
func TestPartsReuseMemory(t *testing.T) {
	var p parts
	join := func(values ...[]byte) (command []byte) {
		for _, v := range values {
			command, _ = p.add(v)
		}
		return command
	}
	half := func(command uint64, offset int) []byte {
		return append(appendPartHeader(nil, command, 4, offset), 'a'+byte(command), 'z')
	}
	first := join(half(1, 0), half(1, 2))
	if string(first) != "bzbz" || !p.shared {
		t.Fatalf("the first command is %q; shared is %v", first, p.shared)
	}
	second := join(half(2, 0), half(2, 0))
	if string(second) != "cz\x00\x00" || &second[0] != &first[0] {
		t.Errorf("the second command is %q, at %p after %p", second, second, first)
	}
	if join(partsOf(3, maxReused+1)...); p.shared {
		t.Error("a large command is not given to the state machine")
	}
}

// echoMemory is a Memory and the Machine that has it. It answers a command with a copy.
type echoMemory struct {
	Machine
	allocated, recycled atomic.Int64 // bytes
}

func (m *echoMemory) Apply(c Command) []byte { return slices.Clone(c.Data) }
func (m *echoMemory) Allocating(bytes int)   { m.allocated.Add(int64(bytes)) }
func (m *echoMemory) Recycle(result []byte)  { m.recycled.Add(int64(len(result))) }

func TestMemorySeesLargeCommandsAndUnusedResults(t *testing.T) {
	const size = 2 << 20
	all, machines := local(t, 3)
	var memories [3]echoMemory
	for i, r := range all {
		m := &memories[i]
		m.Machine = machines[i]
		r.Peek(func() {
			r.applier.machine = m
			r.applier.memory, r.applier.parts.memory = m, m
		})
	}
	ctx := within(t, 5*time.Minute)
	if result, err := all[0].Submit(ctx, make([]byte, size)); err != nil || len(result) != size {
		t.Fatalf("a result of %d bytes: %v", len(result), err)
	}
	for i, want := range []int64{0, size, size} {
		if err := all[i].Read(ctx, func() {}); err != nil {
			t.Fatal(err)
		}
		allocated, recycled := memories[i].allocated.Load(), memories[i].recycled.Load()
		if allocated != size || recycled != want {
			t.Errorf("replica %d has announced %d bytes, and recycled %d", i, allocated, recycled)
		}
	}
}
