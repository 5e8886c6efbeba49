package transport

import (
	"encoding/binary"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// The flags of an Ack, as PROTOCOL.md has them.
const (
	ackRenews  = 16
	ackResumed = 32
)

// ackOf returns an Ack of all frames below next that incarnation 1 has sent.
func ackOf(next uint64, flags uint32) *paxos.Message {
	data := make([]byte, link.AckSize)
	binary.LittleEndian.PutUint64(data, next)
	binary.LittleEndian.PutUint32(data[24:], 1)
	binary.LittleEndian.PutUint32(data[28:], flags)
	return &paxos.Message{Kind: wire.KindAck, Data: data}
}

// hasFirstKey sends a late frame of a builder, and reports whether release 0.10.0 could open it.
func (m *process) hasFirstKey(b *builder) bool {
	b.stream.next = max(b.stream.next, 1<<30)
	m.appendMessage(b, &paxos.Message{Kind: wire.KindTrimmed})
	m.closeFrame(b)
	m.Flush()
	sent := m.ports[0].Sent
	m.ports[0].Sent, m.ports[0].Peers = nil, nil

	h, messages := m.decrypt(sent[0])
	g := seal.New(seal.Config{Cluster: h.Cluster, Group: h.Group, Incarnation: h.Incarnation,
		Keys: testKeys, Encrypt: m.Encrypts()})
	g.Renew(false)
	var w paxos.FrameWriter
	again := make([]byte, len(sent[0]))
	w.Start(again, h)
	for one := new(paxos.Message); len(messages) > 0; w.Append(one) {
		messages, _ = paxos.Decode(messages, one)
	}
	g.Finish(&w, again, h.Sender, h.Nodes())
	return string(again) == string(sent[0])
}

func TestOnlyPeersThatFollowGetRenewedKeys(t *testing.T) {
	m := newKeyedProcess(t, "m")
	unicast := &m.tx.builders[proposer4][9]
	multicast := &m.fanoutTo(proposer4, setOfNodes(1, 3), setOfNodes(1, 3)).ways[0]
	p := unicast.link
	for _, step := range []struct {
		what               string
		do                 func()
		unicast, multicast bool // have the first key
	}{
		{"before an Ack", func() {}, true, false},
		{"an earlier release", func() { p.OnAck(m.now, m.now, ackOf(0, 0).Data) }, true, true},
		{"its upgrade", func() { p.OnAck(m.now, m.now, ackOf(0, ackRenews).Data) }, false, false},
		{"no answer", func() { m.SetNow(m.now + 10*m.leaderTimeout) }, true, false},
		{"a restart", func() { p.Restart(5) }, true, false},
	} {
		p.Heard(m.now)
		step.do()
		if u, g := m.hasFirstKey(unicast), m.hasFirstKey(multicast); u != step.unicast ||
			g != step.multicast {
			t.Errorf("after %s: first key in unicast %t, in multicast %t", step.what, u, g)
		}
	}
}
