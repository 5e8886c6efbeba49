package call

// A Server's side of the answers that the applier passes to the loop.

// Answer sends what Answer.Append has encoded, if its caller is connected. Consecutive answers to
// one caller share frames, so call Flush after the last.
func (s *Server) Answer(encoded []byte) {
	a := Answer{Caller: le.Uint64(encoded)}
	c := s.to
	if c == nil || c.caller != a.Caller {
		c = s.byCaller[a.Caller]
	}
	if c == nil {
		s.collect()
		return
	}
	longest := s.longestDirect(c)
	for rest, ok := a.cut(encoded[8:]); ok; rest, ok = a.cut(rest) {
		if len(a.Data) > longest && a.Status == Result && a.Offset == 0 {
			s.store.offer(&a, a.Data)
		}
		if h := c.holdingOf(a.Sequence); len(h.items) > 0 && a.Status != Expired {
			h.drop(func(it *item) bool { return it.upload != nil && it.sequence == a.Sequence })
		}
		if a.Status == stored {
			s.collect()
			s.announce(c, a)
		} else {
			s.reply(c, a)
		}
	}
}

// longestDirect returns the length of the longest result that a caller gets without parts. Beyond
// a packet it must be within the credit, since no other window bounds such results.
func (s *Server) longestDirect(c *served) int {
	if c.flags&congested != 0 {
		return minStored - 1
	}
	inOneFrame := s.frameSize(c) - overhead - answerHeader
	return max(maxShort, min(inOneFrame, int(c.credit)*FrameSize))
}

// reply adds an answer to the open frame, in fragments if it exceeds a frame.
func (s *Server) reply(c *served, a Answer) {
	for c.aead != nil {
		if s.to != c {
			s.begin(c)
		}
		free := s.free() - answerHeader
		if len(a.Data) <= free {
			s.out = a.appendTo(s.out)
			return
		}
		if len(s.out) == headerSize {
			fragment := a
			fragment.Status, fragment.Data = more, a.Data[:free]
			s.out = fragment.appendTo(s.out)
			a.Offset, a.Data = a.Offset+uint32(free), a.Data[free:]
		}
		s.Flush()
	}
}
