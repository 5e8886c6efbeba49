package client

import (
	"cmp"
	"errors"
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

// Config describes a client. Times are nanoseconds.
type Config struct {
	Node      paxos.NodeID
	Proposers []paxos.NodeID // in the order in which they are tried
	Learners  []paxos.NodeID // likewise; the client registers with one, which sends the replies
	MTU       int            // payload of a frame
	Retry     paxos.Time     // minimum time until an unanswered value is retried
	Lease     paxos.Time     // of the registration with a learner
	Seed      uint64         // for session ids and tokens: it must be random

	// LeaderTimeout is that of the proposers; 0: the client never wakes their followers.
	LeaderTimeout paxos.Time

	// Replicas are the learners to choose a follower from, if the cluster is three replicas. If it
	// is empty, the client keeps a learner for as long as it answers.
	Replicas paxos.NodeSet

	Sessions    int  // each with a sequence of its own
	Unopened    int  // the last so many of them wait for OpenSessions, and cost no time until then
	Outstanding int  // max unanswered values of a session; 1 to paxos.SessionSpan
	MaxValue    int  // largest value that is submitted
	ClusterMax  int  // max_value of the cluster file; 0: what fits a frame
	OneValue    bool // a message has one value

	SessionIdle paxos.Instance // as the learners have it; 0: wire.SessionIdle
	Resume      []SessionID    // sessions of an earlier run to resume; the others are new
	TakeOver    bool           // resume a session even if another client has resumed it since
	Reopen      bool           // replace a session that has expired by a new one
	Patient     bool           // retry opening a session while the session table is full
	Keep        bool           // Leave leaves the sessions open, to be resumed
	Commands    bool           // the values are package replica's, which ignores those of others

	// NeverRan returns the directory with the acceptors' identities if no acceptor has ever run
	// with it; "": unknown. Trouble includes the directory in its warning.
	NeverRan func() string

	// Done gets the outcome of each value, in the middle of a step. It may call Submit.
	Done func(now paxos.Time, o *Outcome)

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // of the loop; nil: all values are copied

	Memory pool.Memory // for unanswered values; nil: the heap
}

// Outcome is the outcome of a value. With StatusUnknown and StatusFenced the session was lost while
// the value was unanswered: it may have been delivered or not.
type Outcome struct {
	Session   int
	Sequence  uint64
	Status    paxos.Status
	Submitted paxos.Time
	Sends     int // how often it was sent
}

// Counters count what a client did.
type Counters struct {
	Submitted uint64 // values
	Delivered uint64 // values
	Failed    uint64 // values with another outcome
	Retries   uint64 // values sent again
	Late      uint64 // values answered again
	Refused   uint64 // Busy messages from proposers
	Redirects uint64 // changes of the proposer in use
	Switches  uint64 // changes of the learner in use
	Opened    uint64 // sessions opened or resumed
	Renewed   uint64 // idle sessions renewed
	Lost      uint64 // sessions that were refused, expired, or went to another client
}

// Client submits the values of a number of sessions. It belongs to one loop.
type Client struct {
	cfg      Config // Proposers are in route, and Learners in lease
	now      paxos.Time
	out      *paxos.Outbox
	full     bool // out filled up in this step
	random   group.Random
	oneFrame int // bytes of the largest value that needs no fragments
	whole    int // the same for a first attempt in this step: more, if the link has long frames

	sessions     []session
	startToken   uint64 // of all new sessions: it tells learners that earlier starts have ended
	byID         map[paxos.ClientID]int
	values       []byte // a cell of MaxValue bytes for each entry of each session's ring
	unanswered   int    // values of all sessions
	opensPending int    // sessions with an unanswered session-open request
	lostSessions int    // lost permanently
	changes      uint64 // counts sessions opened, resumed or lost

	batch      openBatch
	submitting []byte // the value that submitLong is sending

	// Scratch space, to avoid allocations.
	scratch paxos.Value // that is being sent
	token   [wire.TokenSize]byte
	outcome Outcome
	sample  sample

	route    route   // the proposer in use
	lease    lease   // the learner in use
	search   search  // for a learner that answers sooner
	flights  flights // early loss detection
	window   window  // backpressure
	timeouts timeouts
	retries  retries

	// Idle sessions are renewed by the progress of the log.
	watermark paxos.Instance // the highest delivered watermark that a learner reported
	renewAt   paxos.Instance // the watermark at which to look for sessions to renew

	Counters Counters
}

type session struct {
	index      int32 // in Client.sessions
	id         paxos.ClientID
	generation uint32 // 0: not open, or lost
	next       uint64 // the next sequence; counts from 1 until the session is open
	oldest     uint64 // the oldest unanswered sequence
	unanswered int
	ring       []pendingValue
	shift      uint64   // added to a sequence it gives the entry in the ring
	cells      []uint32 // from index unanswered on: a stack of the free cells
	own        ownership

	waiting      int    // values held back by backpressure
	firstWaiting uint64 // none of them has a lower sequence
}

// pendingValue is an unanswered value.
type pendingValue struct {
	sequence  uint64 // 0: the entry is free
	submitted paxos.Time
	sent      paxos.Time // last transmission
	length    int
	sends     int
	waits     bool     // held back by backpressure
	admitted  bool     // counted in window.inFlight
	long      bool     // it exceeds a packet, and its first attempt had no fragments
	weight    int32    // its share of window.inFlight
	ref       pool.Ref // to its bytes; 0: they are in its cell
	cell      uint32   // an offset in Client.values
}

const never paxos.Time = 1<<63 - 1

// Bounds of a Config.
const (
	minRetry = 1e3
	minLease = 4e6
	maxBytes = 4 << 30 // of all rings
)

// New allocates a client; nothing is allocated afterwards.
func New(cfg Config, now paxos.Time) (*Client, error) {
	if len(cfg.Proposers) == 0 || len(cfg.Learners) == 0 {
		return nil, errors.New("client: no proposer or no learner to talk to: the cluster file must " +
			"name one of each")
	}
	if cfg.Outstanding < 1 || cfg.Outstanding > paxos.SessionSpan {
		return nil, fmt.Errorf("client: %d outstanding values, want 1 to %d; more in flight takes "+
			"more clients", cfg.Outstanding, paxos.SessionSpan)
	}
	if len(cfg.Resume) > cfg.Sessions {
		return nil, fmt.Errorf("client: %d sessions to resume, and %d clients: want at least as many",
			len(cfg.Resume), cfg.Sessions)
	}
	if cfg.Sessions < 1 || cfg.Sessions > paxos.MaxSessions {
		return nil, fmt.Errorf("client: %d clients, want 1 to %d", cfg.Sessions, paxos.MaxSessions)
	}
	if cfg.Unopened < 0 || cfg.Sessions-cfg.Unopened < max(1, len(cfg.Resume)) {
		return nil, fmt.Errorf("client: %d of %d sessions cannot stay unopened", cfg.Unopened,
			cfg.Sessions)
	}
	if err := checkMaxValue(&cfg); err != nil {
		return nil, err
	}
	// Answers come out of order, so a ring holds more than Outstanding.
	ring := 1
	for ring < 4*cfg.Outstanding && ring < paxos.SessionSpan {
		ring *= 2
	}
	if cfg.Retry < minRetry || cfg.Lease < minLease {
		return nil, fmt.Errorf("client: retry after %d ns, want at least 1 µs, and a lease of %d ns, "+
			"want at least 4 ms", cfg.Retry, cfg.Lease)
	}
	if bytes := cfg.Sessions * ring * cfg.MaxValue; bytes > maxBytes {
		return nil, fmt.Errorf("client: %d clients with %d outstanding values of %d bytes keep "+
			"%d MiB, want at most %d: take fewer or smaller ones",
			cfg.Sessions, cfg.Outstanding, cfg.MaxValue, bytes>>20, maxBytes>>20)
	}
	c := &Client{
		cfg:      cfg,
		sessions: make([]session, cfg.Sessions),
		values:   cfg.Memory.Bytes(cfg.Sessions * ring * cfg.MaxValue),
		byID:     make(map[paxos.ClientID]int, cfg.Sessions),
		route:    route{nodes: cfg.Proposers, redirected: now - cfg.Retry},
		lease:    lease{nodes: cfg.Learners, length: cfg.Lease, heard: now},
		retries:  retries{resendAt: never, noReplySince: now},
		flights:  newFlights(cfg.Sessions * ring), now: now, random: group.Random(cfg.Seed),
		renewAt: paxos.MaxInstance, oneFrame: paxos.MaxValue(cfg.MTU),
		window: window{limit: defaultLimit},
	}
	c.cfg.SessionIdle = cmp.Or(cfg.SessionIdle, wire.SessionIdle)
	c.startToken = wire.StartToken(c.random.Next())
	for i := range c.sessions {
		c.sessions[i] = session{index: int32(i), ring: make([]pendingValue, ring),
			cells: make([]uint32, cfg.Outstanding)}
	}
	c.sessions = c.sessions[:0]
	c.OpenSessions(cfg.Sessions - cfg.Unopened)
	for i, id := range cfg.Resume {
		if _, twice := c.byID[id.Client]; twice {
			return nil, fmt.Errorf("client: session %v is to be resumed twice", id)
		}
		c.startSession(i, id.Client, id.Generation)
	}
	return c, nil
}

// checkMaxValue returns an error if the cluster does not take values of MaxValue bytes.
func checkMaxValue(cfg *Config) error {
	limit := wire.LargestValue(cfg.MTU, cfg.ClusterMax)
	switch {
	case cfg.MaxValue >= 0 && cfg.MaxValue <= limit:
		return nil
	case cfg.ClusterMax == 0:
		return fmt.Errorf("client: values of %d bytes, want at most %d: a value must fit one frame "+
			"of %d bytes, unless the cluster file sets max_value, %d at most",
			cfg.MaxValue, limit, cfg.MTU, paxos.MaxValueBytes)
	}
	return fmt.Errorf("client: values of %d bytes, want at most %d: that is max_value, by "+
		"default what fits one frame. Give all nodes of a new cluster a larger one, %d at most",
		cfg.MaxValue, limit, paxos.MaxValueBytes)
}
