package outbox

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// Programs tell events apart by their names.
func TestEventNames(t *testing.T) {
	for i, name := range eventNames {
		if name == "" || slices.Index(eventNames[:], name) != i {
			t.Errorf("event %d has the name %q", i, name)
		}
	}
	if got := EventFewLearners.String(); got != "few-learners" {
		t.Errorf("the last one is %s", got)
	}
}

// A full outbox drops messages and counts them. It never grows.
func TestOutboxIsBounded(t *testing.T) {
	out := NewOutbox()
	for range OutboxSize + 10 {
		out.Send(wire.KindHi, 1)
		SendAfter(out, wire.KindHi, 1)
		Emit(out, Event{Kind: EventStopped})
	}
	if len(out.Now) != OutboxSize || len(out.After) != OutboxSize || out.Dropped != 20 ||
		len(out.Events) != eventsSize || out.EventsDropped == 0 {
		t.Errorf("%d now, %d after, %d dropped, %d events", len(out.Now), len(out.After),
			out.Dropped, len(out.Events))
	}
	if out.Bytes(ArenaSize) == nil || out.Bytes(1) != nil {
		t.Error("the arena")
	}
	if out.Reset(); out.Bytes(1) == nil {
		t.Error("the arena is not empty after a reset")
	}
}

// Only a fork, or a quorum that has lost its promises, may need disaster recovery.
func TestRecoveryIsTheLastAdvice(t *testing.T) {
	for kind := range NumEvents {
		text := Event{Kind: kind}.String()
		before, _, advises := strings.Cut(text, "cluster recover")
		lost := kind == EventStopped || kind == EventForgotten
		if advises != (lost || kind == EventForked) || lost && !strings.Contains(before, "Start ") {
			t.Errorf("%v: %s", kind, text)
		}
	}
}
