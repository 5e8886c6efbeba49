package bench

import (
	"encoding/json"
	"math"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/loopsurvey"
)

// FloorReplica is a replica of the no-protocol baseline. It serves the client that queried it last.
// It implements dataplane.Task.
type FloorReplica struct {
	// Survey, if not nil, describes this process. The loop calls it before and after a run.
	Survey func() *loopsurvey.Survey

	surveyed floorHeader // the query that survey answers; a retry gets the same
	survey   []byte

	port      floorPort
	followers []floorStream
	roamer    dataplane.Roamer // nil: the port lists all clients
	unknown   dataplane.Peer
	done      func()
	doneAt    int64
	disk      *floorDisk // nil: in memory

	client              dataplane.Peer
	size, end, received int64 // bytes
	acked               int64 // the offset of the last acknowledgement
	ackDue              bool
}

// NewFloorReplica returns the leader, or a follower if followers is empty. If unlisted is set, it
// also serves clients unknown to the port. It calls done on the loop after each complete run.
func NewFloorReplica(port dataplane.Port, followers []dataplane.Peer, unlisted bool,
	done func()) *FloorReplica {
	r := &FloorReplica{port: floorPort{Port: port}, done: done, doneAt: math.MaxInt64,
		client: dataplane.NoPeer}
	for _, peer := range followers {
		r.followers = append(r.followers, floorStream{peer: peer})
	}
	if roamer, ok := port.(dataplane.Roamer); ok && unlisted {
		r.roamer, r.unknown = roamer, roamer.AcceptUnknown()
	}
	return r
}

// Cycle receives a burst, and forwards or acknowledges it.
func (r *FloorReplica) Cycle(now int64) (work int) {
	frames := r.port.rx[:r.port.RxBurst(r.port.rx[:])]
	for i := range frames {
		h := readFloorHeader(frames[i].Data)
		switch {
		case h.kind == floorQuery || h.kind == floorLastQuery:
			r.answer(now, &frames[i], h)
		case h.kind == floorData && h.run == r.port.run && h.extra > 0:
			r.take(h)
		}
	}
	r.port.Free(frames)
	for i := range r.followers {
		work += r.port.push(&r.followers[i], r.end, r.size)
	}
	r.acknowledge()
	r.port.Flush()
	r.store()
	if now >= r.doneAt {
		r.doneAt = math.MaxInt64
		r.done()
	}
	return work + len(frames)
}

// stored returns the offset up to which the replica may acknowledge.
func (r *FloorReplica) stored() int64 {
	if d := r.disk; d != nil {
		return max(0, d.written.Load()-d.base)
	}
	return r.end
}

// store asks the disk, if there is one, to write the whole values that have arrived.
func (r *FloorReplica) store() {
	if r.disk != nil && r.size > 0 {
		r.disk.want(r.disk.base + r.end/r.size*r.size)
	}
}

// acknowledge sends the acknowledgements that are due, as far as the port takes them.
func (r *FloorReplica) acknowledge() {
	stored := r.stored()
	r.ackDue = r.ackDue || (r.disk != nil && stored > r.acked)
	for r.ackDue {
		next := stored
		if r.port.unbatched {
			next = min(stored, r.acked+r.size)
		}
		if !r.port.send(r.client, floorHeader{kind: floorAck, offset: next}) {
			return
		}
		r.acked, r.ackDue = next, next < stored
	}
}

func (r *FloorReplica) answer(now int64, f *dataplane.Frame, h floorHeader) {
	if r.roamer != nil && f.Peer == r.unknown {
		r.roamer.SetPeerAddr(f.Peer, r.roamer.Source(f))
	}
	if h.run != r.port.run {
		r.port.run, r.client, r.end, r.received = h.run, f.Peer, 0, 0
		r.port.unbatched, r.acked = h.extra == floorUnbatched, 0
		r.doneAt = math.MaxInt64 // the next step of a sweep
		for i := range r.followers {
			r.followers[i].unsent = 0
		}
		if d := r.disk; d != nil {
			d.base = d.wanted.Load()
		}
	}
	kind := floorAnswer
	if h.kind == floorLastQuery {
		kind, r.doneAt = floorLastAnswer, now+10*floorRetryNs // the answer may get lost
	}
	if r.Survey != nil && h != r.surveyed {
		r.surveyed = h
		r.survey, _ = json.Marshal(r.Survey()) // it has only integers and strings
	}
	rest, size := r.survey, r.port.maxPayload()
	for at := int64(0); int64(len(rest)) > size; at += size {
		part := floorHeader{kind: floorSurveyPart, length: size, offset: at}
		r.port.send(f.Peer, part, rest[:size]...)
		rest = rest[size:]
	}
	r.port.send(f.Peer, floorHeader{kind: kind, length: int64(len(rest)), offset: r.received,
		extra: sys.ProcessCPUNs()}, rest...)
}

func (r *FloorReplica) take(h floorHeader) {
	complete := r.disk == nil && h.offset/h.extra > r.end/h.extra
	if len(r.followers) == 0 && (h.length == 0 || complete) {
		r.ackDue = true
	}
	r.size, r.end, r.received = h.extra, max(r.end, h.offset), r.received+h.length
	for i := range r.followers {
		s := &r.followers[i]
		s.unsent, s.probe = s.unsent+h.length, s.probe || h.length == 0
	}
}

// Deadline returns when the next cycle is due even if nothing arrives.
func (r *FloorReplica) Deadline() int64 {
	for _, s := range r.followers {
		if s.unsent > 0 {
			return 0
		}
	}
	if r.ackDue { // the port was full
		return 0
	}
	return r.doneAt
}
