package call

import "wirepaxos/paxos"

// Callers whose commands were declined take turns. Each gets a number, as at a counter, and keeps
// it for as long as it tries again. Their commands stay with them. PROTOCOL.md, "Overload".

// placeNs is how long a caller keeps its place without another attempt. It covers the longest pause
// at the default retry time, and the round trip of a far caller.
const placeNs = probeNs / 2

// waitingLine counts the callers that have joined the line, and those that have left it.
type waitingLine struct {
	joined, left int64
	sweepAt      paxos.Time
}

// place is a caller's place in the line.
type place struct {
	number  int64      // its value of joined; 0: it is not in line
	triedAt paxos.Time // when its last command was declined
}

// Turn says where a caller stands. It is zero for one that is not in line.
type Turn struct {
	Position int64      // 1: it is the next
	Pause    paxos.Time // since its last attempt
	TimeLeft paxos.Time // until it gives these commands up; 0: not known
}

// Gate decides which calls a replica submits.
type Gate interface {
	// Limits reports whether a call needs room in the backlog.
	Limits(data []byte) bool
	// Admit takes that room, or reports false.
	Admit(Turn) bool
}

// Filter declines the calls that the gate does not admit, and removes them from the value of the
// last Receive, or from a copy of it.
func (s *Server) Filter(value []byte, gate Gate) []byte {
	if len(value) == HeadSize { // it only acknowledges results
		return value
	}
	head := HeadOf(value)
	c := s.gated
	turn := s.line.turnOf(c)
	kept, anyDeclined := HeadSize, false
	for rest := value[HeadSize:]; len(rest) > 0; {
		var r Record
		r, rest = Cut(rest)
		switch {
		case !gate.Limits(r.Data()):
		case gate.Admit(turn):
			s.line.leave(c)
			turn = Turn{} // a turn is for one command
		default:
			s.line.join(c)
			s.reply(c, Answer{Sequence: r.sequence(&head), Status: declined,
				Offset: uint32(head.Round)})
			anyDeclined = true
			if head.Round != 0 {
				rest = nil // the Table would skip them
			}
			continue
		}
		if anyDeclined {
			copy(value[kept:], r)
		}
		kept += len(r)
	}
	if anyDeclined {
		s.Flush()
	}
	return value[:kept]
}

// turnOf returns the turn of a caller whose frame has just arrived. Callers behind it may have
// left, so its position can be too low. That admits no more commands than the backlog allows.
func (l *waitingLine) turnOf(c *served) Turn {
	if c.place.number == 0 {
		return Turn{}
	}
	return Turn{Position: max(1, c.place.number-l.left), TimeLeft: c.timeLeft,
		Pause: min(c.heardAt-c.place.triedAt, placeNs)}
}

func (l *waitingLine) join(c *served) {
	if c.place.number == 0 {
		l.joined++
		c.place.number = l.joined
	}
	c.place.triedAt = c.heardAt
}

func (l *waitingLine) leave(c *served) {
	if c.place.number != 0 {
		c.place.number = 0
		l.left++
	}
}

// sweep removes the callers that have given up, or have gone to another replica.
func (l *waitingLine) sweep(now paxos.Time, all []*served) {
	if l.left == l.joined || now < l.sweepAt {
		return
	}
	l.sweepAt = now + placeNs/4
	for _, c := range all {
		if now-c.place.triedAt > placeNs {
			l.leave(c)
		}
	}
}
