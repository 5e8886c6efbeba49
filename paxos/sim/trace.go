package sim

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"strings"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/call"
)

// trace records everything that happens: always as a running hash, and as text if there is a
// writer.
type trace struct {
	w    *world
	out  io.Writer
	hash uint64
}

func (t *trace) word(x uint64) { t.hash = (bits.RotateLeft64(t.hash, 29) ^ x) * 0x9FB21C651E98DF25 }

// frame sees every event of the network. The frame's own checksum stands for its content, unless it
// was corrupted.
func (t *trace) frame(e *simwire.TapEvent) {
	t.word(uint64(e.Now))
	t.word(uint64(e.From)<<32 | uint64(e.To)<<16 | uint64(e.Kind))
	if e.Kind == simwire.Corrupted || len(e.Data) < paxos.FrameHeaderSize {
		t.word(xxhash.Sum64(e.Data))
	} else {
		t.word(binary.LittleEndian.Uint64(e.Data))
		t.word(binary.LittleEndian.Uint64(e.Data[24:]))
	}
	if t.out != nil {
		t.line("%s > %s %v%s", t.w.net.Name(e.From), t.w.net.Name(e.To), e.Kind, t.messages(e.Data))
	}
}

// event records something that happens on a machine.
func (t *trace) event(m *machine, format string, args ...any) {
	t.word(uint64(t.w.now))
	t.word(uint64(m.index))
	t.word(xxhash.Sum64String(format))
	if t.out != nil {
		t.line("%s %s", m.name, fmt.Sprintf(format, args...))
	}
}

// text records something that happens to the cluster.
func (t *trace) text(format string, args ...any) {
	t.word(uint64(t.w.now))
	t.word(xxhash.Sum64String(format))
	if t.out != nil {
		t.line(format, args...)
	}
}

func (t *trace) delivered(m *machine, id paxos.NodeID, d *paxos.Delivery) {
	t.word(uint64(t.w.now))
	t.word(uint64(id)<<48 | d.Position)
	t.word(uint64(d.Client) ^ d.Sequence)
	if t.out != nil {
		t.line("%s learner %d delivers position %d: value %d of client %x, in instance %d", m.name,
			id, d.Position, d.Sequence, uint64(d.Client), d.Instance)
	}
}

// line writes a line that begins with the time in milliseconds.
func (t *trace) line(format string, args ...any) {
	fmt.Fprintf(t.out, "%6d.%06d %s\n", t.w.now/ms, t.w.now%ms, fmt.Sprintf(format, args...))
}

// parse reads a frame of the cluster, with or without an authentication tag.
func (w *world) parse(frame []byte) (h paxos.FrameHeader, messages []byte, drop paxos.Drop) {
	f := w.plan.file
	h, messages, drop = paxos.ParseFrame(frame, paxos.Cluster(f.Cluster), paxos.Group(f.Group))
	if drop == wire.DropFrameKind {
		return wire.ParseSealed(frame, paxos.Cluster(f.Cluster), paxos.Group(f.Group))
	}
	return h, messages, drop
}

// messages describes the messages of a frame.
func (t *trace) messages(data []byte) (text string) {
	if bootstrap.Is(data) {
		return " founding frame"
	}
	if longframe.IsOfCall(data) {
		return " packet of a long call frame"
	}
	if call.Is(data) {
		return fmt.Sprintf(" call frame of type %d", data[4])
	}
	if p := new(longframe.Packet); p.Parse(data) {
		return fmt.Sprintf(" %d: packet %d of %d of frame %d", p.Sender, p.Index+1, p.Count,
			p.Number)
	}
	h, rest, drop := t.w.read(data)
	if drop != paxos.DropNone {
		return fmt.Sprintf(" %d bytes, damaged: %v", len(data), drop)
	}
	text = fmt.Sprintf(" %d to", h.Sender)
	for nodes := h.Nodes(); nodes != 0; nodes &= nodes - 1 {
		text += fmt.Sprintf(" %d", nodes.Least())
	}
	text += ":"
	for len(rest) > 0 {
		var m paxos.Message
		rest, drop = paxos.Decode(rest, &m)
		if drop != paxos.DropNone {
			return text + fmt.Sprintf(" unreadable: %v", drop)
		}
		text += " [" + Describe(&m) + "]"
	}
	return text
}

// Describe returns a message as text: its kind and the fields that are not zero.
func Describe(m *paxos.Message) string {
	text := m.Kind.String()
	field := func(name string, value any, has bool) {
		if has {
			text += fmt.Sprintf(" %s=%v", name, value)
		}
	}
	field("b", m.Ballot, m.Ballot != 0)
	field("promised", m.Promised, m.Promised != 0)
	field("i", m.Instance, m.Instance != 0)
	field("until", m.Until, m.Until != 0)
	field("low", m.Low, m.Low != 0)
	field("high", m.High, m.High != 0)
	field("flags", m.Flags, m.Flags != 0)
	field("reason", m.Reason, m.Reason != 0)
	field("leader", m.Leader, m.Leader != 0)
	field("client", fmt.Sprintf("%x", uint64(m.Client)), m.Client != 0)
	field("sequence", m.Sequence, m.Sequence != 0)
	field("generation", m.Generation, m.Generation != 0)
	field("status", m.Status, m.Status != 0)
	field("sent", m.Sent, m.Sent != 0)
	field("age", m.Age, m.Age != 0)
	field("question", m.Question, m.Question != 0)
	field("lease", m.LeaseMs, m.LeaseMs != 0)
	field("token", fmt.Sprintf("%x", m.Token), m.Token != 0)
	field("offset", m.Offset, m.Offset != 0)
	field("total", m.Total, m.Total != 0)
	field("data", fmt.Sprintf("%d:%04x", len(m.Data), xxhash.Sum64(m.Data)&0xffff), len(m.Data) > 0)
	return text
}

func describeMembers(m paxos.Membership) string {
	text := fmt.Sprintf("epoch %d from %d:", m.Epoch, m.From)
	for _, v := range m.Voters() {
		text += fmt.Sprintf(" %d.%d (before %v, now %v)", v.Node, v.Seat, v.Before, v.Now)
	}
	return text
}

// describe returns the state of every role, one line per machine, to diagnose a stuck run.
func (w *world) describe() string {
	var text strings.Builder
	for _, m := range w.machines {
		fmt.Fprintf(&text, "\n    %s:", m.name)
		if !m.up() {
			text.WriteString(" down")
		} else if m.isSupervised {
			fmt.Fprintf(&text, " unready: %q; disk: %v;", m.node.Unready(m.clock.local(w.now)),
				m.disk)
		}
		for _, a := range rolesOf[*paxos.Acceptor](m) {
			fmt.Fprintf(&text, " acceptor %d promised %v, holds instances %d to %d, seat %d of %s;",
				a.id, a.role.Promised(), a.role.Low(), a.role.High(), a.role.Seat(),
				describeMembers(a.role.Members()))
		}
		for _, p := range rolesOf[*paxos.Proposer](m) {
			b, leads := p.role.Leading()
			fmt.Fprintf(&text,
				" proposer %d leads: %v, ballot %v, leader: %d, low %d, chosen below %d, next %d, epoch %d;",
				p.id, leads, b, p.role.Leader(), p.role.Low(), p.role.ChosenBelow(),
				p.role.Next(), p.role.Members().Epoch)
		}
		for _, l := range rolesOf[*paxos.Learner](m) {
			at, values, _ := l.role.Delivered()
			fmt.Fprintf(&text,
				" learner %d delivered below %d of %d, %d values, behind: %v, stuck: %v, epoch %d;",
				l.id, at, l.role.High(), values, l.role.Behind(), l.role.Stuck(),
				l.role.Members().Epoch)
		}
		if m.source != nil {
			fmt.Fprintf(&text, " client has %d values unanswered", len(m.source.open))
		}
		for _, c := range rolesOf[*client.Client](m) {
			fmt.Fprintf(&text, ", asks proposer %d and learner %d: %s", c.role.Proposer(),
				c.role.Learner(), c.role.Trouble(m.clock.local(w.now)))
		}
	}
	return text.String()
}
