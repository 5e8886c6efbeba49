package link

// Loss detection follows RFC 9002, section 6.1: a frame is lost when three later ones are
// acknowledged, or one later one and 9/8 of a round trip have passed. Both widen after a spurious
// loss.
const (
	minReorder = 3
	maxReorder = 48

	minRecords     = 256
	bytesPerRecord = 1024 // of Config.QueueBytes

	// frameOverhead stands for the headers below a frame, which take space in every queue.
	frameOverhead = 64
)

// Content is what a frame is sent for.
type Content uint8

// What a frame in flight may carry.
const (
	Control  Content = iota
	Data             // at least one message counts for the window
	Probe            // a padded path MTU probe
	GSOProbe         // one of two probes of UDP segmentation offload
)

// frame is the record of a frame that was sent.
type frame struct {
	sentAt  int64
	length  int32    // of each of its packets
	kept    [2]int32 // its messages in each queue
	content Content
	packets uint8
}

// size returns how much of the window a frame takes.
func (f *frame) size() int { return int(f.packets) * (int(f.length) + frameOverhead) }

// flight is the frames to the peer that are neither acknowledged nor lost.
type flight struct {
	frames       []frame // by number; a power of two
	oldest, next uint64
	kept         [2]int32 // messages taken from each queue since the last frame
	acked        arrivals // the latest acknowledgement
	reorder      uint64
	lastLost     uint64 // the number of the last lost frame plus one; 0: none
	requested    int    // bytes in flight for which an acknowledgement was requested
	progressAt   int64  // when data or a tail probe was sent last
	tailProbes   int    // since the last acknowledgement
	listens      bool   // a frame has arrived at this incarnation of the peer
}

func (f *flight) at(number uint64) *frame { return &f.frames[number&uint64(len(f.frames)-1)] }

// Sent records the next frame to the peer. It carries the messages dequeued since the previous one.
func (p *Peer) Sent(now int64, length int, content Content) { p.SentLong(now, 1, length, content) }

// SentLong is Sent for a frame that is cut into packets of length bytes.
func (p *Peer) SentLong(now int64, packets, length int, content Content) {
	f := &p.flight
	if f.next-f.oldest == uint64(len(f.frames)) {
		p.release(false)
	}
	if !p.acks {
		content = Control
	}
	r, kept := f.at(f.next), f.kept
	r.sentAt = now
	r.length = int32(length)
	r.kept = kept
	r.content = content
	r.packets = uint8(packets)
	f.next++
	f.kept = [2]int32{}
	p.Counters.Sent++
	if content == Data {
		p.InFlight += r.size()
		f.progressAt = now
		p.pace(now, r.size())
		// A one-way flow has no return traffic to piggyback acknowledgements on.
		if !p.Repeats && p.InFlight-f.requested >= p.Window/2 {
			p.request = true
		}
		if p.request {
			p.wake(now)
		} else if kept != [2]int32{} || p.Budget() <= 0 {
			p.wake(p.tailDeadline())
		}
	}
}

// acknowledged processes an acknowledgement, which its sender held for delay.
func (p *Peer) acknowledged(now, arrived int64, a arrivals, delay int64) {
	f := &p.flight
	if a.next == 0 || a.next < f.acked.next {
		return
	}
	if a.next > f.acked.next {
		p.ackedAt = now
		isRecorded := f.next-a.next < uint64(len(f.frames))
		if isRecorded {
			p.resumption.confirmedAt = f.at(a.next - 1).sentAt
		}
		if isRecorded && delay <= maxAckDelay {
			p.sample(now, arrived-f.at(a.next-1).sentAt, delay)
		}
	}
	if f.lastLost != 0 && a.has(f.lastLost-1) {
		f.reorder, f.lastLost = min(2*f.reorder, maxReorder), 0
	}
	if p.undo.end != 0 {
		p.reviewLoss(&a)
	}
	f.acked, f.tailProbes = a, 0
	p.resolve(now)
}

// resolve retires the frames that are acknowledged or lost, oldest first.
func (p *Peer) resolve(now int64) {
	for f := &p.flight; f.oldest < f.acked.next; {
		r := f.at(f.oldest)
		arrived := f.acked.has(f.oldest)
		if !arrived && f.acked.next-1-f.oldest < f.reorder && now < p.lossDeadline() {
			break
		}
		f.listens = f.listens || arrived
		switch {
		case arrived && r.content == Data:
			p.Reached = r.sentAt
			p.grow(now, r)
		case arrived || r.content > Data:
		case !f.listens:
			// The peer was not up yet, or was validating this process's address. The roles must
			// send the messages again, but the path has lost nothing.
			p.LossAt = now
		default:
			p.Counters.Lost++
			f.lastLost, p.LossAt = f.oldest+1, now
			if p.signalsCongestion(r) {
				p.doubtLoss(f.oldest)
				p.shrink(now, r)
			}
		}
		p.notePath(now, r, arrived)
		if f.listens {
			p.lengths.note(r, arrived)
		}
		p.release(!arrived)
	}
	p.classify(now)
	p.chooseLengths()
}

// release frees what the oldest frame holds. If it was lost, its messages are queued again.
func (p *Peer) release(lost bool) {
	f := &p.flight
	r := f.at(f.oldest)
	f.oldest++
	if r.content == Data {
		size := r.size()
		p.InFlight, f.requested = p.InFlight-size, max(f.requested-size, 0)
	}
	if r.kept == [2]int32{} {
		return
	}
	for i, count := range r.kept {
		for range count {
			m := p.queues[i].oldest()
			if lost && m != nil {
				p.Counters.Repeated += uint64(copy(p.push(lostData, len(m)), m))
			}
			p.queues[i].release()
		}
	}
}

// lossDeadline returns when the oldest frame is lost, if a later one was acknowledged.
func (p *Peer) lossDeadline() int64 {
	f := &p.flight
	if f.oldest >= f.acked.next {
		return never
	}
	return f.at(f.oldest).sentAt + p.lossDelay()
}

func (p *Peer) lossDelay() int64 {
	rtt := max(p.RTT, p.rtt.latest)
	return max(rtt+rtt*int64(p.flight.reorder)/(8*minReorder), millisecond)
}

// tailDeadline returns when to send a tail loss probe: nothing else shows the loss of the last
// frames. Where roles retransmit data themselves, only a full window needs one.
func (p *Peer) tailDeadline() int64 {
	kept := p.queues[lostData].holds() || p.queues[newData].holds()
	needsProbe := kept || p.Budget() <= 0
	if p.InFlight == 0 || !needsProbe {
		return never
	}
	// A stall of the peer may have raised the PTO, and only an answer lowers it again.
	wait := min(p.PTO, max(p.cfg.Interval, staleFactor*p.rtt.min))
	if wait == 0 {
		wait = p.cfg.Interval
	}
	backoff := min(wait<<min(p.flight.tailProbes, maxBackoff), max(wait, p.cfg.Interval))
	return p.flight.progressAt + backoff
}
