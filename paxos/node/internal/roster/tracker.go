package roster

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/node/internal/transport"
	"wirepaxos/paxos/wal"
)

// Config holds the dependencies of a Tracker.
type Config struct {
	File  *cluster.File // it has a Charter
	Node  paxos.NodeID
	State *statedir.State // of that node; a client needs none
	Net   *transport.Transport
	Keyed bool // frames are authenticated
	Join  bool // a replica that is no member at its start asks to be added

	// These are the roles of a replica; nil on a client.
	Learner  *paxos.Learner
	Proposer *paxos.Proposer

	Fence         *bootstrap.Fence // gets the answers to its questions; may be nil
	LeaderSilence paxos.Time       // time without a leader before answers report none
	Draw          func() uint64

	// These run on the loop and must not block.
	Start   func(w *wal.Work)    // schedules w.Do on another goroutine
	Request func(request string) // forwards a join or move request to the leader
	Voters  func() int           // the size of the membership; 0: this node has no vote in it
	Wake    func()               // makes the roles step

	Warn func(format string, args ...any) // runs off the loop
}

// Tracker follows the roster for one node. Only View and Changed are safe for concurrent use.
//
// The roster version of its view never falls, and a claimed view is the last one. So neither a late
// answer nor a learner that lags brings back a member that has left.
//
// A cluster with a static member list has no roster. Roster, AddressOf, CheckID, Warnings and
// HasRival accept a nil Tracker for it.
type Tracker struct {
	view    atomic.Pointer[View]
	changed chan struct{} // signalled after each new view
	config  Config
	net     *transport.Transport
	now     paxos.Time // of the current call
	due     paxos.Time // of the next Tick
	discovery

	learner      *paxos.Learner
	proposer     *paxos.Proposer
	noted, level uint32 // the learner's roster version and library level, as last seen

	// prepare makes next from claim, delivered or reported: the first that is set. The loop does
	// not touch these fields while prepare runs.
	prepare   *wal.Work
	claim     []byte
	delivered wire.Roster
	reported  []byte
	next      *View

	save          *wal.Work // writes saving to the state record; nil on a client
	saving, saved *View
}

// workPoll is how often the loop looks for the end of prepare and save, in nanoseconds.
const workPoll = 2e6

// New returns the tracker of a starting node. If the view excludes the node, the transport is left
// without routes.
func New(c Config) (*Tracker, error) {
	s, err := bootstrap.Parse(c.File.Charter)
	if err != nil {
		return nil, fmt.Errorf("the bootstrap state of %s: %w", c.File.Name, err)
	}
	m := &Tracker{config: c, net: c.Net, learner: c.Learner, proposer: c.Proposer,
		changed: make(chan struct{}, 1)}
	m.joins, m.heard = c.Join, make([]byte, 0, bootstrap.MaxStatus)
	if m.learner == nil {
		s.ID = 0
	}
	offset := config.PortOffset(c.File, s.Charter)
	if offset != 0 { // the pin has the roster of the first group
		s.Roster = wire.Roster{}
	}
	given := *c.File
	given.Nodes, given.UDPPort = c.File.Seeds, c.File.UDPPort-offset
	v := newView(s, c.File, withSeeds(nil, config.Servers(&given), true, offset))
	name := fmt.Sprint("node ", c.Node)
	m.prepare = wal.NewWork(name, "cannot follow a change of the members", m.makeNext)
	m.report = wal.NewWork(name, "cannot log", m.logConflict)
	if s.ID != 0 {
		v, err = v.withKeptClaim(c.State, c.Warn)
		if err != nil {
			return nil, fmt.Errorf("node %d: %w", s.ID, err)
		}
		m.saved, m.save = v, wal.NewWork(name, "cannot record the members", m.write)
	}
	m.view.Store(v)
	m.enter(v)
	m.net.AcceptBootstrap()
	if v.exclusion != nil {
		m.relist(v)
	}
	return m, nil
}

// View returns the current view. Any goroutine may call it.
func (m *Tracker) View() *View { return m.view.Load() }

// Changed returns a channel that is signalled after each new view.
func (m *Tracker) Changed() <-chan struct{} { return m.changed }

// Deadline returns when Advance and Tick are due.
func (m *Tracker) Deadline() paxos.Time { return m.due }

// NoteLearner looks at the learner after each of its steps, so that a roster is followed or
// proposed at once.
func (m *Tracker) NoteLearner() {
	r := m.learner
	if version := r.Roster().Version; version != m.noted || r.Level().Library != m.level {
		m.noted = version
		m.level = r.Level().Library
		m.due = 0
	}
}

// Advance enters the next view if that is ready, and returns it; otherwise it returns nil. The
// routes have changed then, and the caller must give the view's members to its roles.
func (m *Tracker) Advance(now paxos.Time) *View {
	if !m.prepare.Ended(now) || m.next == nil {
		return nil
	}
	v := m.next
	m.now = now
	m.view.Store(v)
	m.enter(v)
	if m.config.Fence != nil {
		m.config.Fence.Follow(v.status)
	}
	m.askRoutes(v, true) // before relist, so that removed replicas learn of the new roster
	m.relist(v)
	wait.Wake(m.changed)
	return v
}

// relist gives the transport the routes of a view. A node that serves nothing has none.
func (m *Tracker) relist(v *View) {
	all := wire.SetOfAll(v.members.Acceptors)
	if v.exclusion != nil {
		all = paxos.SetOf(m.config.Node)
	}
	m.net.Relist(all, v.endpoints)
}

// Tick has the next view prepared and the current one saved, and sends the questions that are due.
// mayRecord says that the state record is complete on disk, and so has taken over the pin.
func (m *Tracker) Tick(now paxos.Time, mayRecord bool) {
	v := m.view.Load()
	m.now = now
	if m.prepare.Idle(now) && v.claim == nil {
		m.beginNext(v)
	}
	if m.save != nil && m.saved != v && (mayRecord || v.claim != nil) {
		if !m.save.Running() {
			m.saving = v
		}
		if m.save.Poll(now, m.config.Start) {
			m.saved = m.saving
		}
	}
	if now >= m.askAt {
		m.askPeers(v)
	}
	m.due = m.askAt
	isSaving := m.save != nil && m.save.Running()
	if m.prepare.Running() || isSaving || m.proposeFirstRoster(v) {
		m.due = min(m.due, now+workPoll)
	}
}

// beginNext starts prepare if the node has heard a claim, or knows a later roster than that of v.
func (m *Tracker) beginNext(v *View) {
	m.delivered = wire.Roster{}
	switch {
	case m.claimHeard != nil:
		m.claim = slices.Clone(m.claimHeard)
	case m.learner != nil && m.learner.Roster().Version > v.status.Roster.Version:
		m.delivered = m.learner.Roster()
	case m.heardVersion > v.status.Roster.Version:
		m.reported, m.heardVersion = slices.Clone(m.heard), 0
	default:
		return
	}
	m.prepare.Begin(m.config.Start)
}

// makeNext makes the next view, off the loop.
func (m *Tracker) makeNext() error {
	v, r := m.view.Load(), m.delivered
	m.next = nil
	if m.claim != nil {
		m.next = v.claimedBy(m.claim, m.config.State)
		m.config.Warn("%v", m.next.exclusion)
		return nil
	}
	if r.Version == 0 {
		s, err := bootstrap.Parse(m.reported)
		if err != nil {
			return errors.New("the status of a peer is of a later release")
		}
		r = s.Roster
	}
	if r.Version <= v.status.Roster.Version {
		return nil
	}
	s := v.status.Adopt(r)
	f, err := config.Relist(v.file, v.status.Charter, s)
	if err != nil {
		return err
	}
	m.next = newView(s, f, v.seeds)
	if m.next.Removed() && !v.Removed() {
		m.config.Warn("%v", m.next.exclusion)
	}
	return nil
}

// write records the view in saving, off the loop.
func (m *Tracker) write() error {
	v, state := m.saving, m.config.State
	if v.claim != nil {
		return keepClaim(state, v.claim)
	}
	err := state.KeepPin(v.file)
	if err != nil || config.PortOffset(v.file, v.status.Charter) != 0 {
		return err
	}
	return storage.RelistFile(state, v.status)
}

// proposeFirstRoster has a leader list the replicas of its file, and all other voters. It reports
// whether that roster is yet to be delivered.
func (m *Tracker) proposeFirstRoster(v *View) bool {
	if m.learner == nil || m.learner.Roster().Version != 0 ||
		m.learner.Level().Library < wire.LevelRoster {
		return false
	}
	if _, leads := m.proposer.Leading(); !leads || m.proposer.Changing() {
		return leads
	}
	var first wire.Roster
	voters := m.learner.Members()
	for _, s := range v.status.Servers {
		id := paxos.NodeID(s.ID)
		if slices.Contains(v.members.Learners, id) || voters.Has(id) {
			first = first.With(wire.Replica{Node: id, Since: 1, Address: s.Address})
		}
	}
	m.proposer.ChangeRoster(m.now, first)
	m.config.Wake()
	return len(first.Replicas) <= paxos.MaxAcceptors
}

// Roster returns the roster of the local learner, which is empty on a client.
func (m *Tracker) Roster() wire.Roster {
	if m == nil || m.learner == nil {
		return wire.Roster{}
	}
	return m.learner.Roster()
}

// AddressOf returns the address of a member, or "". After a disaster recovery the view has a roster
// before the learner.
func (m *Tracker) AddressOf(id paxos.NodeID) string {
	roster := m.Roster()
	if roster.Version == 0 && m != nil {
		roster = m.view.Load().status.Roster
	}
	return roster.Of(id).Address
}
