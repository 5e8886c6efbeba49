// Package outbox defines the output of a role's step: messages to send, WAL records to write and
// events to report. The caller resets an Outbox, passes it to a step and drains it.
//
// Package paxos re-exports the types, so operations for internal use are package functions.
package outbox

import "wirepaxos/paxos/internal/core/wire"

// Outbox holds the messages and events of one step of a role.
//
// The caller may send Now at once. It sends After, the promises and votes, only when the acceptor's
// WAL is on disk up to the end of this step, or at once with storage "memory". That also applies to
// a step without records, which may repeat a vote whose record is still being written. Data stays
// valid until the role's next step.
//
// The lists are bounded. Overflow is dropped and counted, and retries recover it like network loss.
type Outbox struct {
	Now    []wire.Message
	After  []wire.Message
	Events []Event

	// Log holds the records that a durable acceptor or learner needs written. Its capacity limits
	// their number. Room is the free space in bytes, which the caller sets before each step.
	Log  []Record
	Room int

	Dropped       uint64 // messages that did not fit, or that an acceptor retracted
	EventsDropped uint64 // events that did not fit

	asked wire.NodeSet // see AskLink
	arena []byte       // for lists in messages
	used  int
	sink  wire.Message // stands in for a message that does not fit
}

// The default sizes of an outbox: messages per list, and bytes for the lists inside messages.
const (
	OutboxSize = 1 << 13
	ArenaSize  = 1 << 20
	eventsSize = 64
)

// NewOutbox allocates an outbox of the default size.
func NewOutbox() *Outbox { return NewOutboxOf(OutboxSize, ArenaSize) }

// NewOutboxOf allocates an outbox for that many messages in each list, and bytes of arena.
func NewOutboxOf(messages, arena int) *Outbox {
	return NewOutboxIn(messages, messages, make([]byte, arena))
}

// NewOutboxIn is NewOutboxOf with a size for each list, and a given arena.
func NewOutboxIn(now, after int, arena []byte) *Outbox {
	return &Outbox{
		Now:    make([]wire.Message, 0, now),
		After:  make([]wire.Message, 0, after),
		Events: make([]Event, 0, eventsSize),
		arena:  arena,
	}
}

// Reset empties the outbox. The caller does so before each step.
func (o *Outbox) Reset() {
	o.Now, o.After, o.Events, o.Log, o.used = o.Now[:0], o.After[:0], o.Events[:0], o.Log[:0], 0
}

// Send appends a message to Now and returns it, for the caller to fill. If the list is full, it
// returns a message that is never sent.
func (o *Outbox) Send(kind wire.Kind, to wire.NodeID) *wire.Message {
	return o.push(&o.Now, kind, to)
}

// SendAfter is Outbox.Send for the list After. In a node, only an acceptor has that list.
func SendAfter(o *Outbox, kind wire.Kind, to wire.NodeID) *wire.Message {
	return o.push(&o.After, kind, to)
}

// AskLink asks the link to a node to find out whether its last frames were lost.
func AskLink(o *Outbox, to wire.NodeID) { o.asked |= wire.SetOf(to) }

// TakeAsked returns the nodes of AskLink since the last call.
func TakeAsked(o *Outbox) (nodes wire.NodeSet) {
	nodes, o.asked = o.asked, 0
	return nodes
}

func (o *Outbox) push(list *[]wire.Message, kind wire.Kind, to wire.NodeID) *wire.Message {
	n := len(*list)
	if n == cap(*list) {
		o.Dropped++
		o.sink = wire.Message{}
		return &o.sink
	}
	*list = (*list)[:n+1]
	m := &(*list)[n]
	*m = wire.Message{} // then field by field: a literal would be built elsewhere and copied
	m.Kind, m.To = kind, to
	return m
}

// Bytes returns n bytes that are valid until the next Reset, or nil if the arena is used up.
func (o *Outbox) Bytes(n int) []byte {
	if n > len(o.arena)-o.used {
		o.Dropped++
		return nil
	}
	b := o.arena[o.used : o.used+n : o.used+n]
	o.used += n
	return b
}

// Log appends a record to o.Log. It reports false if the record does not fit.
func Log(o *Outbox, r Record) bool {
	if !LogFits(o, len(r.Data), 0) {
		return false
	}
	o.Log = append(o.Log, r)
	o.Room -= LogSize(len(r.Data))
	return true
}

// LogFits reports whether a record with n bytes of data fits and leaves reserve bytes free.
func LogFits(o *Outbox, n, reserve int) bool {
	return len(o.Log) < cap(o.Log) && LogSize(n) <= o.Room-reserve
}

func Emit(o *Outbox, e Event) {
	if len(o.Events) == cap(o.Events) {
		o.EventsDropped++
		return
	}
	o.Events = append(o.Events, e)
}

// SendMembers sends a membership to a node, except the first one, which is in the cluster file.
func SendMembers(m *wire.Membership, to wire.NodeID, out *Outbox) {
	if m.Epoch == wire.FirstEpoch {
		return
	}
	list := out.Bytes(len(m.Voters()) * wire.VoterEntrySize)
	if list == nil {
		return
	}
	t := out.Send(wire.KindMembers, to)
	t.Epoch, t.Low, t.Instance, t.Data = m.Epoch, m.Since, m.From, list[:wire.EncodeVoters(m, list)]
}

// SendParts sends a batch of one value that is too large for a Submit. The batch must not change
// until the next Reset. try is how often it was sent before.
func (o *Outbox) SendParts(to wire.NodeID, mtu int, v *wire.Value, batch []byte, try int) {
	n := wire.FrameCount(wire.KindSubmitPart, mtu, len(batch))
	size := wire.FragmentSize(len(batch), n)
	for i, first := 0, wire.FirstFragment(n, uint64(try)); i < n; i++ {
		at := (first + i) % n * size
		m := o.Send(wire.KindSubmitPart, to)
		m.Client, m.Sequence, m.Generation = v.Client, v.Sequence, v.Generation
		m.Offset, m.Total = uint32(at), uint32(len(batch))
		m.Data = batch[at:min(at+size, len(batch))]
	}
}
