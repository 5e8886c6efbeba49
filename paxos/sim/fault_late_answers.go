package sim

import (
	"bytes"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
)

// lateAnswers withholds from a restored machine the answers that prove its rollback, for longer
// than its acceptors wait. Until all of them have come, the machine gets nothing that asks for a
// promise or a vote: the protocol does not promise to survive that (PROTOCOL.md, W5).
type lateAnswers struct {
	until   int64
	prompt  paxos.NodeSet                 // their answers arrive before until
	missing [paxos.MaxNodes]paxos.NodeSet // by acceptor: proposers and learners yet to answer
}

// delayAnswers lets only acceptors answer a machine in time, or only spares.
func (f *faults) delayAnswers(m *machine) {
	f.tally["late proofs of a rollback"]++
	file, sparesOnly := f.w.plan.file, f.disks.percent(40)
	late := &lateAnswers{until: f.w.now + f.disks.between(10, 20)*int64(file.Timing.Retry)}
	for _, n := range file.Nodes {
		switch id := paxos.NodeID(n.ID); {
		case n.Roles == cluster.Acceptor && (n.Spare || !sparesOnly):
			late.prompt |= paxos.SetOf(id)
		case n.Roles&(cluster.Proposer|cluster.Learner) == 0:
		case !f.w.machines[f.w.home[id]].isGone:
			for _, a := range m.acceptors() {
				late.missing[a] |= paxos.SetOf(id) &^ paxos.SetOf(a)
			}
		}
	}
	m.late = late
}

// withhold removes from a frame the messages that the machine does not get while answers are late.
func (m *machine) withhold(frame []byte) []byte {
	if longframe.Is(frame) {
		return frame[:1] // it has values, and its sender repeats the rest
	}
	h, rest, drop := m.w.parse(bytes.Clone(frame))
	here := func(id uint16) bool { return h.Nodes().Has(paxos.NodeID(id)) }
	if drop != paxos.DropNone || !slices.ContainsFunc(m.ids, here) { // or it is forwarded
		return frame
	}
	var w paxos.FrameWriter
	w.Start(frame, h)
	for len(rest) > 0 {
		var q paxos.Message
		rest, _ = paxos.Decode(rest, &q) // the check of the frame was right
		switch q.Kind {
		case wire.KindHeartbeat, wire.KindMembers, wire.KindRecall, wire.KindPath:
			w.Append(&q)
		case wire.KindWord:
			if m.w.now >= m.late.until || m.late.prompt.Has(h.Sender) {
				w.Append(&q)
			}
		}
	}
	return frame[:w.Finish()]
}

// noteAnswer ends the delay with the last answer.
func (m *machine) noteAnswer(word *paxos.Message) {
	m.late.missing[word.To] &^= paxos.SetOf(word.From)
	if m.late.missing == [paxos.MaxNodes]paxos.NodeSet{} {
		m.late = nil
	}
}
