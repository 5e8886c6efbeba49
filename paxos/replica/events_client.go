package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// EventPosition is the place of an event, the same on every replica. The zero value is that of a
// cluster's first event.
type EventPosition struct {
	// History proves the events before the position, since a restore or a disaster recovery gives
	// indexes out again. It changes whenever all nodes have been down, and a replica knows which
	// histories it continues. So store it with each index, and do not compare it. 0 stands for any.
	History uint64
	// Index counts the events from 0.
	Index uint64
}

// NewEvents is the Index at which to follow only the events that are yet to come: those of all
// commands that are submitted after Follow has returned, and of none that was answered before it
// was called. For that Follow waits for a linearizable read. If the cluster answers none in five
// seconds, the subscription ends with ErrGap.
const NewEvents = call.Newest

// Next returns the position of the following event.
func (p EventPosition) Next() EventPosition { return EventPosition{p.History, p.Index + 1} }

// Event is what a state machine has emitted.
type Event struct {
	Position EventPosition
	Data     []byte // valid until the follower returns the next event
}

// ErrGap says that a follower cannot go on without missing events. It has to start again from a
// state: see Client.QueryPosition. The error is a *GapError or delivery.ErrOtherHistory too,
// except as NewEvents says.
var ErrGap = errors.New("events are missing")

// GapError says that no replica that answers has an event any more.
type GapError struct {
	Position EventPosition // of that event
	Oldest   EventPosition // of the oldest event that a replica has
}

func (e *GapError) Error() string {
	return fmt.Sprintf("replica: %v: no replica has event %d any more, and the oldest is %d",
		ErrGap, e.Position.Index, e.Oldest.Index)
}

func (e *GapError) Unwrap() error { return ErrGap }

var (
	errWithheld = fmt.Errorf("replica: events need library level %d, and the cluster is below it: "+
		"upgrade all replicas, and do not hold the level%.0w", wire.LevelEvents,
		errors.ErrUnsupported)
	errKeepsNone = fmt.Errorf("replica: no replica that answers keeps events: set "+
		"Config.Events%.0w", errors.ErrUnsupported)
	errOtherHistory = fmt.Errorf("replica: %w: %w", ErrGap, delivery.ErrOtherHistory)
	errUnplaced     = fmt.Errorf("replica: %w: the cluster has not said within %v where the "+
		"new ones begin: follow again", ErrGap, time.Duration(call.PlaceNs))
	errUnfollowed = fmt.Errorf("replica: the subscription is closed%.0w", ErrClosed)
)

// nextEvent returns a follower's next event if it has arrived, or else why none will.
func nextEvent(f *call.Follower) (_ Event, ok bool, _ error) {
	data, ok := f.Next()
	at := positionOf(f)
	if ok {
		return Event{EventPosition{at.History, at.Index - 1}, data}, true, nil
	}
	switch f.Failure() {
	case call.Unplaced:
		return Event{}, false, errUnplaced
	case call.KeepsNone:
		return Event{}, false, errKeepsNone
	case call.Withheld:
		return Event{}, false, errWithheld
	case call.Gone:
		history, index := f.Oldest()
		return Event{}, false, &GapError{at, EventPosition{history, index}}
	case call.OtherHistory:
		return Event{}, false, errOtherHistory
	}
	return Event{}, false, nil
}

func positionOf(f *call.Follower) (p EventPosition) {
	p.History, p.Index = f.Position()
	return p
}

// Subscription follows the events of a service. One goroutine at a time may call Next.
type Subscription struct {
	client   *Client
	follower *call.Follower // client.mu guards it and closed
	closed   bool
}

// Follow returns a subscription to the events from a position on. It gets each one once and in
// order, also across failovers and changes of the members. A subscriber that is slow delays nobody,
// but may get ErrGap. See "Events" in the package's description. It waits only for NewEvents.
func (c *Client) Follow(from EventPosition) *Subscription {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &Subscription{client: c, follower: c.caller.Follow(from.History, from.Index)}
	if !c.closed {
		c.step(dataplane.Now())
		c.alert()
	}
	if !s.follower.IsPlaced() {
		s.await(s.follower.IsPlaced)
	}
	return s
}

// Next waits for the next event. If ctx ends first, the subscription can go on. Any other error is
// final: ErrGap, ErrClosed, ErrResumed, or errors.ErrUnsupported if the replicas keep no events.
func (s *Subscription) Next(ctx context.Context) (Event, error) {
	c := s.client
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case s.closed:
			return Event{}, errUnfollowed
		case c.generation.HasEnded():
			return Event{}, ErrResumed
		case c.closed:
			return Event{}, fmt.Errorf("replica: %w", errClientClosed)
		case ctx.Err() != nil:
			return Event{}, s.explain(ctx.Err())
		}
		event, ok, err := nextEvent(s.follower)
		if s.follower.WantsCredit() {
			c.grantCredit()
		}
		if ok || err != nil {
			return event, err
		}
		stop := context.AfterFunc(ctx, c.interruptFollowers)
		s.await(func() bool {
			return s.follower.Ready() || s.closed || ctx.Err() != nil || c.generation.HasEnded()
		})
		stop()
	}
}

// grantCredit lets the replicas send further events while Next returns those that have arrived.
func (c *Client) grantCredit() {
	now := dataplane.Now()
	if !c.driven {
		c.receive(now) // or replies that wait in the socket would count as lost
	}
	c.step(now)
	c.alert()
}

// explain adds to the error of a context why no event comes, if that is known.
func (s *Subscription) explain(err error) error {
	why := s.client.diagnosis()
	switch {
	case s.follower.Served():
		return err
	case why == "":
		why = "no replica that answers serves followers: start one that has Config.Events, and " +
			"a release after 0.10.0"
	}
	return fmt.Errorf("replica: %w: %s", err, why)
}

// await waits until ended reports true, or the client is closed. It drives if nobody else does.
func (s *Subscription) await(ended func() bool) {
	c := s.client
	c.following++
	for !ended() && !c.closed {
		if c.driven {
			c.released.Wait()
		} else {
			c.drive(ended)
		}
	}
	c.following--
}

// interruptFollowers makes the calls of Next look at their contexts.
func (c *Client) interruptFollowers() {
	c.noteCanceled()
	c.released.Broadcast()
}

// Position returns the position of the event that Next returns next.
func (s *Subscription) Position() EventPosition {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return positionOf(s.follower)
}

// Close ends the subscription, and a call of Next that waits. Closing the Client does that too.
func (s *Subscription) Close() {
	c := s.client
	c.mu.Lock()
	if !s.closed && !c.closed {
		s.follower.Close()
		c.port.Flush()
	}
	s.closed = true
	c.mu.Unlock()
	c.interruptFollowers()
}

// QueryPosition is Query, and also returns the position of the first event that the result does
// not reflect. A follower that starts with that result, and follows from there, neither misses nor
// repeats an event. The error is errors.ErrUnsupported below library level 9.
func (c *Client) QueryPosition(ctx context.Context, query []byte) ([]byte, EventPosition, error) {
	p := c.prepare(ctx, call.Query, query, nil)
	if p.err == nil {
		p.one[0].Data[0] = kindPositioned
	}
	result, err := c.await(p)
	if err != nil {
		return nil, EventPosition{}, err
	}
	return cutPosition(result)
}

// cutPosition splits the result of a query of kindPositioned.
func cutPosition(result []byte) ([]byte, EventPosition, error) {
	end := len(result) - positionTrailer
	if end < 0 || string(result[end+16:]) != positionMarker {
		return nil, EventPosition{}, errWithheld
	}
	at := EventPosition{History: binary.LittleEndian.Uint64(result[end:]),
		Index: binary.LittleEndian.Uint64(result[end+8:])}
	if at.Index == call.Newest {
		return nil, EventPosition{}, errWithheld
	}
	return result[:end:end], at, nil
}
