package replica

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// loaded is a replica whose state machine takes virtual time. The test is the rest of its cluster.
type loaded struct {
	*feed
	core    *core
	session client.SessionID
	sent    []paxos.Delivery // and not delivered
	cost    time.Duration    // of a command
	commit  time.Duration    // after the last command of a batch
	worked  paxos.Time
	reads   int // of the clock
}

func (l *loaded) Apply(c Command) []byte {
	l.worked += int64(l.cost)
	if !c.More {
		l.worked += int64(l.commit)
	}
	return nil
}

func (l *loaded) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }

func (l *loaded) Restore(io.Reader) error {
	l.worked += int64(time.Minute)
	return nil
}

func newLoaded(t *testing.T, cost time.Duration) *loaded {
	l := &loaded{cost: cost}
	l.core = newCallee(l)
	l.core.applier.pace.clock = func() int64 {
		l.reads++
		return l.worked
	}
	l.feed = newFeedOf(t, &l.core.queue)
	l.session = l.open(1)
	l.q.onSend = func(id client.SessionID, sequence uint64, value []byte) {
		l.sent = append(l.sent, paxos.Delivery{Client: id.Client, Generation: id.Generation,
			Sequence: sequence, Data: value})
	}
	return l
}

// offer submits n commands with a deadline, and returns how many values are on their way then.
func (l *loaded) offer(n int, deadline paxos.Time) (all []*request, sent int) {
	for range n {
		r := newRequest(kindCommand, nil)
		r.deadline = deadline
		l.q.add(r)
		all = append(all, r)
	}
	l.step()
	return all, len(l.sent)
}

// round offers n commands, and applies those that are sent after some time in transit. It cancels
// the others.
func (l *loaded) round(n int, transit time.Duration) (sent int) {
	all, sent := l.offer(n, 0)
	for _, r := range all[sent:] {
		if err := r.giveUp(); !errors.Is(err, ErrNotApplied) {
			l.t.Fatalf("a command that waits is given up with %v", err)
		}
	}
	l.now += int64(transit)
	l.step(reply(l.session, l.sent[0].Sequence, uint32(sent), paxos.StatusDelivered))
	l.deliverAll()
	l.core.applier.drain()
	return sent
}

func (l *loaded) deliverAll() {
	for i := range l.sent {
		l.core.deliver(&l.sent[i])
	}
	l.sent = nil
}

// settle returns how many commands of a long queue are sent after some rounds.
func (l *loaded) settle(rounds int, transit time.Duration) (sent int) {
	for range rounds {
		sent = l.round(outstanding, transit)
	}
	return sent
}

func TestBacklogIsBoundedInTime(t *testing.T) {
	for _, c := range []struct {
		name                  string
		cost, commit, transit time.Duration
		min, max              int
	}{
		{name: "slow", cost: 5 * time.Millisecond, min: 20, max: 22},
		{name: "very slow", cost: time.Second, min: minBacklog, max: minBacklog},
		{name: "far", cost: 5 * time.Millisecond, transit: 300 * time.Millisecond,
			min: 75, max: 82},
		{name: "fast", cost: 100 * time.Microsecond, min: outstanding, max: outstanding},
		{name: "slow commits", commit: time.Second, min: outstanding, max: outstanding},
	} {
		l := newLoaded(t, c.cost)
		l.commit = c.commit
		l.round(1, c.transit)
		if sent := l.settle(12, c.transit); sent < c.min || sent > c.max {
			t.Errorf("%s: %d commands are sent at once, want %d to %d", c.name, sent, c.min, c.max)
		}
	}
}

// The limit follows a state machine that becomes slow, and forgets one long command.
func TestBacklogFollowsTheCost(t *testing.T) {
	l := newLoaded(t, time.Microsecond)
	l.settle(40, 0)
	l.cost = 5 * time.Millisecond
	if sent := l.settle(2, 0); sent > 22 {
		t.Errorf("%d slow commands are sent at once", sent)
	}
	l.cost = time.Minute
	l.round(minBacklog, 0)
	l.cost = time.Microsecond
	if sent := l.settle(15, 0); sent != outstanding {
		t.Errorf("%d commands are sent at once after long ones", sent)
	}
}

// A fast state machine is seldom timed, and neither a restore nor a read counts as its cost.
func TestFastMachineIsNotHeldBack(t *testing.T) {
	l := newLoaded(t, time.Microsecond)
	l.settle(4, 0)
	a := &l.core.applier
	var checkpoint bytes.Buffer
	must(t, a.freeze(forCheckpoint)(&checkpoint))
	restored := a.feeder.call(func() error { return a.restore(&checkpoint) })
	a.drain()
	must(t, restored())
	l.reads = 0
	if sent := l.round(outstanding, 0); sent != outstanding || l.reads > outstanding/25 {
		t.Errorf("%d commands are sent at once, with %d readings of the clock", sent, l.reads)
	}
}

// Commands that wait hold up no no-op, and no part that costs no Apply. A refusal ends them.
func TestHeldCommandsAreOvertaken(t *testing.T) {
	l := newLoaded(t, time.Second)
	l.round(1, 0)
	all, before := l.offer(10, 0)
	for _, offset := range []int{0, 1} {
		part := append(appendPartHeader(nil, 7, 2, offset), 'x')
		l.q.add(newRequest(kindPart, part[kindSize:]))
	}
	l.q.add(newRead(func() {}))
	l.step()
	l.step()
	if len(l.sent) != before+2 {
		t.Errorf("%d values pass, want the first part and the read", len(l.sent)-before)
	}
	l.q.refuse(byExclusion, ErrClosed, false)
	if _, err, _ := all[before].ended(); !errors.Is(err, ErrNotApplied) {
		t.Errorf("a command that waits ends with %v", err)
	}
}

// Commands with time for an answer go first. Late ones only keep the state machine busy.
func TestLateCommandsYield(t *testing.T) {
	l := newLoaded(t, 5*time.Millisecond)
	l.settle(3, 0)
	isSent := func(r *request) bool { return r.state.Load() == sent }
	applyAll := func() {
		l.deliverAll()
		l.core.applier.drain()
		l.step()
	}
	l.offer(21, 0)
	late, _ := l.offer(30, l.now+5e6)
	timely, _ := l.offer(15, l.now+1e9)
	applyAll()
	if !isSent(timely[14]) || slices.ContainsFunc(late, isSent) {
		t.Error("late commands take the place of others")
	}
	applyAll()
	if !isSent(late[29]) || isSent(late[10]) {
		t.Error("an idle state machine does not get the newest commands, or gets too many")
	}
}

// Commands of other replicas send remote clients elsewhere, but leave room for local ones.
func TestLaggingReplicaSaysSo(t *testing.T) {
	l := newLoaded(t, 10*time.Millisecond)
	l.settle(3, 0)
	isStalled := func() bool {
		_, flags := l.core.service.callee.Limit(l.now)
		return flags&call.Stalled != 0
	}
	for range 2 * maxStretches {
		l.core.deliver(&paxos.Delivery{Sequence: 1, Data: callsOf(1, "abc"),
			Level: paxos.Level{Library: wire.LevelCalls}})
	}
	if _, sent := l.offer(1, 0); sent != 1 || !isStalled() {
		t.Errorf("behind others' commands %d is sent; stalled: %v", sent, isStalled())
	}
	l.deliverAll()
	l.core.applier.drain()
	if isStalled() || l.q.backlog.ahead() != 0 {
		t.Errorf("%d commands are left; stalled: %v", l.q.backlog.ahead(), isStalled())
	}
}

// A replica that keeps up has no backlog, however long nobody has asked for it.
func TestUnobservedBacklogIsShort(t *testing.T) {
	l := newLoaded(t, time.Microsecond)
	for range 2 * maxStretches * stretchCommands {
		l.core.applier.drain()
		l.core.deliver(&paxos.Delivery{Sequence: 1, Data: []byte{kindCommand}})
	}
	if n := l.core.service.callee.backlog().ahead(); n > stretchCommands {
		t.Errorf("the backlog has %d commands", n)
	}
}

// The head of the line keeps the backlog above the limit at which a newcomer would get in.
func TestLineGoesFirst(t *testing.T) {
	for _, c := range []struct {
		cost time.Duration
		turn call.Turn
		want int64
	}{
		{10 * time.Millisecond, call.Turn{}, 10},
		{10 * time.Millisecond, call.Turn{Position: 1, Pause: 80e6}, 19},
		{10 * time.Millisecond, call.Turn{Position: 5, Pause: 80e6}, 15},
		{10 * time.Millisecond, call.Turn{Position: 50, Pause: 80e6}, 10},
		{10 * time.Millisecond, call.Turn{Position: 1, Pause: 80e6, TimeLeft: 250e6}, 15},
		{10 * time.Millisecond, call.Turn{Position: 1, Pause: 80e6, TimeLeft: 1}, 10},
		{time.Second, call.Turn{}, minBacklog},
		{time.Second, call.Turn{Position: 1, Pause: 80e6}, minBacklog + 1},
	} {
		b := backlog{cost: int64(c.cost)}
		for range outstanding {
			b.Admit(c.turn)
		}
		if got := b.admitted[fromRemote]; got != c.want {
			t.Errorf("commands of %v at %+v: %d are admitted, want %d", c.cost, c.turn, got, c.want)
		}
	}
}
