package simwire

// TapKind is an event in the life of a frame.
type TapKind uint8

// Every frame is Sent first; one to a multicast address is Sent once for each member. Then it is
// lost (Dropped, CutOff, WireFull) or put on the wire, perhaps Corrupted, perhaps twice. Duplicated
// is the event of the second copy, which WireFull may lose too. A forged frame is Forged first, and
// then on the wire. Each copy there ends as Delivered, QueueFull or NoPort, or is Dropped by the
// downlink.
const (
	Sent       TapKind = iota // by Flush
	Dropped                   // by DropPPM, Longest or a Line
	CutOff                    // the link is cut
	Duplicated                // by DuplicatePPM
	Corrupted                 // by CorruptPPM; Data is the damaged payload
	Delivered                 // to the receive queue
	QueueFull                 // lost on arrival: the receive queue was full
	NoPort                    // lost on arrival: no port was open
	WireFull                  // lost: Config.Wire frames were in flight
	Forged                    // by Net.Forge
	tapKinds
)

var tapNames = [tapKinds]string{"sent", "dropped", "cut-off", "duplicated", "corrupted",
	"delivered", "queue-full", "no-port", "wire-full", "forged"}

func (k TapKind) String() string { return tapNames[k] }

// TapEvent is passed to a tap.
type TapEvent struct {
	Now      int64
	From, To Address
	Kind     TapKind
	Forged   bool   // by Net.Forge: From did not send it
	Data     []byte // the payload: read only, and only during the call
}

// Counts counts events by kind.
type Counts [tapKinds]uint64

// Tap registers a function that is called for every event, after those registered before. It must
// not call the network.
func (n *Net) Tap(tap func(e TapEvent)) { n.taps = append(n.taps, tap) }

// Counts returns the counts since New.
func (n *Net) Counts() Counts { return n.counts }

// record counts an event and calls the taps.
func (n *Net) record(kind TapKind, c *cell) {
	n.counts[kind]++
	for _, tap := range n.taps {
		tap(TapEvent{Now: n.now, From: c.from, To: c.to, Kind: kind, Forged: c.forged,
			Data: c.data[:c.length]})
	}
}
