package node

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/udp"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// floodPort receives the same frame without end, once it has one.
type floodPort struct {
	*udp.Port
	frame []byte
	peer  dataplane.Peer
}

func (p *floodPort) RxBurst(frames []dataplane.Frame) int {
	for i := range frames {
		frames[i] = dataplane.Frame{Data: p.frame, Peer: p.peer}
	}
	return len(frames)
}

// Only a loop that sleeps takes several bursts in a cycle, and no more than its inboxes hold.
func TestLongBursts(t *testing.T) {
	const leader = 2
	for _, c := range []struct {
		name     string
		patience paxos.Time
		isFull   bool // the frames are full of the shortest messages
		want     int
	}{
		{"spinning", 0, false, 64},
		{"sleeping", sleepCoalesceDelay, false, 256},
		{"sleeping, with many messages", sleepCoalesceDelay, true, 64},
	} {
		var port *floodPort
		n := newMesh(t, ethernetPayload, 64, func(config *Config) {
			config.Patience = c.patience
			if port == nil {
				port = &floodPort{Port: config.Ports[0].(*udp.Port), peer: leader - 1}
				config.Ports[0] = port
			}
		}).nodes[0]
		data := make([]byte, ethernetPayload)
		var w paxos.FrameWriter
		w.Start(data, n.header(leader, 1))
		m := paxos.Message{Kind: wire.KindHandover, Ballot: wire.MakeBallot(1, leader)}
		for w.Append(&m) && c.isFull {
		}
		port.frame = data[:w.Finish()]
		got := n.receive(0)
		if got != c.want || n.Counters.Messages == 0 || n.Counters.InboxFull > 0 {
			t.Errorf("%s: a cycle takes %d frames, want %d; %d of %d messages were dropped", c.name,
				got, c.want, n.Counters.InboxFull, n.Counters.Messages)
		}
	}
}
