package client

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// A session begins with a session-open request, which is a value in the log. The client resends it
// until a learner answers with the session's generation, which every later value carries. The same
// request renews a session that is idle while the log advances. A session is lost when it has
// expired or another client has resumed it. (PROTOCOL.md, "Sessions")

// SessionID is what a later run needs to resume a session.
type SessionID struct {
	Client     paxos.ClientID
	Generation uint32
}

// String returns 16 hexadecimal digits, a dot, and the generation: "00c2f1a09be07d11.17".
func (id SessionID) String() string {
	return fmt.Sprintf("%016x.%d", uint64(id.Client), id.Generation)
}

// ParseSessionID parses what String returns.
func ParseSessionID(text string) (SessionID, error) {
	client, generation, _ := strings.Cut(text, ".")
	c, err := strconv.ParseUint(client, 16, 64)
	g, err2 := strconv.ParseUint(generation, 10, 32)
	id := SessionID{Client: paxos.ClientID(c), Generation: uint32(g)}
	if err != nil || err2 != nil || id.String() != text || g == 0 {
		return SessionID{}, fmt.Errorf("client: %q is no session: want 16 hexadecimal digits, a dot, "+
			"and the generation, from 1", text)
	}
	return id, nil
}

// ownership tracks a session's open request, and whether this client still owns the session.
type ownership struct {
	openPending bool       // a session-open request is unanswered
	openSent    paxos.Time // when it was last sent
	openSends   int        // since the last answer
	tableFull   bool       // the session table was full, and the request is retried
	expected    uint32     // in the request: the generation to resume, or 0 for a new session
	token       uint64     // matches the answer to the request

	usedAt paxos.Instance // the delivered watermark at its last use
	lost   paxos.Status   // why it is lost; 0: it is not
	taken  uint32         // with StatusTaken: the generation of the client that has it
}

// SessionError says how a session was lost.
type SessionError struct {
	Session int
	ID      SessionID // generation 0: it was never open
	Status  paxos.Status
	Present uint32 // with StatusTaken: the generation of the client that has it
}

func (e *SessionError) Error() string {
	switch e.Status {
	case paxos.StatusTaken:
		return fmt.Sprintf("session %v was not resumed: another client has it, in generation %d",
			e.ID, e.Present)
	case paxos.StatusFenced:
		return fmt.Sprintf("session %v is lost: another client resumed it; what was unanswered may "+
			"have been delivered or not", e.ID)
	case paxos.StatusUnknown:
		return fmt.Sprintf("session %v has expired: it was idle while others opened many; what was "+
			"unanswered may have been delivered or not", e.ID)
	case paxos.StatusNoRoom:
		return fmt.Sprintf("session %v was not opened: the learners keep no more sessions, and all "+
			"are in use; end other clients, or retry in %d s if some were killed", e.ID,
			wire.SessionActiveSeconds+1)
	}
	return fmt.Sprintf("session %v is lost: %v", e.ID, e.Status)
}

// longAgo is before any time.
const longAgo paxos.Time = -1 << 62

// newID generates the id of a new session.
func (c *Client) newID() paxos.ClientID {
	id := wire.MakeClientID(c.cfg.Node, c.random.Next())
	if c.cfg.Commands {
		return wire.ForCommands(id)
	}
	return id
}

// OpenSessions opens those of the first n sessions that Config.Unopened has left out, from the next
// step on. n is at most Config.Sessions.
func (c *Client) OpenSessions(n int) {
	for s := len(c.sessions); s < n; s++ {
		c.sessions = c.sessions[:s+1]
		c.startSession(s, c.newID(), 0)
	}
}

// startSession resets session s and opens it as id. expected is the generation to resume, or 0.
func (c *Client) startSession(s int, id paxos.ClientID, expected uint32) {
	e := &c.sessions[s]
	if at, known := c.byID[e.id]; known && at == s {
		delete(c.byID, e.id)
	}
	c.byID[id] = s
	pending := e.own.openPending // counted in opensPending
	*e = session{index: e.index, id: id, next: 1, oldest: 1, ring: e.ring, cells: e.cells,
		own: ownership{openPending: pending}}
	c.resetCells(e)
	token := c.random.Next()
	if expected == 0 { // the id is new, so no other attempt has the same id and token
		token = c.startToken
	}
	c.requestOpen(e, expected, token)
}

// requestOpen schedules a session-open request for this step. It is retried until answered.
func (c *Client) requestOpen(e *session, expected uint32, token uint64) {
	h := &e.own
	if !h.openPending {
		c.opensPending++
	}
	h.openPending = true
	h.openSent = longAgo
	h.openSends = 0
	h.expected = expected
	h.token = token
	c.retries.nextScan = min(c.retries.nextScan, c.now)
}

func (c *Client) sendOpen(e *session) {
	h := &e.own
	h.openSent = c.now
	h.openSends++
	binary.LittleEndian.PutUint64(c.token[:], h.token)
	v := paxos.Value{Client: e.id, Generation: h.expected, Kind: paxos.ValueOpen, Node: c.cfg.Node,
		Data: c.token[:]}
	c.appendValue(&v)
}

// closeSessions closes the open sessions. It does so once: a session whose close is lost expires.
func (c *Client) closeSessions() {
	for s := range c.sessions {
		if e := &c.sessions[s]; e.generation != 0 {
			c.appendValue(&paxos.Value{Kind: paxos.ValueClose, Client: e.id,
				Generation: e.generation, Node: c.cfg.Node})
		}
	}
	c.sendBatch()
}

// onSession handles the answer to a session-open request. It ignores an answer with another token,
// which belongs to an earlier attempt, perhaps of an earlier run.
func (c *Client) onSession(m *paxos.Message) {
	s, mine := c.byID[m.Client]
	if !mine {
		return
	}
	e := &c.sessions[s]
	h := &e.own
	if wire.OpenToken(m) != h.token || h.lost != 0 {
		return
	}
	c.retries.noReplySince = c.now
	c.notRefused()
	status, late := m.Status, m.Generation < e.generation
	switch {
	case late && (status == paxos.StatusOpened || status == paxos.StatusTaken):
		// a late answer: a generation is never given twice
	case status == paxos.StatusOpened && e.generation == 0:
		c.opened(e, m)
	case status == paxos.StatusOpened && e.generation == m.Generation:
		c.renewed(e)
	case status == paxos.StatusOpened: // the session expired, and a late duplicate reopened it
		c.loseSession(s, paxos.StatusUnknown)
	case status == paxos.StatusTaken && e.generation != 0:
		c.loseSession(s, paxos.StatusFenced)
	case status == paxos.StatusTaken && c.cfg.TakeOver:
		c.requestOpen(e, m.Generation, c.random.Next())
	case status == paxos.StatusTaken:
		h.taken = m.Generation
		c.loseSession(s, status)
	case status == paxos.StatusNoRoom && e.generation != 0:
		// a late duplicate of the request found the table full, but the session is open
	case status == paxos.StatusNoRoom && c.cfg.Patient:
		h.openSent, h.tableFull = c.now+(1+tableFullPause)*c.cfg.Retry-c.retryAfter(), true
		h.openSends = 0
	case status == paxos.StatusNoRoom, status == paxos.StatusUnknown:
		c.loseSession(s, status)
	}
}

// tableFullPause is the extra delay, in retry times, before retrying to open a session while the
// session table is full. Each attempt uses an instance, and in an idle cluster nothing else makes
// old sessions expire. So the delay does not back off after an outage.
const tableFullPause = 2

// opened sets the generation of a session, renumbers its queued values from the next sequence that
// the learner reported, and sends them.
func (c *Client) opened(e *session, m *paxos.Message) {
	c.openAnswered(e)
	e.generation = m.Generation
	ahead := wire.NextSequence(m) - e.oldest // oldest is 1: nothing was answered
	e.shift -= ahead
	for i := range e.ring {
		if p := &e.ring[i]; p.sequence != 0 {
			p.sequence += ahead
		}
	}
	e.oldest += ahead
	e.next += ahead
	c.changes++
	c.Counters.Opened++
	for q := e.oldest; q < e.next; q++ {
		c.send(e, e.at(q))
	}
}

func (c *Client) renewed(e *session) {
	if e.own.openPending {
		c.openAnswered(e)
		c.Counters.Renewed++
	}
}

// openAnswered completes the session-open request, which counts as a use of the session.
func (c *Client) openAnswered(e *session) {
	h := &e.own
	h.usedAt = max(h.usedAt, c.watermark)
	c.renewAt = min(c.renewAt, h.usedAt+c.renewAfter())
	h.tableFull = false
	if h.openPending {
		h.openPending = false
		c.opensPending--
	}
}

// renewAfter returns how many instances after its last use a session is renewed: long before it may
// expire.
func (c *Client) renewAfter() paxos.Instance { return max(1, c.cfg.SessionIdle/4) }

// renew resends the session-open request of each idle session, and schedules the next check.
func (c *Client) renew() {
	c.renewAt = paxos.MaxInstance
	for s := range c.sessions {
		e := &c.sessions[s]
		if e.generation == 0 || e.own.openPending {
			continue
		}
		if due := e.own.usedAt + c.renewAfter(); c.watermark < due {
			c.renewAt = min(c.renewAt, due)
		} else {
			c.requestOpen(e, e.generation, e.own.token)
		}
	}
}

// loseSession ends a session and its unanswered values. With Reopen, a new session replaces an
// expired one.
func (c *Client) loseSession(s int, status paxos.Status) {
	e := &c.sessions[s]
	h := &e.own
	h.lost = status
	if e.generation != 0 {
		h.expected = e.generation
	}
	e.generation = 0
	if h.openPending {
		h.openPending = false
		c.opensPending--
	}
	c.changes++
	c.lostSessions++
	c.Counters.Lost++
	for q := e.oldest; q < e.next; q++ {
		if p := e.at(q); p.sequence == q {
			c.finish(s, p, status)
		}
	}
	if status == paxos.StatusUnknown && c.cfg.Reopen {
		c.lostSessions--
		c.startSession(s, c.newID(), 0)
	}
}

// Next returns session s and the sequence of its next value. While the session is not open, its
// generation is 0 and the sequence means nothing.
func (c *Client) Next(s int) (id SessionID, sequence uint64) {
	e := &c.sessions[s]
	return SessionID{e.id, e.generation}, e.next
}

// IsLost reports whether session s is lost permanently.
func (c *Client) IsLost(s int) bool { return c.sessions[s].own.lost != 0 }

// AllLost reports whether all sessions are lost permanently.
func (c *Client) AllLost() bool { return c.lostSessions == len(c.sessions) }

// Changes returns how often a session was opened, resumed or lost.
func (c *Client) Changes() uint64 { return c.changes }

// Lost returns a SessionError for the first session that is lost permanently, or nil.
func (c *Client) Lost() error {
	for s := range c.sessions {
		if h := &c.sessions[s].own; h.lost != 0 {
			return c.sessionError(s, h.lost)
		}
	}
	return nil
}

func (c *Client) sessionError(s int, status paxos.Status) error {
	e := &c.sessions[s]
	return &SessionError{Session: s, ID: SessionID{e.id, e.own.expected}, Status: status,
		Present: e.own.taken}
}

// SessionIDs returns the sessions. The generation is 0 while one is not open.
func (c *Client) SessionIDs() []SessionID {
	ids := make([]SessionID, len(c.sessions))
	for s := range c.sessions {
		ids[s] = SessionID{c.sessions[s].id, c.sessions[s].generation}
	}
	return ids
}
