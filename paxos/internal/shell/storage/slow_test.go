package storage

import (
	"io"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// worker is an application of 2.5 MB that has applied for so many nanoseconds.
type worker paxos.Time

func (w *worker) ApplyTime() paxos.Time   { return paxos.Time(*w) }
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
	x.app = app
	x.must(x.start())
	for _, due := range []worker{2e9, 4.11e9} {
		x.fill("costly", 1)
		for _, *app = range []worker{due - 0.02e9, due} {
			if got := x.WantsCheckpoint(x.l); got != (*app == due) {
				t.Fatalf("after %d ns of work a checkpoint is due: %v", *app, got)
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
