// Package logclock is the replicated clock of the log. The Leader runs it and stamps batches, each
// Acceptor keeps a copy for the next leader, and each Learner reads it from delivered batches.
// A Ceiling bounds it between two batches. PROTOCOL.md, "Time".
package logclock

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

// maxDrift is the assumption on the clocks of machines: none gains more than one part in maxDrift
// on another.
const maxDrift = 1000

// reading is what another machine's log clock showed, and the local time at which that arrived.
type reading struct{ shown, at wire.Time }

// earliest returns a time that the other clock has surely reached. It runs slow by maxDrift, so it
// is never ahead, however old the reading is.
func (r reading) earliest(now wire.Time) wire.Time {
	elapsed := now - r.at
	return r.shown + elapsed - elapsed/maxDrift
}

// Leader is the log clock of one ballot's leader. It tracks which tick the log already has.
type Leader struct {
	ballot   wire.Ballot // in phase 1: the highest ballot whose clock was reported; 0: none
	reported reading     // the latest of that ballot
	Ahead    wire.Time   // log clock minus local clock

	Confirmed    bool      // a quorum keeps this clock, so every later leader continues it
	Since        wire.Time // answers to earlier heartbeats do not confirm it
	Reconfirming bool      // Reconfirm was called in this ballot

	ticks  uint64        // the current tick
	Until  wire.Time     // when it ends
	first  wire.Instance // first instance stamped with it; NoInstance: none yet
	chosen bool          // that instance is chosen, so later batches need no timestamp
	batch  []byte        // buffer for a stamped batch
}

// NewLeader returns a clock that stamps batches of up to largest bytes.
func NewLeader(largest int) Leader { return Leader{batch: make([]byte, largest)} }

// Restart discards the clocks that an earlier phase 1 reported.
func (c *Leader) Restart() { c.ballot = 0 }

// Report merges the clock in a promise. The highest ballot wins, then the latest time.
func (c *Leader) Report(now wire.Time, m *wire.Message) {
	isLater := m.Promised == c.ballot && m.Age > c.reported.earliest(now)
	if m.Promised > c.ballot || isLater {
		c.ballot = m.Promised
		c.reported = reading{shown: m.Age, at: now}
	}
}

// Inherit merges the last timestamp of the log, as if a promise had reported it. A clock of the
// same ballot or a later one is preferred (T7).
func (c *Leader) Inherit(now wire.Time, log *Learner) {
	if log.Ballot > c.ballot {
		c.ballot = log.Ballot
		c.reported = reading{shown: log.Now - log.began, at: now}
	}
}

// Begin starts the clock of a new leader. Without a reported clock it starts at 0, which needs no
// timestamp.
func (c *Leader) Begin(now wire.Time) {
	c.Ahead = -now
	if c.ballot != 0 {
		c.Ahead += c.reported.earliest(now)
	}
	c.Confirmed, c.Reconfirming, c.Since = false, false, 0
	c.ticks, c.Until, c.first, c.chosen = 0, wire.Tick-c.Ahead, wire.NoInstance, true
}

// Tick advances the current tick.
func (c *Leader) Tick(now wire.Time) {
	if now >= c.Until {
		c.ticks, c.first, c.chosen = uint64((now+c.Ahead)/wire.Tick), wire.NoInstance, false
		c.Until = wire.Time(c.ticks+1)*wire.Tick - c.Ahead
	}
}

// Size returns the size of the next batch's timestamp: 0 if the log surely has this tick (T5).
func (c *Leader) Size() int {
	if c.chosen {
		return 0
	}
	return wire.TimeSize
}

// Stamp prepends a timestamp to a batch, unless the log has this tick. It places a long batch in
// the pool.
func (c *Leader) Stamp(batch []byte, b wire.Ballot, buffers *pool.Pool) (value []byte) {
	if buffers.Takes(len(batch)) {
		value = buffers.Prepend(c.Size(), batch)
	}
	switch {
	case value == nil && c.chosen:
		return batch
	case value == nil:
		value = c.batch[:wire.TimeSize+copy(c.batch[wire.TimeSize:], batch)]
	}
	if !c.chosen {
		wire.PutTime(value, c.ticks, b)
	}
	return value
}

// NoteProposed records that a stamped batch was proposed in instance i.
func (c *Leader) NoteProposed(i wire.Instance) { c.first = min(c.first, i) }

// NoteChosen records that instance i is chosen.
func (c *Leader) NoteChosen(i wire.Instance) {
	c.chosen = c.chosen || i == c.first
}

// Confirm records that a quorum keeps this clock.
func (c *Leader) Confirm() { c.Confirmed = true }

// Reconfirm makes the clock wait for a quorum of answers to heartbeats sent from now on.
func (c *Leader) Reconfirm(now wire.Time) {
	c.Confirmed, c.Reconfirming, c.Since = false, true, now
}

// Acceptor is an acceptor's copy of the last leader's clock, kept for the next leader. Between
// heartbeats it runs a little slower than local time.
type Acceptor struct {
	Ballot wire.Ballot // the leader's; 0: none
	last   reading     // from its latest heartbeat, or from the WAL
	told   wire.Time   // the leader's clock in that heartbeat; 0: none since the start
}

// Read returns the replicated clock, 0 if there is none.
func (c *Acceptor) Read(now wire.Time) wire.Time {
	if c.Ballot == 0 {
		return 0
	}
	return c.last.earliest(now)
}

// Follow adopts the clock in a heartbeat, unless that is reordered or from a deposed leader.
func (c *Acceptor) Follow(now wire.Time, m *wire.Message) {
	if m.Ballot > c.Ballot || m.Ballot == c.Ballot && m.Age >= c.told {
		*c = Acceptor{Ballot: m.Ballot, last: reading{shown: m.Age, at: now}, told: m.Age}
	}
}

// Restore takes the clock that the WAL has. Call Resume before it is read.
func (c *Acceptor) Restore(of wire.Ballot, logged wire.Time) {
	*c = Acceptor{Ballot: of, last: reading{shown: logged}}
}

// Resume lets a restored clock run on from now.
func (c *Acceptor) Resume(now wire.Time) { c.last.at = now }

// Ceiling bounds the log clock from above, by the local clock. It runs fast by maxDrift, so it is
// never behind, however old it is. The lower of two ceilings is the better one at all times.
type Ceiling wire.Time

// NoCeiling is higher than any other, and bounds nothing.
const NoCeiling = Ceiling(wire.Never)

// CeilingOf returns the ceiling that a value proves. It was first sent at the local time sentAt,
// and delivered with the time stamp. The leader read its clock after sentAt, and rounded down.
func CeilingOf(sentAt, stamp wire.Time) Ceiling {
	return Ceiling(stamp + wire.Tick - sentAt - sentAt/maxDrift)
}

// At returns a time that the log clock has not passed at the local time now.
func (c Ceiling) At(now wire.Time) (bound wire.Time, ok bool) {
	if c == NoCeiling {
		return 0, false
	}
	return wire.Time(c) + now + now/maxDrift, true
}

// Learner is the log clock as delivered. It is part of the replicated state.
type Learner struct {
	Now    wire.Time   // the latest that was delivered, in whole Ticks
	Ballot wire.Ballot // of the leader that proposed it
	began  wire.Time   // the time at which this cluster began; its leaders count from 0
}

// Begin makes the current time the origin for the timestamps of a new cluster's leaders.
func (t *Learner) Begin() { t.began, t.Ballot = t.Now, 0 }

// Take applies the timestamp of a batch. It reports false if a later leader's timestamp was
// delivered before; the batch then has no effect (T6).
func (t *Learner) Take(batch []byte) bool {
	ticks, of := le.Uint64(batch[wire.ShortHeaderSize:]),
		wire.Ballot(le.Uint64(batch[wire.ShortHeaderSize+8:]))
	if of < t.Ballot {
		return false
	}
	t.Now, t.Ballot = max(t.Now, t.began+wire.Time(min(ticks, wire.MaxTicks))*wire.Tick), of
	return true
}

// Save writes the clock to a checkpoint entry. Like a membership entry it has client 0, but no
// epoch.
func (t *Learner) Save(entry []byte) {
	clear(entry)
	wire.Put2(entry[8:], uint64(t.Now), uint64(t.began))
	le.PutUint64(entry[32:], uint64(t.Ballot))
}

// Load reads the clock from a checkpoint's metadata entry. ok is false for a membership entry.
func Load(entry []byte) (t Learner, ok bool) {
	t = Learner{Now: wire.Time(le.Uint64(entry[8:])), began: wire.Time(le.Uint64(entry[16:])),
		Ballot: wire.Ballot(le.Uint64(entry[32:]))}
	return t, le.Uint32(entry[24:]) == 0 && wire.IsTime(t.Now) && wire.IsTime(t.began)
}

var le = binary.LittleEndian
