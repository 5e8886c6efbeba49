package replica

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// alarms is a DeadlineMachine. A command that is a duration sets an alarm.
type alarms struct {
	Set      []time.Duration // sorted
	History  []string
	Position uint64
	Time     time.Duration // of the last command
}

func (m *alarms) Apply(c Command) []byte {
	m.History = append(m.History, string(c.Data))
	m.Position = c.Position + 1
	m.Time = c.Time
	if d, err := time.ParseDuration(string(c.Data)); err == nil {
		m.Set = append(m.Set, c.Time+d)
		slices.Sort(m.Set)
	}
	return nil
}

func (m *alarms) Deadline() (time.Duration, bool) {
	if len(m.Set) == 0 {
		return 0, false
	}
	return m.Set[0], true
}

// Expire trusts the replica, and handles one alarm only.
func (m *alarms) Expire(t Tick) {
	m.Set, m.History = m.Set[1:], append(m.History, fmt.Sprint("rang@", t.Time))
}

func (m *alarms) IsShort([]byte) bool       { return true }
func (m *alarms) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(m) }

func (m *alarms) Checkpoint() func(io.Writer) error {
	frozen, _ := json.Marshal(m)
	return func(w io.Writer) error {
		_, err := w.Write(frozen)
		return err
	}
}

// feedLog delivers entries of the form "MILLISECONDS:COMMAND". One without a command is a tick.
func feedLog(p *Passive, log string) {
	for entry := range strings.FieldsSeq(log) {
		ms, command, _ := strings.Cut(entry, ":")
		at, _ := time.ParseDuration(ms + "ms")
		d := paxos.Delivery{Sequence: 1, Time: int64(at), Data: []byte(tickValue)}
		if command != "" {
			d.Data = append([]byte{kindCommand}, command...)
		}
		p.service.Deliver(&d)
	}
}

// The log alone decides when Expire is called, wherever a replica has installed a snapshot.
func TestExpireFollowsTheLog(t *testing.T) {
	for log, want := range map[string]string{
		"0:5ms 4: 5: 5:a 6: 7: 8:b":         "5ms a rang@6ms b",
		"0:5ms 6:a 6:":                      "5ms rang@6ms a",
		"0:1.5ms 2: 3:":                     "1.5ms rang@3ms",
		"0:1ms 0:1ms 0:1ms 9: 9:a 9: 9:":    "1ms 1ms 1ms rang@9ms rang@9ms a rang@9ms",
		"0:2562047h47m16.854775807s 9: 9:a": "2562047h47m16.854775807s a",
	} {
		m := &alarms{}
		p := newPassive(cluster.New(), m)
		feedLog(p, log)
		p.Apply()
		restored := &alarms{}
		p = newPassive(cluster.New(), restored)
		for entry := range strings.FieldsSeq(log) {
			feedLog(p, entry)
			var snapshot bytes.Buffer
			must(t, p.service.Checkpoint()(&snapshot))
			restored = &alarms{}
			p = newPassive(cluster.New(), restored)
			must(t, p.service.Restore(&snapshot))
		}
		if strings.Join(m.History, " ") != want || !slices.Equal(m.History, restored.History) {
			t.Errorf("%s: got %q, and with snapshots %q", log, m.History, restored.History)
		}
	}
}

// The loop leaves Expire to the goroutine, and only a near deadline wakes it.
func TestLoopNeverExpires(t *testing.T) {
	m, wakes := &alarms{}, 0
	p := newPassive(cluster.New(), m)
	hook := p.Share(func() int64 { return 0 }, func() { wakes++ })
	feedLog(p, "0:1h 0:1ms 0:1s 2:a")
	hook.Cycle(0)
	if len(m.History) != 3 || wakes != 1 {
		t.Errorf("the loop has applied %q, and was woken %d times", m.History, wakes)
	}
}

type alarmsOnDisk struct{ *alarms }

func (m alarmsOnDisk) Sync() (uint64, error) { return m.Position, nil }
func (m alarmsOnDisk) Err() error            { return nil }

// Wherever a database has stopped, a replay of the log gives it each call of Expire once. Until
// then its state is not compared with those of others.
func TestDatabaseReplaysTicks(t *testing.T) {
	log := strings.Fields("0:1ms 0:5ms 2: 6: 7:1ms 9:-8ms 10: 11:a")
	f := cluster.New()
	f.Storage = cluster.StorageWAL
	for stop := range log {
		m := alarmsOnDisk{&alarms{}}
		for _, entries := range [][]string{log[:stop], log} {
			p := newPassive(f, m)
			for i, entry := range entries {
				if len(entries) > stop && i < stop && !p.applier.mayBeAhead() {
					t.Errorf("a database with %d entries is compared after %d", stop, i)
				}
				feedLog(p, entry)
				p.Apply()
			}
		}
		const want = "1ms 5ms rang@2ms rang@6ms 1ms rang@9ms -8ms rang@10ms a"
		if got := strings.Join(m.History, " "); got != want {
			t.Errorf("after a stop at %d: %s", stop, got)
		}
	}
}

// Alarms ring without further commands, alike on all replicas and never early, although the leader
// stops or all restart. While one is set, the idle time reaches the log.
func TestDeadlinesAcrossFailures(t *testing.T) {
	t.Parallel()
	d, machines := newDurable(t), [3]*alarms{}
	restart := func(replicas ...int) {
		for _, i := range replicas {
			d.close(i)
		}
		for _, i := range replicas {
			machines[i] = &alarms{}
			must(t, d.openWith(i, machines[i]))
		}
	}
	submit := func(command string) (at time.Duration) {
		_, err := d.replicas[0].Submit(within(t, time.Minute), []byte(command))
		must(t, err)
		d.replicas[0].Peek(func() { at = machines[0].Time })
		return at
	}
	restart(0, 1, 2)
	for round, fail := range []func(){
		func() {},
		func() { d.close(max(0, slices.IndexFunc(d.replicas, (*Replica).Leads))) },
		func() { restart(0, 1, 2) },
	} {
		began, histories := time.Now(), map[string]bool{}
		submit("300ms")
		fail()
		for i := range d.replicas {
			var history []string
			if d.replicas[i] == nil {
				continue
			}
			until(t, "the alarm rings", func() bool {
				d.replicas[i].Peek(func() { history = slices.Clone(machines[i].History) })
				return len(history) == 2*(round+1)
			})
			histories[fmt.Sprint(history)] = true
			if took := time.Since(began); took < 300*time.Millisecond || len(histories) > 1 {
				t.Fatalf("after %v the replicas have %v", took, histories)
			}
		}
		if i := slices.Index(d.replicas, nil); i >= 0 {
			restart(i)
		}
	}
	set, logged := submit("1h"), time.Duration(0)
	until(t, "the idle time is logged", func() bool {
		d.replicas[0].Peek(func() { logged = d.replicas[0].applier.now().Time })
		return logged > set+2*time.Second
	})
}

// All replicas see the clock jump at the same command. Later deadlines pass by themselves.
func TestAdvanceClock(t *testing.T) {
	var machines [3]alarms
	all, _ := localWith(t, 3, func(c *Config) { c.Machine = &machines[c.Node-1] })
	ctx := within(t, time.Minute)
	state := func(i int) (text string, left int) {
		m := &machines[i]
		must(t, all[i].Read(ctx, func() { text, left = fmt.Sprint(m), len(m.Set) }))
		return text, left
	}
	for i := range 30 {
		_, err := all[i%3].Submit(ctx, []byte("2h"))
		must(t, err)
		for _, want := range []int{1, 0} {
			must(t, all[0].AdvanceClock(ctx, time.Hour))
			if text, left := state(1); left != want {
				t.Fatalf("want %d alarms: %s", want, text)
			}
		}
	}
	_, err := all[0].Submit(ctx, []byte("1ms"))
	must(t, err)
	at := time.Duration(all[0].applier.deadlines.expireAt.Load())
	if at > time.Hour && int64(at) != never {
		t.Errorf("the tick is planned for %v on the leader's clock", at)
	}
	until(t, "the alarm rings alike", func() bool {
		a, left := state(0)
		b, _ := state(2)
		return left == 0 && a == b
	})
	if all[0].AdvanceClock(ctx, -1) == nil || all[0].AdvanceClock(ctx, math.MaxInt64) == nil ||
		new(Replica).AdvanceClock(ctx, 1) == nil {
		t.Error("the clock goes back, overflows, or jumps outside a test")
	}
}

// newPassive returns a running replica of a state machine in memory.
func newPassive(f *cluster.File, m Machine) *Passive {
	p, _ := NewPassive(f, m, nil, nil) // only a database fails
	p.Begin()
	return p
}
