package thrifty

import (
	"testing"

	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
)

func TestOnlyAQuorumIsUrgent(t *testing.T) {
	const five, now = wire.NodeSet(0b111110), 10 * Recent
	p := New(five, five, wire.SetOf(1), 1000, &link.Table{})
	for i, want := range []wire.NodeSet{0b111100, 0b110000, 0b011000, 0b001100} {
		p.Observe(now, &wire.Message{Kind: wire.KindAccepted, From: wire.NodeID(5 - i)})
		if got := p.urgent(now + wire.Time(i)); got != want {
			t.Errorf("after %d votes %b are urgent, want %b", i+1, got, want)
		}
	}
	if got := p.urgent(now + Recent); got != p.replicas {
		t.Errorf("without recent votes only %b are urgent", got)
	}
}
