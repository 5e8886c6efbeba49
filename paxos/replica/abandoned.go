package replica

import (
	"encoding/binary"
	"errors"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// The submitter of a large command may give up or die halfway. Replicas drop its parts once no
// further one has come for a while. A submitter that was only interrupted begins again.
// (paxos/PROTOCOL.md, "Large commands")

// partsTimeout is that while, on the replicated clock. Changing it needs a new library level.
const partsTimeout paxos.Time = 30e9

// expireParts follows each command, part and tick. It must not follow a read, which only one
// replica applies.
func (a *applier) expireParts() {
	now := a.metadata.time + a.skipped
	if now >= a.parts.checkAt && a.metadata.level.Library >= wire.LevelPartsExpire {
		a.parts.expire(now)
		a.publishPartsExpiry()
	}
}

// publishPartsExpiry tells the ticker, which looks at the learner's next step.
func (a *applier) publishPartsExpiry() {
	var at paxos.Time
	if first := a.parts.firstExpiry(); first != never {
		at = max(first-a.skipped, 1)
	}
	a.deadlines.partsAt.Store(at)
}

// expire starts the timeout of the commands that have none, and drops those whose time has come.
func (p *parts) expire(now paxos.Time) {
	for i, a := range slices.Backward(p.open) {
		if a.expiresAt == 0 {
			a.expiresAt = now + partsTimeout
		} else if now >= a.expiresAt {
			p.drop(i)
		}
	}
	p.checkAt = p.firstExpiry()
}

func (p *parts) firstExpiry() paxos.Time {
	first := never
	for _, a := range p.open {
		if a.expiresAt != 0 {
			first = min(first, a.expiresAt)
		}
	}
	return first
}

// expirySize is the length in a checkpoint's record of an expiry. Every part is longer.
const expirySize = 8

// appendExpiry appends the record of the command's expiry, if it has one.
func (a *assembly) appendExpiry(b []byte) []byte {
	if a.expiresAt == 0 {
		return b
	}
	b = binary.LittleEndian.AppendUint64(b, uint64(a.expiresAt))
	b = binary.LittleEndian.AppendUint32(b, expirySize)
	return binary.LittleEndian.AppendUint64(b, a.command)
}

func (p *parts) restoreExpiry(command uint64, at paxos.Time) error {
	i := p.find(command)
	if i < 0 {
		return errors.New("a command without parts has an expiry")
	}
	p.open[i].expiresAt = at
	return nil
}

// attempt tells a submitter why the replicas have dropped its parts. After an interruption it
// begins again. If they lacked memory, that would only displace the parts of others.
type attempt struct {
	answeredAt  paxos.Time // the latest part, or the start
	interrupted bool       // for so long that its parts may have expired
}

// attemptClock is a variable so that tests can replace it.
var attemptClock = dataplane.Now

func newAttempt() attempt { return attempt{answeredAt: attemptClock()} }

func (a *attempt) noteAnswer() {
	now := attemptClock()
	a.interrupted = a.interrupted || now-a.answeredAt >= partsTimeout/2
	a.answeredAt = now
}

// keepAlive makes a queued part urgent if its command would otherwise expire. On a slow link the
// windows of other commands can take that long.
func (r *request) keepAlive(now paxos.Time) {
	if s := r.partOf; s != nil && s.renewedAt != 0 && now-s.renewedAt > partsTimeout/3 {
		s.renewedAt = now
		r.urgent = true
	}
}

func (r *request) isRepeated() bool { return r.partOf != nil && r.partOf.repeated }
