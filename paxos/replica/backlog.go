package replica

import (
	"context"
	"encoding/binary"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/call"
)

// A command in the log must be applied, even if its caller has gone. So a replica admits only what
// its state machine applies in a short time. The rest waits where a deadline can still cancel it:
// in queue.held, or at a remote client. (paxos/PROTOCOL.md, "Overload")

const (
	// backlogNs is the work that a replica admits from one origin, besides that in transit.
	backlogNs paxos.Time = 100e6
	// minBacklog commands are always admitted, so that even the slowest ones can form a batch.
	minBacklog = 3

	// The commands of a stretch leave the backlog together, so it is short in work and in number.
	stretchNs       = backlogNs / 16
	stretchCommands = 64
	maxStretches    = 256
)

// origin says who has submitted a command. Local and remote callers have a limit each, so neither
// starves the other. Commands of other replicas count against neither: a slow replica must not
// make its own limit theirs, and a fast one must not crowd out the callers of the rest.
type origin uint8

const (
	fromLocal  origin = iota // Submit or a Job of this replica
	fromRemote               // a Client, through this replica
	fromPeer                 // another replica
	origins
)

// tally counts commands by origin.
type tally [origins]int64

func (t *tally) sum() int64 { return t[fromLocal] + t[fromRemote] + t[fromPeer] }

// stretch is the commands in a part of the applier's ring.
type stretch struct {
	end      uint64 // position in the ring
	commands tally
}

// backlog counts the commands that the state machine has yet to apply. It belongs to the loop.
type backlog struct {
	applier *applier
	cost    paxos.Time // pace.cost at the last update
	transit paxos.Time // from sending a value until its delivery

	admitted tally // not delivered yet
	queued   tally // in the ring

	stretches   [maxStretches]stretch // of the queued commands
	first, next uint64                // in stretches, modulo its length
	spare       int64                 // commands that the last stretch still takes
}

// completesCommand reports whether a value, or the data of a call, costs a call of Apply. Of a
// large command only the last part counts.
func completesCommand(value []byte) bool { return value[0] == kindCommand || isLastPart(value) }

func isLastPart(value []byte) bool {
	if value[0] != kindPart || len(value) < partHeader {
		return false
	}
	size := binary.LittleEndian.Uint32(value[kindSize+8:])
	offset := binary.LittleEndian.Uint32(value[kindSize+12:])
	return int64(offset)+int64(len(value)-partHeader) >= int64(size)
}

// add counts a command that ends at a position in the ring.
func (b *backlog) add(from origin, end uint64) {
	if b.spare == 0 || b.first == b.next {
		b.beginStretch()
	}
	b.spare--
	last := &b.stretches[(b.next-1)%maxStretches]
	last.end = end
	last.commands[from]++
	b.queued[from]++
}

// beginStretch lets the last stretch go on if there is no place for another.
func (b *backlog) beginStretch() {
	b.update() // a replica without callers has no other reason to
	b.spare = stretchCommands
	if b.cost > stretchNs/stretchCommands {
		b.spare = 1 + stretchNs/b.cost
	}
	if b.next-b.first < maxStretches {
		b.stretches[b.next%maxStretches].commands = tally{}
		b.next++
	}
}

// update takes note of what the applier has done since the last call.
func (b *backlog) update() {
	b.cost = b.applier.pace.cost.Load()
	for taken := b.applier.ring.taken.Load(); b.first != b.next; b.first++ {
		s := &b.stretches[b.first%maxStretches]
		if s.end > taken {
			return
		}
		for from, n := range s.commands {
			b.queued[from] -= n
		}
	}
}

// noteTransit takes the time that a value needed to come back. The estimate falls at once and rises
// slowly, so that a failover does not pass for a long path.
func (b *backlog) noteTransit(took paxos.Time) {
	b.transit = min(took, b.transit+(took-b.transit)/64)
}

// fits reports whether a command may join n others. Those on their way to the log keep no state
// machine busy, so a long path or a slow disk raises the limit.
func (b *backlog) fits(n int64, limit paxos.Time) bool {
	return n < minBacklog || n*b.cost < limit+b.transit
}

// hasRoom reports whether another local command may go to the log.
func (b *backlog) hasRoom() bool {
	return b.fits(b.admitted[fromLocal]+b.queued[fromLocal], backlogNs)
}

// Limits implements call.Gate.
func (b *backlog) Limits(data []byte) bool { return completesCommand(data) }

// Admit implements call.Gate. Callers at the head of the line may exceed the limit by one command,
// and by the work that is done between two of their attempts. So they keep the backlog full, and
// the others find no room before their turn. A command that would be late in that longer backlog
// does not use the turn, which stays for the caller's next one.
func (b *backlog) Admit(turn call.Turn) bool {
	n := b.admitted[fromRemote] + b.queued[fromRemote]
	ahead := turn.Position - 1
	isDue := turn.Position > 0 && b.fits(n+ahead-1, backlogNs+turn.Pause) &&
		!b.isLate(0, turn.TimeLeft)
	if !isDue && !b.fits(n, backlogNs) {
		return false
	}
	b.admitted[fromRemote]++
	return true
}

// ahead returns the number of commands that a new one would wait for.
func (b *backlog) ahead() int64 { return b.admitted.sum() + b.queued.sum() }

// lags reports whether remote callers should prefer another replica. It is true whenever this one
// has no room for them.
func (b *backlog) lags() bool { return !b.fits(b.admitted[fromRemote]+b.queued.sum(), backlogNs) }

// runsLow reports whether the state machine needs further commands to stay busy.
func (b *backlog) runsLow() bool { return b.fits(b.ahead(), backlogNs/2) }

// isLate reports whether a command that is sent now may well miss its deadline; 0: it has none.
func (b *backlog) isLate(now, deadline paxos.Time) bool {
	wait := (b.ahead() + 1) * b.cost
	margin := min(wait, backlogNs)
	return deadline != 0 && deadline-now < b.transit+wait+margin
}

// One moment on both clocks.
var startTime, startNow = time.Now(), dataplane.Now()

// deadlineOf returns the deadline of a context on the clock of dataplane.Now, or 0. It reads no
// clock.
func deadlineOf(ctx context.Context) paxos.Time {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return startNow + min(int64(deadline.Sub(startTime)), never/2)
}
