package client

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
)

// The client finds lost values long before the retry time. Learners answer mostly in the order in
// which values were sent. So a value is resent if a later one is answered and its own answer does
// not come within five quarters of a round trip (RFC 8985, section 6.2). If no later value is
// answered, the oldest one is resent as a probe after three round trips, then after twice as long,
// and so on. Once that reaches the retry time, scan resends everything. Large and refused values
// are left to scan. Where a link retransmits lost frames, it gets the time for that first. If
// the links know of no loss, they send the probe instead: see isSlow.
//
// A cluster that is slow looks like one that loses values, and resending them makes it slower. So
// each answer allows one value to be resent (RFC 6937 does so for TCP); beyond that only probes
// are.

const roundTripsPerProbe = 3

// flight is one transmission of a value.
type flight struct {
	sent     paxos.Time
	sequence uint64
	session  int32
}

// flights holds the transmissions whose values may be unanswered, in order. If the ring is full,
// the oldest is dropped, and only the retry timer (Client.scan) resends its value.
type flights struct {
	ring       []flight   // a power of two
	head, tail uint64     // ring[tail:head] is in use
	newest     paxos.Time // send time of the latest value answered without retransmission
	due        paxos.Time // when to look next
	probed     paxos.Time // the last probe
	probes     uint       // since the last sample of the round trip
	allowed    int        // retransmission credit: each answer adds one
}

func newFlights(values int) flights {
	size := 2
	for size < 2*values {
		size *= 2
	}
	return flights{ring: make([]flight, size), due: never}
}

func (f *flights) add(sent paxos.Time, session int32, sequence uint64) {
	if f.head-f.tail == uint64(len(f.ring)) {
		f.tail++
	}
	f.ring[f.head&uint64(len(f.ring)-1)] = flight{sent: sent, sequence: sequence, session: session}
	f.head++
}

// answered records an answer. Only a value that was sent once tells which ones it overtook.
func (f *flights) answered(p *pendingValue) {
	f.allowed++
	if p.sends == 1 {
		f.newest, f.probes = max(f.newest, p.sent), 0
	}
}

// oldestFlight returns the unanswered value that was sent first, or nil.
func (c *Client) oldestFlight() (e *session, p *pendingValue) {
	f := &c.flights
	for ; f.tail != f.head; f.tail++ {
		at := &f.ring[f.tail&uint64(len(f.ring)-1)]
		e = &c.sessions[at.session]
		p = e.at(at.sequence)
		if p.sequence == at.sequence && p.sent == at.sent &&
			at.sent > c.retries.refusedAt && e.generation != 0 {
			return e, p
		}
	}
	return nil, nil
}

// sendLost resends values that were probably lost, or whose answers were.
func (c *Client) sendLost() {
	const maxCount = 64
	f := &c.flights
	repair := c.timeouts.repair
	roundTrip := c.timeouts.latency.Smoothed()
	f.due = never
	f.allowed = min(f.allowed, maxCount)
	for range maxCount {
		e, p := c.oldestFlight()
		if p == nil || roundTrip == 0 {
			return
		}
		if p.sent < f.newest && f.allowed > 0 {
			f.due = p.sent + max(roundTrip+roundTrip/4, repair)
			if c.now < f.due {
				return
			}
			f.allowed--
		} else {
			wait := max(roundTripsPerProbe*roundTrip, group.LeastProbe, repair) << f.probes
			if wait >= c.cfg.Retry {
				return
			}
			f.due = max(p.sent, f.probed, c.retries.noReplySince) + wait
			if c.now < f.due {
				return
			}
			f.probed = c.now
			f.probes++
			if c.isSlow(p) {
				c.askLinks()
				break
			}
		}
		f.tail++
		c.Counters.Retries++
		c.send(e, p)
		if c.full {
			break
		}
	}
	f.due = c.now
}
