package replica

import "wirepaxos/paxos/internal/shell/call"

// The applier's side of calls. A value with calls is one record of the ring, and the results of its
// short commands are one record of the ring back. The applier publishes its position after each
// call, so the backlog and the watchdog still count by commands, and the loop can hand over between
// any two.

// maxEncoded is the length from which answers go to the loop before their value has ended.
const maxEncoded = 16 << 10

// applyCalls applies a record's calls as far as the stint goes, and reports whether it ended.
func (a *applier) applyCalls(r record, s *stint) (ended bool) {
	c := &a.callers
	c.rest = r.value
	if r.kind == recordCalls {
		if !a.halted() {
			c.table.Begin(call.HeadOf(r.value), a.metadata.instance)
		}
		c.rest = r.value[call.HeadSize:]
	}
	answers := c.node != 0 && c.table.Head().Answerer == c.node
	for len(c.rest) > 0 {
		a.ring.advance(len(c.rest))
		next, rest := call.Cut(c.rest)
		if a.hasNoTime(s) {
			break
		}
		isShort := !a.overdue() && (a.isShortCall(next) || a.isShortCallOfPart(next))
		if !s.admits(isShort) {
			break
		}
		if !isShort || len(c.encoded) >= maxEncoded {
			a.sendAnswers()
		}
		c.rest = rest
		a.applyCall(next, answers)
	}
	a.sendAnswers()
	ended = len(c.rest) == 0
	if !ended {
		a.ring.keep(recordLaterCalls, len(c.rest))
	}
	c.rest = nil
	return ended
}

func (a *applier) isShortCall(r call.Record) bool {
	return a.isShortCommand(a.callers.table.Data(r))
}

func (a *applier) isShortCommand(data []byte) bool {
	return a.share.short != nil && data[0] == kindCommand && a.share.short.IsShort(data[kindSize:])
}

// isShortCallOfPart is isShortPart for a call. A repeated or skipped one must leave no trace.
func (a *applier) isShortCallOfPart(r call.Record) bool {
	table := &a.callers.table
	data := table.Data(r)
	if a.share.short == nil || data[0] != kindPart || !table.IsNew(table.Head(), r) {
		return false
	}
	return !a.isOrphaned(data) && a.isShortPart(data)
}

// isOrphaned reports whether a part belongs to a stream, and the parts before it are gone.
func (a *applier) isOrphaned(part []byte) bool {
	return a.callers.table.Head().Round != 0 && !a.parts.continues(part)
}

// applyCall applies a call of the present value. answers says that this replica sends its result.
func (a *applier) applyCall(r call.Record, answers bool) {
	c := &a.callers
	if !a.halted() {
		var answer call.Answer
		if c.table.Claim(r, &answer) {
			answer.Status, answer.Data = a.executeCall(c.table.Data(r))
			c.table.Complete(&answer)
		}
		if answers && answer.Status != 0 && a.database.failed() == nil {
			c.store.Offer(&answer)
			c.encoded = answer.Append(c.encoded)
		}
	}
	if a.database.disk != nil {
		a.cursor.passCall()
	}
}

func (a *applier) executeCall(value []byte) (call.Status, []byte) {
	a.enter()
	if value[0] == kindPart && a.isOrphaned(value) {
		return call.Orphaned, nil
	}
	a.parts.values++
	command, whole := value[kindSize:], value[0] == kindCommand
	if value[0] == kindPart {
		command, whole = a.parts.add(value)
	}
	a.expireParts()
	if !whole {
		return call.Partial, nil
	}
	result, ok := a.execute(Command{Data: command, Stream: a.callers.table.Name(),
		Given: value[0] == kindPart && !a.parts.shared})
	if !ok {
		return call.Lost, nil
	}
	return call.Result, result
}

// beginsCommand reports whether the first of a value's calls leads to Apply. A repeated one does
// not.
func (c *callers) beginsCommand(head call.Head, calls []byte) bool {
	if len(calls) == 0 {
		return false
	}
	r, _ := call.Cut(calls)
	return r.Data()[0] == kindCommand && c.table.IsNew(head, r)
}

func (a *applier) answerQuery(answer call.Answer) {
	if a.database.failed() == nil {
		a.callers.encoded = answer.Append(a.callers.encoded)
		a.sendAnswers()
	}
}

// sendAnswers passes the encoded answers to the loop. It drops them if the ring is full: the caller
// retries.
func (a *applier) sendAnswers() {
	c := &a.callers
	if len(c.encoded) == 0 {
		return
	}
	if c.toLoop.takes(len(c.encoded)) {
		c.toLoop.put(record{kind: recordAnswer, value: c.encoded})
		if !c.signaled.Load() && !c.signaled.Swap(true) {
			a.share.wakeLoop()
		}
	}
	c.encoded = c.encoded[:0]
}
