package storage

import (
	"io"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// worker is an application of 2.5 MB that has applied for so many nanoseconds.
type worker struct {
	bareLog
	spent paxos.Time
}

func (w *worker) ApplyTime() paxos.Time   { return w.spent }
func (w *worker) Restore(io.Reader) error { return nil }

func (w *worker) Checkpoint() func(io.Writer) error {
	return func(to io.Writer) error {
		_, err := to.Write(make([]byte, 2.5e6))
		return err
	}
}

// The first checkpoint is due after 2 s of work. The next one waits 0.1 s longer, for its size.
func TestCheckpointIsDueByWork(t *testing.T) {
	x, app := newTestLearner(t), new(worker)
	x.app, x.service = app, app
	x.must(x.start())
	for _, due := range []paxos.Time{2e9, 4.11e9} {
		x.fill("costly", 1)
		for _, app.spent = range []paxos.Time{due - 0.02e9, due} {
			if got := x.WantsCheckpoint(x.l); got != (app.spent == due) {
				t.Fatalf("after %d ns of work a checkpoint is due: %v", app.spent, got)
			}
		}
		x.checkpoint()
	}
}

// An acceptor tells its leader of a slow write, but not of a quick one, nor of a disk that hangs.
func TestOnlyASlowDiskIsExcused(t *testing.T) {
	x := newTestLearner(t)
	d := AcceptorLog{Log: &Log{WAL: x.Log().WAL}, SlowAfter: 10, HungAfter: 100}
	expect := func(now paxos.Time, want int) {
		t.Helper()
		out := outbox.NewOutboxOf(4, 0)
		out.After = append(out.After, paxos.Message{Kind: wire.KindHeard, To: 2})
		d.Excuse(now, out)
		if len(out.Now) != want {
			t.Errorf("at %d it sends %d messages, want %d", now, len(out.Now), want)
		}
	}
	expect(50, 0)
	x.deliver("pending")
	expect(59, 0)
	expect(60, 1)
	expect(149, 1)
	expect(150, 0)
}

// A promise that waits for a slow write is excused once, however many pages it has.
func TestSlowPromiseIsExcusedOnce(t *testing.T) {
	x := newTestLearner(t)
	d := AcceptorLog{Log: &Log{WAL: x.Log().WAL}, SlowAfter: 10, HungAfter: 100}
	out := outbox.NewOutboxOf(4, 0)
	d.Excuse(50, out)
	x.deliver("pending")
	page := paxos.Message{Kind: wire.KindPromise, To: 2, Ballot: wire.MakeBallot(1, 2)}
	out.After = append(out.After, page, page)
	d.Excuse(60, out)
	if len(out.Now) != 1 {
		t.Fatalf("it sends %d messages, want 1", len(out.Now))
	}
	if m := out.Now[0]; m.Kind != wire.KindRefused || m.To != page.To || m.Ballot != page.Ballot {
		t.Errorf("it sends %+v, want a refusal of the promised ballot", m)
	}
}

// A pre-vote answer that leaves with a promise names its ballot, unless it has later news.
func TestReleasedAnswerReportsTheCandidate(t *testing.T) {
	promise := paxos.Message{Kind: wire.KindPromise, Ballot: 5}
	vote := paxos.Message{Kind: wire.KindAccepted, Ballot: 5}
	for name, c := range map[string]struct {
		beside  paxos.Message
		heard   paxos.Ballot
		flags   uint8
		updated bool
	}{
		"no leader":          {promise, 0, 0, true},
		"an earlier leader":  {promise, 4, 0, true},
		"an idle leader":     {promise, 4, wire.FlagWake, true},
		"the same candidate": {promise, 5, wire.FlagCandidate, true},
		"the ballot leads":   {promise, 5, 0, false},
		"a later leader":     {promise, 6, 0, false},
		"no promise":         {vote, 4, 0, false},
	} {
		want := paxos.Message{Kind: wire.KindProbed, Ballot: c.heard, Flags: c.flags, Age: 99}
		released := []paxos.Message{want, c.beside}
		reportCandidate(released)
		if c.updated {
			want = paxos.Message{Ballot: promise.Ballot, Flags: wire.FlagCandidate}
		}
		got := released[0]
		if got.Ballot != want.Ballot || got.Flags != want.Flags || got.Age != want.Age {
			t.Errorf("%s: the answer is %+v, want %+v", name, got, want)
		}
	}
}
