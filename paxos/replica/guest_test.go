package replica

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// isOnLoop reports whether a loop calls.
func isOnLoop() bool {
	stack := make([]byte, 1<<14)
	return strings.Contains(string(stack[:runtime.Stack(stack, false)]), "(*Loop).cycle")
}

// picky is a journal to which commands are short, unless they begin with "long".
type picky struct {
	journal
	onLoop int           // commands that were applied there
	gate   chan struct{} // "long wait" waits for it; may be nil
}

func (p *picky) IsShort(command []byte) bool { return !strings.HasPrefix(string(command), "long") }

func (p *picky) Apply(c Command) []byte {
	if isOnLoop() {
		if p.onLoop++; !p.IsShort(c.Data) {
			p.wrong = append(p.wrong, fmt.Sprintf("the loop has applied %q", c.Data))
		}
	}
	if string(c.Data) == "long wait" && p.gate != nil {
		<-p.gate
	}
	return p.journal.Apply(c)
}

// funcHook is an event-loop hook that runs functions.
type funcHook chan func()

func (e funcHook) FD() int         { return -1 }
func (e funcHook) Deadline() int64 { return math.MaxInt64 }
func (e funcHook) Cycle(int64) (work int) {
	for ; len(e) > 0; work++ {
		(<-e)()
	}
	return work
}

// hookedReplica is a replica with an event-loop hook.
type hookedReplica struct {
	*Replica
	machine *picky
	guest   funcHook
}

func (i hookedReplica) onLoop(fn func()) {
	i.guest <- fn
	i.process.Prompt()
}

// inns starts three replicas. gate is that of the first two.
func inns(t *testing.T, gate chan struct{}) (all [3]hookedReplica) {
	t.Helper()
	replicas, err := LocalWith(len(all), func(c *Config) {
		i := &all[c.Node-1]
		if i.machine, i.guest = (&picky{}), make(funcHook, 16); c.Node < 3 {
			i.machine.gate = gate
		}
		c.Machine, c.Guest = i.machine, i.guest
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range replicas {
		all[i].Replica = r
		t.Cleanup(func() { r.Close() })
	}
	return all
}

// chain submits commands by one job, each third of them long. After each, a read has to see it.
func (i hookedReplica) chain(t *testing.T, name string, commands int, done func()) {
	var write, read Job
	var line string
	var place, seen int
	next := func() {
		if commands--; commands < 0 {
			done()
			return
		}
		line = fmt.Sprint([]string{"long", "short", "short"}[commands%3], name, commands)
		i.Start(&write, []byte(line))
	}
	write.Done = func(result []byte, err error) {
		_, unread := fmt.Sscan(string(result), &place)
		if err != nil || unread != nil || !isOnLoop() {
			t.Errorf("%s: %q, %v; on the loop: %v", line, result, err, isOnLoop())
		}
		i.StartRead(&read, func() { seen = slices.Index(i.machine.lines, line) })
	}
	read.Done = func(_ []byte, err error) {
		if err != nil || seen != place || !isOnLoop() {
			t.Errorf("%s is at %d, and its result says %d (%v)", line, seen, place, err)
		}
		next()
	}
	i.onLoop(next)
}

// Jobs, Submit and Peek mix on all replicas, with short and long commands.
func TestLoopAndGoroutineShareTheMachine(t *testing.T) {
	const commands = 60
	all := inns(t, nil)
	var running sync.WaitGroup
	for n, i := range all {
		running.Add(2)
		i.chain(t, fmt.Sprintf(" a%d ", n), commands, running.Done)
		i.chain(t, fmt.Sprintf(" b%d ", n), commands, running.Done)
		running.Go(func() {
			for k := range commands {
				if _, err := i.Submit(within(t, 5*time.Minute), fmt.Append(nil, n, k)); err != nil {
					t.Error(err)
				}
				i.Peek(func() { time.Sleep(time.Duration(k%3) * time.Millisecond) })
			}
		})
	}
	running.Wait()
	want := linesOf(t, all[0].Replica, &all[0].machine.journal)
	for _, i := range all {
		got := linesOf(t, i.Replica, &i.machine.journal)
		if len(got) != 9*commands || !slices.Equal(got, want) {
			t.Errorf("%d commands, not the %d of the first replica", len(got), len(want))
		}
	}
	// The goroutine gives the ring back.
	i, ctx := all[0], within(t, 5*time.Minute)
	i.Peek(func() { i.machine.onLoop = 0 })
	for onLoop := 0; onLoop == 0; i.Peek(func() { onLoop = i.machine.onLoop }) {
		if _, err := i.Submit(ctx, []byte("short")); err != nil {
			t.Fatalf("the loop applies nothing any more: %v", err)
		}
	}
}

// While two replicas apply a long command, they vote for the commands of the third. Their own wait,
// and a job that is given up meanwhile hears nothing more.
func TestLoopVotesBesideALongCommand(t *testing.T) {
	gate := make(chan struct{})
	open := sync.OnceFunc(func() { close(gate) })
	all := inns(t, gate)
	defer open()
	ctx := within(t, 5*time.Minute)
	if _, err := all[0].Submit(ctx, []byte("first")); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"long wait", "short", "short"} {
		if _, err := all[2].Submit(ctx, []byte(command)); err != nil {
			t.Fatal(err)
		}
	}
	j := &Job{Done: func([]byte, error) { t.Error("a job that was given up is done") }}
	all[0].onLoop(func() { all[0].Start(j, []byte("given up")) })
	for !slices.Contains(linesOf(t, all[2].Replica, &all[2].machine.journal), "given up") {
		if ctx.Err() != nil {
			t.Fatal("the job's command is not applied")
		}
	}
	outcome := make(chan error)
	all[0].onLoop(func() { outcome <- j.GiveUp() })
	if err := <-outcome; !errors.Is(err, ErrUnknown) {
		t.Errorf("the fate of a command that was sent: %v", err)
	}
	open()
	if got := linesOf(t, all[0].Replica, &all[0].machine.journal); len(got) != 5 {
		t.Errorf("applied: %q", got)
	}
	all[0].process.Inspect(func() {}) // after the cycle in which Done would be called
}
