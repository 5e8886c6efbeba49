package replica

import (
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/shell/call"
)

// streamEvents is a Stream's subscription.
type streamEvents struct {
	follower *call.Follower // nil: there is none
	handle   func(Event, error)
}

// Follow is Client.Follow for a thread that polls. Cycle calls handle for each event from a
// position on, once and in order. That takes no lock, and allocates only until it has had its
// usual load. The event's data is valid until handle returns.
//
// An error is one of Subscription.Next, and ends the subscription but not the stream. handle may
// call any method but Cycle and Drain. A stream has one subscription: Follow replaces the last one,
// and with a nil handle only ends it. It waits only for NewEvents.
func (s *Stream) Follow(from EventPosition, handle func(Event, error)) {
	if s.closed {
		return
	}
	s.events.close()
	if handle != nil {
		s.events = streamEvents{s.client.caller.Follow(from.History, from.Index), handle}
		s.awaitPlace(s.events.follower)
	}
}

// awaitPlace waits until a follower of new events has its position. It calls no function of the
// user: what arrives meanwhile waits for the next Cycle.
func (s *Stream) awaitPlace(f *call.Follower) {
	c := s.client
	for !f.IsPlaced() {
		now := dataplane.Now()
		work := c.poll(now)
		s.Flush(now)
		if work == 0 && !f.IsPlaced() && c.port.Arm() {
			c.sleeper.poll(s.fds, time.Millisecond, true)
		}
	}
}

func (e *streamEvents) close() {
	if e.follower != nil {
		e.follower.Close()
	}
	*e = streamEvents{}
}

func (e *streamEvents) isDue() bool { return e.follower != nil && e.follower.Ready() }

// report calls handle for the events that have arrived, and returns how many they are.
func (e *streamEvents) report() (events int) {
	for e.isDue() {
		event, ok, err := nextEvent(e.follower)
		handle := e.handle
		if err != nil {
			e.close()
		}
		if ok || err != nil {
			handle(event, err)
			events++
		}
	}
	return events
}
