package simwire

import "fmt"

const (
	// IPHeaders is the size of the IPv4 and UDP headers, which count towards Line.MTU.
	IPHeaders = 20 + 8
	// Overhead is the per-frame overhead on the wire: IPHeaders, and Ethernet's header, check
	// sequence, preamble and gap.
	Overhead = IPHeaders + 14 + 4 + 8 + 12
)

// Line is one direction of the cable between an address and the switch. All frames from the address
// share its uplink, and all frames to it its downlink. A field that is 0 sets no limit.
type Line struct {
	BitsPerSecond int64
	QueueBytes    int   // of a drop-tail queue, with Overhead; an idle line takes any frame
	MTU           int   // of IP packets; longer ones vanish
	DelayNs       int64 // after the queue
}

// LineCounts counts the frames that came to a line. Bytes include Overhead.
type LineCounts struct {
	Frames, Bytes uint64 // carried
	QueueDrops    uint64
	MTUDrops      uint64
}

// shaper applies a Line. Its queue is only the time at which the last frame will have left.
type shaper struct {
	Line
	idleAt int64
	counts LineCounts
}

// SetLines sets the uplink and the downlink of an address. They outlast its ports. Frames that are
// queued keep their times, so later ones may overtake them. It panics if a field is negative or a
// delay is longer than 18 minutes.
func (n *Net) SetLines(a Address, up, down Line) {
	n.nodes[a].up.set(up, n.now)
	n.nodes[a].down.set(down, n.now)
}

// LineCounts returns the counts of an address since New.
func (n *Net) LineCounts(a Address) (up, down LineCounts) {
	return n.nodes[a].up.counts, n.nodes[a].down.counts
}

func (s *shaper) set(l Line, now int64) {
	if min(l.BitsPerSecond, int64(l.QueueBytes), int64(l.MTU), l.DelayNs) < 0 ||
		l.DelayNs > maxDelayNs {
		panic(fmt.Sprintf("simwire: %+v: no field is negative, and a delay is at most %d ns", l,
			int64(maxDelayNs)))
	}
	backlog := float64(max(0, s.idleAt-now)) * float64(s.BitsPerSecond)
	s.Line, s.idleAt = l, now
	if l.BitsPerSecond > 0 { // the queue holds as many bytes as before
		s.idleAt += int64(backlog / float64(l.BitsPerSecond))
	}
}

// carry takes a frame of length bytes and returns when it is at the other end. ok is false if the
// line drops it.
func (s *shaper) carry(now int64, length int) (at int64, ok bool) {
	if s.MTU > 0 && length+IPHeaders > s.MTU {
		s.counts.MTUDrops++
		return 0, false
	}
	size := length + Overhead
	at = now
	if s.BitsPerSecond > 0 {
		at = max(now, s.idleAt) + s.sendNs(size)
		if s.QueueBytes > 0 && s.idleAt > now && at-now > s.sendNs(s.QueueBytes) {
			s.counts.QueueDrops++
			return 0, false
		}
		s.idleAt = at
	}
	s.counts.Frames++
	s.counts.Bytes += uint64(size)
	return at + s.DelayNs, true
}

// sendNs returns how long the line takes to send so many bytes.
func (s *shaper) sendNs(bytes int) int64 {
	return int64(float64(bytes) * 8e9 / float64(s.BitsPerSecond))
}
