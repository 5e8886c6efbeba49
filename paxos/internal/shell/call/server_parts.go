package call

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// A Server's side of long results and long queries. It answers each request at once, and has no
// window and no retransmission timer: the caller drives (flow.go).

// idleNs is how long a replica keeps the items of a lane that exchanges no parts.
const idleNs = 5 * probeNs

// holding is the items of one lane of a caller.
type holding struct {
	items  []*item
	oldest uint64 // the calls below have ended
	usedAt paxos.Time
}

func (c *served) holdingOf(sequence uint64) *holding { return &c.holdings[kindOf(sequence)] }

// find returns a call's query or its result, or nil.
func (h *holding) find(sequence uint64, query bool) *item {
	for _, it := range h.items {
		if it.sequence == sequence && (it.upload != nil) == query {
			return it
		}
	}
	return nil
}

func (h *holding) drop(unwanted func(*item) bool) {
	h.items = slices.DeleteFunc(h.items, func(it *item) bool { return unwanted(it) && it.free() })
}

// acknowledge frees the items below a sequence.
func (h *holding) acknowledge(oldest uint64) {
	if oldest > h.oldest {
		h.oldest = oldest
		h.drop(func(it *item) bool { return it.sequence < oldest })
	}
}

// vacate frees a connection's items. It reports false if a query of them is running.
func (c *served) vacate() bool {
	for i := range c.holdings {
		h := &c.holdings[i]
		h.drop(func(*item) bool { return true })
		if len(h.items) > 0 {
			return false
		}
		*h = holding{}
	}
	return true
}

// Tick frees the items and places of callers that have left. Call it in each cycle.
func (s *Server) Tick(now paxos.Time) {
	s.line.sweep(now, s.all)
	if now < s.sweepAt {
		return
	}
	s.sweepAt = now + probeNs
	s.feeds.sweep(now)
	s.collect()
	for _, c := range s.all {
		for i := range c.holdings {
			if h := &c.holdings[i]; len(h.items) > 0 && now-h.usedAt > idleNs {
				h.drop(func(*item) bool { return true })
			}
		}
	}
}

// collect takes the new results from the store.
func (s *Server) collect() {
	for next := s.store.fresh.Swap(nil); next != nil; {
		it, c := next, s.byCaller[next.caller]
		next, it.next = it.next, nil
		if c == nil {
			it.free()
			continue
		}
		h := c.holdingOf(it.sequence)
		if it.sequence < h.oldest || h.find(it.sequence, false) != nil {
			it.free()
			continue
		}
		s.runs++
		it.run, h.items = s.runs, append(h.items, it)
	}
}

// announce sends the start of a stored result.
func (s *Server) announce(c *served, a Answer) {
	h := c.holdingOf(a.Sequence)
	it := h.find(a.Sequence, false)
	h.usedAt = c.heardAt
	switch {
	case it == nil && kindOf(a.Sequence) == Command: // a retry finds it in the Table
	case it == nil:
		s.reply(c, Answer{Sequence: a.Sequence, Status: gone})
	case it.announced || c.credit == 0:
		s.sendPart(c, it, 0, 0, nil)
	default:
		it.announced = true
		unasked := min(int(c.credit), maxParts, partsOf(len(it.data), s.partSize()))
		for i := range unasked {
			s.sendPart(c, it, i, unasked, partAt(it.data, i, s.partSize()))
		}
	}
}

func (s *Server) partSize() int { return s.maxBody() - answerHeader - partHeader }

func (s *Server) sendPart(c *served, it *item, index, unasked int, data []byte) {
	p := part{length: len(it.data), size: s.partSize(), unasked: unasked, run: it.run, data: data}
	s.reply(c, Answer{Sequence: it.sequence, Status: resultPart, Offset: uint32(index),
		Data: p.append(s.part[:0])})
}

// exchange answers a valid value in a frame of typeParts.
func (s *Server) exchange(c *served, value []byte) paxos.Drop {
	defer s.Flush()
	head, budget := HeadOf(value), maxParts
	for rest := value[HeadSize:]; len(rest) > 0; {
		var r Record
		r, rest = Cut(rest)
		sequence, data := r.sequence(&head), r.Data()
		h := c.holdingOf(sequence)
		h.usedAt = c.heardAt
		switch {
		case sequence < h.oldest:
		case data[0] == recordRelease:
			h.drop(func(it *item) bool { return it.sequence == sequence })
		case data[0] == recordGet && len(data) == getSize && budget > 0:
			budget--
			s.get(c, sequence, int(le.Uint32(data[1:])))
		case data[0] != recordPut || !s.put(c, sequence, data):
			return wire.DropMessage
		}
	}
	return paxos.DropNone
}

// get sends a part of a result.
func (s *Server) get(c *served, sequence uint64, index int) {
	it := c.holdingOf(sequence).find(sequence, false)
	if it == nil || index >= partsOf(len(it.data), s.partSize()) {
		s.reply(c, Answer{Sequence: sequence, Status: gone})
		return
	}
	it.announced = true
	s.sendPart(c, it, index, 0, partAt(it.data, index, s.partSize()))
}

// uploadedCall returns the value that a valid one in a frame of typeUploaded stands for, or nil.
func (s *Server) uploadedCall(c *served, value []byte) []byte {
	if len(value) == HeadSize {
		return nil
	}
	head := HeadOf(value)
	r, _ := Cut(value[HeadSize:])
	sequence := r.sequence(&head)
	it := c.holdingOf(sequence).find(sequence, true)
	if kindOf(sequence) != Command || it == nil || it.missing > 0 ||
		len(it.data) > MaxLongValue-HeadSize-recordHeader {
		s.reply(c, Answer{Sequence: sequence, Status: gone})
		s.Flush()
		return nil
	}
	le.PutUint16(r, uint16(len(it.data)))
	value = append(value[:HeadSize+recordHeader], it.data...)
	if !Valid(value) {
		return nil
	}
	return value
}

// put takes a part of a query or a command, and reports whether it is valid.
func (s *Server) put(c *served, sequence uint64, data []byte) bool {
	if len(data) <= putHeader {
		return false
	}
	index, h := int(le.Uint32(data[1:])), c.holdingOf(sequence)
	p, ok := parsePart(data[getSize:], index, 1+MaxQuery)
	if !ok {
		return false
	}
	it := h.find(sequence, true)
	if it == nil {
		it = s.store.newUpload(c.caller, sequence, p.length, p.size)
		if it == nil {
			s.reply(c, Answer{Sequence: sequence, Status: full})
			return true
		}
		h.items = append(h.items, it)
	}
	if len(it.data) != p.length || it.size != p.size {
		return false
	}
	if word, bit := &it.have[index/64], uint64(1)<<(index%64); *word&bit == 0 {
		*word |= bit
		copy(it.data[index*p.size:], p.data)
		it.missing--
		if it.missing == 0 {
			it.upload.key.Store(keyOf(it.caller, sequence))
		}
	}
	s.reply(c, Answer{Sequence: sequence, Status: taken, Offset: uint32(index)})
	return true
}
