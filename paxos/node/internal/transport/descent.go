package transport

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/health"
	"wirepaxos/paxos/internal/shell/paths"
)

// The roles get the messages of a process only if its log contains the last vote that this process
// has heard in its name. Every frame passes this check, however the peer's address was found.
// PROTOCOL.md, "Descent".

// Logs is what the transport needs of the logs of the local nodes.
type Logs interface {
	// Witness returns the positions of the local node that has heard the latest vote of a node.
	Witness(id paxos.NodeID) *group.Positions
	// Prove returns what the log of a local node has up to a sequence.
	Prove(id paxos.NodeID, sequence uint64) group.Proof
	// Asked says that an admitted peer has asked for a position, and whether the log contains it.
	Asked(by paxos.NodeID, contains bool)
}

// descent is the state of that check for one node.
type descent struct {
	admitted paxos.Incarnation

	// These are about the last process that was asked for a proof.
	asked    paxos.Incarnation
	position group.WALPosition
	token    uint64
	due      paxos.Time // of the next question
	verdict  group.Descent
}

// refuses reports whether a process has shown a log that lacks the vote.
func (d *descent) refuses(start paxos.Incarnation) bool {
	return d.asked == start && d.admitted != start && d.verdict > group.Descends
}

// isSuspect reports whether the sender of the current frame was not admitted at its start.
func (c *cursor) isSuspect() bool { return c.guarded == math.MaxUint64 }

// guardUnlessDescends has all messages of the current frame intercepted, unless it admits their
// sender.
func (t *Transport) guardUnlessDescends() {
	if !t.descends(&t.rx.header) {
		t.rx.guarded = math.MaxUint64
	}
}

// descends handles a frame of a process that is not admitted. It admits one that needs no proof,
// and reports whether it has. It asks any other.
func (t *Transport) descends(h *paxos.FrameHeader) bool {
	d := &t.descents[h.Sender]
	latest, by := t.config.Logs.Witness(h.Sender).Latest(h.Sender)
	isNew := h.Seat == 0 || h.Seat > latest.JoinEpoch
	if isNew || by == h.Incarnation {
		d.admitted = h.Incarnation
	} else if d.asked != h.Incarnation || d.position != latest {
		*d = descent{admitted: d.admitted, asked: h.Incarnation, position: latest, token: t.token()}
	}
	t.noteVerdict(h.Sender, h.Incarnation)
	if d.admitted != h.Incarnation && t.now >= d.due {
		t.askForProof(h.Sender)
	}
	return d.admitted == h.Incarnation
}

// noteVerdict lets another process take the address of one that is refused (D4).
func (t *Transport) noteVerdict(id paxos.NodeID, start paxos.Incarnation) {
	if p := t.routes[id].link; p != nil {
		p.refused = t.descents[id].refuses(start)
	}
}

// withholds reports whether the roles do not get a message of a process that is not admitted. A
// refused one may make its rollback check, which tells it what to do.
func (t *Transport) withholds(m *paxos.Message) bool {
	d := &t.descents[m.From]
	if d.admitted == m.FromIncarnation { // perhaps by a proof earlier in this frame
		return false
	}
	return m.Kind != wire.KindRecall || !d.refuses(m.FromIncarnation)
}

// askForProof asks a node for the position of its last vote. It goes on asking one that is refused,
// whose log may yet diverge.
func (t *Transport) askForProof(id paxos.NodeID) {
	d, b := &t.descents[id], t.links.descent[:questionSize]
	d.due = t.now + paxos.Time(t.config.File.Timing.Retry)/2
	le.PutUint64(b[offAskedSequence:], d.position.Sequence)
	le.PutUint32(b[offAskedEpoch:], uint32(d.position.JoinEpoch))
	le.PutUint16(b[offAskedNode:], uint16(id))
	t.links.response = paxos.Message{Kind: wire.KindPath, Flags: flagDescent, To: id,
		Sequence: d.token, Data: b}
	t.Send(0, &t.links.response)
}

// isQuestion reports whether a Path asks for a proof.
func isQuestion(m *paxos.Message) bool {
	return m.Flags&(flagDescent|wire.FlagLast) == flagDescent && len(m.Data) >= questionSize
}

// sendProof answers the question of a peer.
func (t *Transport) sendProof(m *paxos.Message) {
	var contains bool
	t.links.response, contains = t.prove(m, &t.links.descent)
	t.Send(0, &t.links.response)
	if !t.rx.isSuspect() && !t.config.Confined.Has(m.From) {
		t.config.Logs.Asked(m.From, contains)
	}
}

// prove returns the answer to a question, with its data in b, and whether the log has the position.
func (t *Transport) prove(m *paxos.Message, b *[proofSize]byte) (paxos.Message, bool) {
	asked := group.WALPosition{JoinEpoch: paxos.Epoch(le.Uint32(m.Data[offAskedEpoch:])),
		Sequence: le.Uint64(m.Data[offAskedSequence:])}
	proof := t.config.Logs.Prove(paxos.NodeID(le.Uint16(m.Data[offAskedNode:])), asked.Sequence)
	encodeProof(b[:], &proof)
	return paxos.Message{Kind: wire.KindPath, Flags: flagDescent | wire.FlagLast, To: m.From,
		Sequence: m.Sequence, Data: b[:]}, proof.Contains(asked)
}

// takeProof handles a Path with the flag last, and reports whether it has answered a question.
func (t *Transport) takeProof(m *paxos.Message) bool {
	token, _ := responseIn(m)
	for id := range paxos.NodeID(paxos.MaxNodes) {
		d := &t.descents[id]
		if token >= paths.Challenge && d.token == token && d.asked == m.FromIncarnation {
			t.judge(id, m)
			return true
		}
	}
	return false
}

// judge admits or refuses a node by its answer. Release 0.11.0 answers as to any challenge, and
// only its own rollback check applies.
func (t *Transport) judge(id paxos.NodeID, answer *paxos.Message) {
	d, b := &t.descents[id], answer.Data
	witness := t.config.Logs.Witness(id)
	if latest, _ := witness.Latest(id); latest != d.position {
		return // its next frame begins again
	}
	d.verdict = group.Descends
	if answer.Flags&flagDescent != 0 && len(b) >= proofSize {
		proof := decodeProof(b)
		d.verdict = witness.Judge(id, d.asked, &proof, t.hasAdmitted(&proof.Sources))
	}
	if d.verdict == group.Descends {
		*d = descent{admitted: d.asked}
	} else {
		d.due = t.now + t.leaderTimeout
	}
	t.noteVerdict(id, answer.FromIncarnation)
}

// hasAdmitted reports whether each of some processes is this one, or is admitted.
func (t *Transport) hasAdmitted(sources *group.Sources) bool {
	for _, s := range sources {
		isKnown := s.Start == t.id.incarnation || s.Start == t.descents[s.Node].admitted
		if s.Node != 0 && !isKnown {
			return false
		}
	}
	return true
}

// refusalNs is how long the status shows a refusal after the last frame of its process.
const refusalNs = 4 * health.Interval

// verdictOn returns why the process that is heard as a node is refused, or group.Unknown.
func (t *Transport) verdictOn(id paxos.NodeID) group.Descent {
	if d := &t.descents[id]; d.refuses(t.IncarnationOf(id)) && t.now < d.due+refusalNs {
		return d.verdict
	}
	return group.Unknown
}
