package call

import (
	"math/bits"
	"slices"
)

// A large command is thousands of calls. It waits once for the commands that came before it. Its
// calls then join the lane's queue one batch at a time, so later commands pass them. Only the last
// call gives the state machine work, so a replica declines no other, and the others are exempt from
// the quota of an overload.

// A batch has as many bytes as bulkBatch calls that fill a packet each.
const bulkBatch = 32

// batchOf returns the number of a command's calls in one batch.
func batchOf(calls []Call) int {
	return max(1, min(bulkBatch, bulkBatch*MaxValue/max(1, len(calls[0].Data))))
}

// bulk has the calls of large commands that are not in the lane's queue yet.
//
// Replicas have limited memory for unfinished commands. So those of one size class go one after the
// other, and only the classes take turns. Each class has eight times the bytes of the one before.
type bulk struct {
	classes  [5][][]Call
	commands int // in all classes
	turn     int
	last     *Call // of the latest batch; nil: it has left
}

// StartAll queues the calls of one command. They must be given up together.
func (c *Caller) StartAll(calls []Call) {
	if len(calls) <= batchOf(calls) {
		for i := range calls {
			c.Start(&calls[i])
		}
		return
	}
	l := &c.lanes[Command]
	l.arrivals++
	for i := range calls {
		calls[i].arrival = l.arrivals
		calls[i].exempt = i < len(calls)-1
	}
	b := &c.bulk
	class := min(bits.Len(uint(len(calls)/batchOf(calls)))/3, len(b.classes)-1)
	b.classes[class] = append(b.classes[class], calls)
	b.commands++
}

// waits reports whether the latest batch has yet to leave.
func (b *bulk) waits() bool {
	if b.last != nil && (b.last.Sent || b.last.Status != 0) {
		b.last = nil
	}
	return b.last != nil
}

// send passes batches to the lane until one has to wait there. A batch waits behind at most as many
// other calls as it has, so a long queue does not stop a large command halfway. It does not wait
// behind calls that the quota holds back, since those wait for the state machine.
func (b *bulk) send(l *lane) {
	for !b.waits() && b.commands > 0 {
		var batch [bulkBatch]*Call
		calls := b.nextBatch(l)
		if calls == nil {
			return
		}
		for i := range calls {
			batch[i] = &calls[i]
		}
		b.last = batch[len(calls)-1]
		ahead := min(bulkBatch, l.quotaLeft())
		at := min(l.first+ahead, len(l.waiting))
		l.waiting = slices.Insert(l.waiting, at, batch[:len(calls)]...)
		l.admit()
		l.sendCalls()
	}
}

// nextBatch takes a batch from the next class whose command has had its wait in the lane. It
// returns nil if there is none.
func (b *bulk) nextBatch(l *lane) []Call {
	for range b.classes {
		b.turn = (b.turn + 1) % len(b.classes)
		queue := b.classes[b.turn]
		if len(queue) == 0 || l.hasOlder(&queue[0][0]) {
			continue
		}
		calls := queue[0]
		if n := batchOf(calls); len(calls) > n {
			queue[0] = calls[n:]
			return calls[:n]
		}
		queue[0] = nil
		b.classes[b.turn] = queue[1:]
		b.commands--
		return calls
	}
	return nil
}

// giveUp drops the queued commands that have ended. Call it after lane.giveUp.
func (b *bulk) giveUp(c *Caller, ended func(*Call) bool) {
	if b.waits() && ended(b.last) {
		b.last = nil
	}
	for class, queue := range b.classes {
		b.classes[class] = slices.DeleteFunc(queue, func(calls []Call) bool {
			if !ended(&calls[0]) {
				return false
			}
			for i := range calls {
				c.Ended = append(c.Ended, &calls[i])
			}
			b.commands--
			return true
		})
	}
}
