package call

// A lane hands a call to a flow while its long query or its long result is on the way. Meanwhile
// the call is not in the lane's window, and has no timeout there.

// maxWholeBackoff is the backoff from which long commands are uploaded. The parts that then arrive
// would otherwise make the path look good for the next one.
const maxWholeBackoff = 3

// needsUpload reports whether a call is too long for one frame to its peer. The owner has cut its
// commands to fit, so one of them is uploaded only if the path has since become much worse: a
// frame that needs all of many packets might never arrive.
func (l *lane) needsUpload(call *Call) bool {
	switch {
	case len(call.Data) <= l.c.Largest():
		return false
	case l.kind == Command:
		return l.backoff >= maxWholeBackoff || len(call.Data) > l.c.largest(call.peer, lastShare)
	}
	return len(call.Data) > l.c.largest(call.peer, wholeShare)
}

// holdsUp reports whether later calls wait for the upload of this one, which may be nil. The Table
// would skip them.
func (l *lane) holdsUp(call *Call) bool {
	return l.isOrdered() && call != nil && call.transfer != nil && call.transfer.flow.upload
}

// upload begins to send a long call to its peer.
func (l *lane) upload(call *Call, sequence uint64) {
	l.c.beginTransfer(call, sequence, true,
		part{length: len(call.Data), size: l.c.Largest() - putHeader})
}

// takePart handles a part of a result. The first to arrive decides on the replica and the run.
func (l *lane) takePart(call *Call, a *Answer, peer int) {
	index := int(a.Offset)
	p, ok := parsePart(a.Data, index, maxResult)
	if !ok {
		return
	}
	if call.transfer == nil {
		l.sample(call, l.c.peers[peer].Node)
		l.removeInFlight(a.Sequence)
		call.peer = peer
		call.Result = make([]byte, p.length)
		call.Applied = true
		l.adjustSpan(call, false)
		l.c.beginTransfer(call, a.Sequence, false, p)
	}
	t := call.transfer
	if p.run != t.run || p.length != len(call.Result) || p.size != t.size {
		l.restart(a.Sequence)
		return
	}
	if len(p.data) > 0 && t.arrive(index) {
		copy(call.Result[index*p.size:], p.data)
	}
	if t.missing == 0 {
		l.adjustSpan(call, true)
		l.end(a.Sequence, Result)
	}
}

// continueTransfer handles an answer from the peer of a call's transfer.
func (l *lane) continueTransfer(call *Call, a *Answer) {
	t := call.transfer
	switch upload := t.flow.upload; {
	case !upload && a.Status == resultPart:
		l.takePart(call, a, call.peer)
	case !upload && a.Status == gone:
		l.again(call, a.Sequence)
	case upload && a.Status == taken && int(a.Offset) < len(t.parts):
		if t.arrive(int(a.Offset)) && t.missing == 0 {
			t.end()
			call.uploaded, call.timeouts = true, 0
			l.removeInFlight(a.Sequence)
		}
	case upload && a.Status == full: // it tries again after a timeout
		l.release(call, a.Sequence)
		call.held, call.timeouts = true, 0
		l.addInFlight(call, recordHeader)
	}
}

// release ends a call's transfer, if there is one, and frees its memory at the replica.
func (l *lane) release(call *Call, sequence uint64) {
	if call.transfer != nil {
		call.transfer.end()
		l.add(call.peer, typeParts, sequence, []byte{recordRelease})
	}
}

// restart drops what was moved of a call, and has it sent again.
func (l *lane) restart(sequence uint64) {
	call := l.calls[sequence%Span]
	if call.transfer != nil {
		call.transfer.end()
	}
	call.Result, call.uploaded = nil, false
	l.removeInFlight(sequence)
}

// again asks for a result that a replica has dropped. That of a command is still in the Table. A
// query has to run again, so it needs a new sequence.
func (l *lane) again(call *Call, sequence uint64) {
	l.restart(sequence)
	if l.kind != Command {
		l.retire(sequence)
		*call = Call{Data: call.Data, Kind: call.Kind, Owner: call.Owner, retried: call.retried}
		l.waiting = append(l.waiting, call)
	}
}

// updateCredit tells the replica that answers commands of a new credit or length of frames, if it
// matters. The commands themselves go to another one.
func (l *lane) updateCredit() {
	c := l.c
	p := &c.peers[c.replyPeer]
	credit := c.credit(c.replyPeer)
	if c.replyPeer == c.submitPeer {
		return
	}
	hasHalved := 2*credit < p.credit
	canUseMore := credit > p.credit && l.result >= minStored
	packets := c.packetsFrom(c.replyPeer)
	hasNewLength := 2*packets <= p.packets || packets >= 2*p.packets
	if hasHalved || canUseMore || (hasNewLength && packets != p.packets) {
		c.send(c.replyPeer, typeParts, 0, l.head().append(c.out[:headerSize]))
	}
}
