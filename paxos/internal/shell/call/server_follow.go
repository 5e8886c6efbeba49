package call

import (
	"cmp"
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/core/wire"
)

// A Server's side of followers. It sends each one the events behind its cursor as they come, as far
// as its credit goes. It keeps no copy and has no timer: the follower drives (follow.go).

const (
	// maxFeeds bounds the followers of one replica.
	maxFeeds = 4096
	// eventFrames bounds the frames of events in one cycle, so that followers delay no vote. With
	// more followers each has to wait for its turn, and gets fuller frames. A follower's turn
	// has as many, which leave in one system call.
	eventFrames = 4
	// A cycle goes on beyond that until it has sent catchUp times the events that have come since
	// the last one, so that a lone follower keeps up with any rate. maxEventFrames take about as
	// long as the loop may apply commands.
	catchUp, maxEventFrames = 2, 32
)

// Events is the events that a replica keeps. Its methods run on the loop.
type Events interface {
	// Refusal returns KeepsNone, Withheld or 0. The other methods are called only after 0.
	Refusal() Supply
	// Bounds returns the index of the oldest event, and that of the next one to come.
	Bounds() (oldest, next uint64)
	// Runs returns the table that covers the events of an earlier Bounds.
	Runs() *runs.Table
	// Part returns up to n bytes of an event from an offset on, and the event's length. ok is false
	// if the event is gone. part is valid until the next call.
	Part(index uint64, offset, n int) (part []byte, length int, ok bool)
	// Await has the next event wake the loop.
	Await()
	// Sync asks for a linearizable read, and returns its number. The end of one wakes the loop.
	Sync() (number uint64)
	// Synced returns the number of the last such read that Bounds reflects.
	Synced() (number uint64)
}

// feeds is the followers of a replica.
type feeds struct {
	events   Events // nil: the replica keeps none
	byKey    map[feedKey]*feed
	all      []*feed
	turn     int    // in all
	wanted   uint64 // the lowest index of a feed with credit; math.MaxUint64: none has any
	seen     uint64 // the index of the next event, at the last SendEvents
	syncing  uint64 // the lowest feed.sync; 0: no feed waits for a read
	refusals [OtherHistory + 1]uint64
}

type feedKey struct {
	caller   uint64
	follower uint32
}

// feed is a follower's request. Its head describes the next frame to send.
type feed struct {
	followHead
	caller  uint64
	limit   uint32 // frames below this number may be sent
	heardAt paxos.Time
	proves  bool   // see provesPast
	sync    uint64 // the read that places it, while its index is Newest; 0: there is none
}

func (f *feed) hasCredit() bool { return isBefore(f.number, f.limit) }

// ServeEvents gives the server the events for its followers.
func (s *Server) ServeEvents(e Events) { s.feeds.events = e }

// follow answers the body of a Follow frame.
func (s *Server) follow(c *served, body []byte) paxos.Drop {
	h, _, ok := parseFollow(body)
	if !ok {
		return wire.DropMessage
	}
	key := feedKey{c.caller, h.follower}
	f := s.feeds.byKey[key]
	if f != nil && isBefore(h.round, f.round) {
		return paxos.DropNone // it was overtaken
	}
	if h.credit == 0 {
		s.feeds.remove(f)
		return paxos.DropNone
	}
	if f == nil {
		f = s.feeds.add(key)
	}
	if f == nil {
		h.supply = supplyBusy
		s.feeds.refusals[supplyBusy]++
		s.sendHead(c, h)
		return paxos.DropNone
	}
	if f.heardAt == 0 || f.round != h.round {
		f.followHead, f.limit = h, h.number
		f.proves = h.supply == provesPast
	}
	if limit := h.number + uint32(h.credit); isBefore(f.limit, limit) {
		f.limit = limit
	}
	f.heardAt = max(c.heardAt, 1)
	s.confirm(c, f)
	return paxos.DropNone
}

// confirm tells a follower where its feed stands, or why that cannot go on.
func (s *Server) confirm(c *served, f *feed) {
	if s.mayFeed(c, f, s.host.State().Flags) {
		f.supply = supplyWaiting
		s.sendHead(c, f.followHead)
		s.feeds.wanted = min(s.feeds.wanted, f.index)
	}
}

// mayFeed reports whether the replica has a follower's next event, or will have it. If not, it
// tells the follower why, and forgets it.
func (s *Server) mayFeed(c *served, f *feed, flags Flags) bool {
	refusal := s.feeds.refusalOf(f, flags)
	if refusal == 0 {
		return true
	}
	f.supply = refusal
	s.feeds.refusals[refusal]++
	s.sendHead(c, f.followHead)
	s.feeds.remove(f)
	return false
}

// refusalOf returns why a feed cannot go on, or 0. It completes the feed's history and cursor. With
// Gone, it moves the cursor to the oldest event.
func (fs *feeds) refusalOf(f *feed, flags Flags) Supply {
	if flags&Serves == 0 {
		return supplyBusy
	}
	if fs.events == nil {
		return KeepsNone
	}
	if refusal := fs.events.Refusal(); refusal != 0 {
		return refusal
	}
	if f.index == Newest && !fs.isSynced(f) {
		return 0
	}
	oldest, next := fs.events.Bounds()
	t := fs.events.Runs()
	var proved uint64
	if f.proves && f.index != Newest {
		proved = f.end()
	}
	switch verdict := t.Check(f.history, proved); {
	case verdict == runs.Unknown && flags&Stalled != 0:
		return supplyBusy // the replica may have yet to reach that run
	case verdict != runs.Continues:
		return OtherHistory
	case f.index == Newest:
		f.moveTo(next, t)
	case f.index < oldest:
		f.moveTo(oldest, t)
		return Gone
	case f.history == 0:
		f.moveTo(f.index, t)
	}
	return 0
}

// moveTo sets a feed's cursor, and the history that proves the events before that.
func (f *feed) moveTo(index uint64, t *runs.Table) {
	if index != f.index {
		f.cursor = cursor{index: index}
	}
	switch {
	case f.proves:
		f.history = t.Before(index)
	case f.history == 0:
		f.history = t.Base
	}
}

// isSynced reports whether the replica has applied all that was answered before a feed began. A
// follower of release 0.11.0 does not wait for its position, so a later one would lose it more.
func (fs *feeds) isSynced(f *feed) bool {
	if !f.proves {
		return true
	}
	if f.sync == 0 {
		f.sync = fs.events.Sync()
		fs.syncing = cmp.Or(fs.syncing, f.sync)
	}
	return fs.events.Synced() >= f.sync
}

// placeFeeds places the followers of new events whose read has ended.
func (s *Server) placeFeeds() {
	fs := &s.feeds
	synced := fs.events.Synced()
	fs.syncing = 0
	for _, f := range slices.Clone(fs.all) {
		switch c := s.byCaller[f.caller]; {
		case f.index != Newest || c == nil || c.aead == nil:
		case f.sync <= synced:
			s.confirm(c, f)
		default:
			fs.syncing = f.sync
		}
	}
}

func (fs *feeds) mayPlace() bool { return fs.syncing != 0 && fs.events.Synced() >= fs.syncing }

// FollowerStatus describes the followers of a replica.
type FollowerStatus struct {
	Followers int
	MaxLag    uint64 // events that the replica has yet to send to one of them

	// Refusals so far.
	Gone, OtherHistory, Busy uint64
}

// Followers describes the server's followers.
func (s *Server) Followers() FollowerStatus {
	fs := &s.feeds
	status := FollowerStatus{Followers: len(fs.all), Gone: fs.refusals[Gone],
		OtherHistory: fs.refusals[OtherHistory], Busy: fs.refusals[supplyBusy]}
	for _, f := range fs.all {
		if _, next := fs.events.Bounds(); f.index < next {
			status.MaxLag = max(status.MaxLag, next-f.index)
		}
	}
	return status
}

func (s *Server) sendHead(c *served, h followHead) {
	s.begin(c)
	s.out = h.append(s.out)
	s.flush(typeEvents)
}

// add returns a new feed, or nil if there are too many.
func (fs *feeds) add(key feedKey) *feed {
	if len(fs.all) == maxFeeds {
		return nil
	}
	if fs.byKey == nil {
		fs.byKey, fs.wanted = map[feedKey]*feed{}, math.MaxUint64
	}
	f := &feed{caller: key.caller, followHead: followHead{follower: key.follower}}
	fs.byKey[key], fs.all = f, append(fs.all, f)
	return f
}

// remove forgets a feed, which may be nil.
func (fs *feeds) remove(f *feed) {
	if i := slices.Index(fs.all, f); i >= 0 {
		fs.all = slices.Delete(fs.all, i, i+1)
		delete(fs.byKey, feedKey{f.caller, f.follower})
	}
}

// sweep forgets the followers that have been silent for idleNs.
func (fs *feeds) sweep(now paxos.Time) {
	for i := len(fs.all) - 1; i >= 0; i-- {
		if f := fs.all[i]; now-f.heardAt > idleNs {
			fs.remove(f)
		}
	}
}

// EventsDue reports whether SendEvents has work. If not, the next event wakes the loop.
func (s *Server) EventsDue() bool {
	fs := &s.feeds
	if fs.mayPlace() {
		return true
	}
	if len(fs.all) == 0 || fs.wanted == math.MaxUint64 {
		return false
	}
	fs.events.Await()
	_, next := fs.events.Bounds()
	return fs.wanted < next
}

// SendEvents sends new events to the followers in turn, and returns the number of frames.
func (s *Server) SendEvents() (frames int) {
	if !s.EventsDue() {
		return 0
	}
	fs := &s.feeds
	if fs.mayPlace() {
		s.placeFeeds()
		frames++
	}
	flags := s.host.State().Flags
	_, next := fs.events.Bounds()
	owed := catchUp * int64(next-min(fs.seen, next))
	fs.seen = next
	hasTime := func() bool { return frames < eventFrames || (owed > 0 && frames < maxEventFrames) }
	for passed := 0; passed < len(fs.all) && hasTime(); passed++ {
		fs.turn = (fs.turn + 1) % len(fs.all)
		f := fs.all[fs.turn]
		if !f.hasCredit() || f.index >= next {
			continue
		}
		if c := s.byCaller[f.caller]; c == nil || c.aead == nil {
			fs.remove(f)
		} else if s.mayFeed(c, f, flags) {
			owed += int64(f.index)
			for n := 0; n < eventFrames && f.hasCredit() && f.index < next; n++ {
				s.sendEvents(c, f, next)
				frames++
			}
			owed -= int64(f.index)
			passed = -1
		}
	}
	fs.wanted = math.MaxUint64
	for _, f := range fs.all {
		if f.hasCredit() {
			fs.wanted = min(fs.wanted, f.index)
		}
	}
	return frames
}

// sendEvents sends one frame with events below next. Followers count credit and loss in bodies
// that fit a packet, so a long frame is a bundle of them.
func (s *Server) sendEvents(c *served, f *feed, next uint64) {
	s.begin(c)
	if c.packets < 2 {
		s.appendEvents(f, next)
		s.flush(typeEvents)
		return
	}
	for goesOn := true; goesOn && f.hasCredit() && f.index < next; {
		at, from := len(s.out), f.cursor
		s.out = s.out[:at+bundleHeader]
		s.appendEvents(f, next)
		le.PutUint16(s.out[at:], uint16(len(s.out)-at-bundleHeader))
		goesOn = f.cursor != from && s.free() >= bundleHeader+s.maxBody()
	}
	s.flush(typeBundle)
}

// appendEvents appends one body to the open frame. It splits only an event that exceeds a body.
func (s *Server) appendEvents(f *feed, next uint64) {
	end := len(s.out) + s.maxBody()
	f.supply = supplyEvents
	if f.proves { // a body has the events of one run
		history, runEnd := s.feeds.events.Runs().Of(f.index)
		f.history = history
		next = min(next, runEnd)
	}
	s.out = f.append(s.out)
	empty := len(s.out)
	for f.index < next {
		free := end - pieceHeader - len(s.out)
		if free < 0 {
			break
		}
		part, length, ok := s.feeds.events.Part(f.index, int(f.offset), free)
		ends := int(f.offset)+len(part) >= length
		if !ok || (!ends && len(s.out) > empty) {
			break // if the event is gone, the next turn says so
		}
		word := uint16(len(part))
		if ends {
			f.cursor = cursor{index: f.index + 1}
		} else {
			f.offset += uint32(len(part))
			word |= continued
		}
		s.out = append(le.AppendUint16(s.out, word), part...)
	}
	f.number++
}
