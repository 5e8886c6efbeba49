package transfer

import "wirepaxos/paxos"

// backoff is a pause that doubles with each consecutive failure.
type backoff struct {
	pause  paxos.Time // after the last attempt; 0: it succeeded
	endsAt paxos.Time
}

// fail begins the next pause.
func (b *backoff) fail(now, shortest, longest paxos.Time) {
	b.pause = min(max(2*b.pause, shortest), longest)
	b.endsAt = now + b.pause
}

// reset makes the next pause the shortest again.
func (b *backoff) reset() { b.pause = 0 }

func (b *backoff) isOver(now paxos.Time) bool { return now >= b.endsAt }
