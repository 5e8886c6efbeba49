package call

import (
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// A Server's side of followers. It sends each one the events behind its cursor as they come, as far
// as its credit goes. It keeps no copy and has no timer: the follower drives (follow.go).

const (
	// maxFeeds bounds the followers of one replica.
	maxFeeds = 4096
	// eventFrames bounds the frames of events in one cycle, so that followers delay no vote. With
	// more followers each has to wait for its turn, and gets fuller frames. Each body of a bundle
	// counts, but a bundle that has begun is filled.
	eventFrames = 4
)

// Events is the events that a replica keeps. Its methods run on the loop.
type Events interface {
	// Refusal returns KeepsNone, Withheld or 0. The other methods are called only after 0.
	Refusal() Supply
	// History returns the id of the history that indexes count in, or 0 if that is not known.
	History() uint64
	// Bounds returns the index of the oldest event, and that of the next one to come.
	Bounds() (oldest, next uint64)
	// Part returns up to n bytes of an event from an offset on, and the event's length. ok is false
	// if the event is gone. part is valid until the next call.
	Part(index uint64, offset, n int) (part []byte, length int, ok bool)
	// Await has the next event wake the loop.
	Await()
}

// feeds is the followers of a replica.
type feeds struct {
	events Events // nil: the replica keeps none
	byKey  map[feedKey]*feed
	all    []*feed
	turn   int    // in all
	wanted uint64 // the lowest index of a feed with credit; math.MaxUint64: none has any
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
		s.sendHead(c, h)
		return paxos.DropNone
	}
	if f.heardAt == 0 || f.round != h.round {
		f.followHead, f.limit = h, h.number
	}
	if limit := h.number + uint32(h.credit); isBefore(f.limit, limit) {
		f.limit = limit
	}
	f.heardAt = max(c.heardAt, 1)
	if s.mayFeed(c, f, s.host.State().Flags) {
		f.supply = supplyWaiting
		s.sendHead(c, f.followHead)
		s.feeds.wanted = min(s.feeds.wanted, f.index)
	}
	return paxos.DropNone
}

// mayFeed reports whether the replica has a follower's next event, or will have it. If not, it
// tells the follower why, and forgets it.
func (s *Server) mayFeed(c *served, f *feed, flags Flags) bool {
	refusal := s.feeds.refusalOf(f, flags)
	if refusal == 0 {
		return true
	}
	f.supply = refusal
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
	oldest, next := fs.events.Bounds()
	history := fs.events.History()
	if f.history == 0 {
		f.history = history
	}
	switch {
	case history != 0 && history != f.history:
		return OtherHistory
	case f.index == Newest:
		f.cursor = cursor{index: next}
	case f.index < oldest:
		f.cursor = cursor{index: oldest}
		return Gone
	}
	return 0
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
	flags := s.host.State().Flags
	_, next := fs.events.Bounds()
	for passed := 0; passed < len(fs.all) && frames < eventFrames; passed++ {
		fs.turn = (fs.turn + 1) % len(fs.all)
		f := fs.all[fs.turn]
		if !f.hasCredit() || f.index >= next {
			continue
		}
		if c := s.byCaller[f.caller]; c == nil || c.aead == nil {
			fs.remove(f)
		} else if s.mayFeed(c, f, flags) {
			frames += s.sendEvents(c, f, next)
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

// sendEvents sends one frame with events below next, and returns the number of its bodies.
// Followers count credit and loss in bodies that fit a packet, so a long frame is a bundle of them.
func (s *Server) sendEvents(c *served, f *feed, next uint64) (bodies int) {
	s.begin(c)
	if c.packets < 2 {
		s.appendEvents(f, next)
		s.flush(typeEvents)
		return 1
	}
	for goesOn := true; goesOn && f.hasCredit() && f.index < next; bodies++ {
		at, from := len(s.out), f.cursor
		s.out = s.out[:at+bundleHeader]
		s.appendEvents(f, next)
		le.PutUint16(s.out[at:], uint16(len(s.out)-at-bundleHeader))
		goesOn = f.cursor != from && s.free() >= bundleHeader+s.maxBody()
	}
	s.flush(typeBundle)
	return bodies
}

// appendEvents appends one body to the open frame. It splits only an event that exceeds a body.
func (s *Server) appendEvents(f *feed, next uint64) {
	end := len(s.out) + s.maxBody()
	f.supply = supplyEvents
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
