package node

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// keyChecker is a log that fails a test if a record has a key twice.
type keyChecker struct {
	slog.Handler
	t *testing.T
}

func (keyChecker) Enabled(context.Context, slog.Level) bool { return true }

func (c keyChecker) Handle(_ context.Context, r slog.Record) error {
	// The standard handlers add the first four, and a Process adds its group.
	keys := []string{slog.TimeKey, slog.LevelKey, slog.MessageKey, slog.SourceKey, "group"}
	for a := range r.Attrs {
		if slices.Contains(keys, a.Key) {
			c.t.Errorf("the record %q has the key %q twice", r.Message, a.Key)
		}
		keys = append(keys, a.Key)
	}
	return nil
}

// A JSON parser keeps only one value of a key, so a second "level" would hide the severity.
func TestRecordsHaveNoKeyTwice(t *testing.T) {
	log := slog.New(keyChecker{slog.DiscardHandler, t})
	for kind := paxos.EventLeading; kind.String() != "?"; kind++ {
		e := paxos.Event{Kind: kind, Node: 1, Instance: 1, Count: 1, Level: paxos.Level{Library: 1},
			Ballot: wire.MakeBallot(2, 4), Other: wire.MakeBallot(3, 9),
			Leadership: paxos.Leadership{Cause: outbox.CauseStuck}}
		logNotice(log, &Notice{Node: 4, Event: e})
	}
}
