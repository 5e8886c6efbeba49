package transport

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paths"
	"wirepaxos/paxos/node/internal/fakeport"
)

func TestOnlyChallengesAreAnswered(t *testing.T) {
	for _, c := range []struct {
		sequence uint64
		flags    uint8
		answers  int
	}{{paths.Challenge, 0, 1}, {fakeport.MTU, 0, 0}, {paths.Challenge, wire.FlagLast, 0}} {
		m, answers := newProcess(t, "m", nil), 0
		m.pull(0, endpointWays["p"].Peer, m.frame(paxos.SetOf(4),
			paxos.Message{Kind: wire.KindPath, Flags: c.flags, Sequence: c.sequence}))
		m.FlushAll()
		for _, frame := range m.ports[0].Sent {
			var got paxos.Message
			_, rest, _ := m.parse(frame)
			paxos.Decode(rest, &got)
			if got.Kind == wire.KindPath && got.Flags == wire.FlagLast &&
				got.Sequence == c.sequence {
				answers++
			}
		}
		if answers != c.answers {
			t.Errorf("%+v: %d answers", c, answers)
		}
	}
}

type jumboPort struct{ *fakeport.Port }

func (jumboPort) MTU() int { return 9000 }

func TestFramesAreShortUntilTheFirstAck(t *testing.T) {
	m := newProcess(t, "m", func(_ *cluster.File, c *Config) {
		c.MTU, c.Ports[0] = 9000, jumboPort{&fakeport.Port{}}
	})
	message, b := accept(1), &m.tx.builders[proposer4][3]
	if limit := m.frameLimit(b, &message); limit != paths.ShortMTU {
		t.Errorf("a short message begins a frame of %d bytes", limit)
	}
	message.Data = make([]byte, 4000)
	if limit := m.frameLimit(b, &message); limit < 4000 || limit > 4200 {
		t.Errorf("a long message begins a frame of %d bytes", limit)
	}
}
