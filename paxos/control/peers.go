package control

import (
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// PeerStatus is the link to a process on another host.
type PeerStatus struct {
	Node   paxos.NodeID `json:"node"`    // lowest id of the process
	Heard  bool         `json:"heard"`   // ever, since this process started
	HeardS float64      `json:"heard_s"` // how long ago
	Silent bool         `json:"silent"`  // it does not answer, and gets only probes
	Acks   bool         `json:"acks"`    // it acknowledges frames

	Encrypted bool `json:"encrypted"` // its last frame was

	Address string `json:"address,omitempty"` // to which frames go now; "": none is known
	Moves   uint64 `json:"moves"`             // how often that has changed
	// Duplicate says that a second process answers in its name, at SecondAddress.
	Duplicate     bool   `json:"duplicate"`
	SecondAddress string `json:"second_address,omitempty"`
	// Foreign says that only frames of another cluster come from its address. Cluster is their id.
	Foreign bool   `json:"foreign"`
	Cluster string `json:"cluster,omitempty"`
	// Experiment is "peer" or "self" if the two clusters differ only in that this side runs with
	// --experiment.
	Experiment string `json:"experiment,omitempty"`
	// OtherKey says that only frames that fail authentication come from its address.
	OtherKey bool `json:"other_key"`
	// Refused says that the process at its address is ignored, since its log lacks a vote that this
	// node has heard.
	Refused bool `json:"refused"`

	RTTNs    int64 `json:"rtt_ns"`          // smoothed round trip; 0: not measured
	MinRTTNs int64 `json:"min_rtt_ns"`      // without queues
	Window   int   `json:"window_bytes"`    // congestion window; 0: no limit
	InFlight int   `json:"in_flight_bytes"` // sent, and not acknowledged
	Queued   int   `json:"queued_bytes"`    // waiting for the window
	MTU      int   `json:"mtu"`             // confirmed by path MTU discovery; 0: unknown
	// Frame is the length up to which frames are made now. Above MTU they are cut into packets.
	Frame int `json:"frame_bytes"`

	Sent      uint64  `json:"sent"`           // frames
	Lost      uint64  `json:"lost"`           // frames; a congested path loses some
	Loss      float64 `json:"loss"`           // share of the recent frames, from 0 to 1
	Repeated  uint64  `json:"repeated_bytes"` // retransmitted by the link
	QueueFull uint64  `json:"queue_full"`     // messages dropped; roles retransmit them

	Narrow  bool `json:"narrow"`  // the path MTU is below the local MTU
	Blocked bool `json:"blocked"` // short frames arrive, but not those of 1,200 bytes
	OneWay  bool `json:"one_way"` // it is heard, but does not hear this process
}

// heavyLoss is a Loss that congestion does not cause.
const heavyLoss = 0.5

// Fault returns a label and a description of the link's fault, or "" twice. A small path MTU is not
// a fault.
func (p *PeerStatus) Fault() (word, text string) {
	switch {
	case p.Experiment != "":
		return "foreign", fmt.Sprintf("node %d differs in --experiment", p.Node)
	case p.Foreign:
		return "foreign", fmt.Sprintf("node %d belongs to another cluster, %s", p.Node, p.Cluster)
	case p.OtherKey:
		return "other key", fmt.Sprintf("node %d has another key", p.Node)
	case p.Refused:
		return "refused", fmt.Sprintf("node %d at %s is ignored, since its log lacks votes that "+
			"this node has heard", p.Node, p.Address)
	case p.Silent && !p.Heard:
		return "never heard", fmt.Sprintf("node %d has never been heard", p.Node)
	case p.Silent:
		return "silent", fmt.Sprintf("node %d has been silent for %v", p.Node, Span(p.HeardS))
	case p.OneWay:
		return "one-way", fmt.Sprintf("node %d is heard, but does not hear this node", p.Node)
	case p.Blocked:
		return "blocked", fmt.Sprintf("the path to node %d passes short frames, but none of "+
			"1200 bytes", p.Node)
	case p.Loss > heavyLoss:
		return "lossy", fmt.Sprintf("the path to node %d loses %.0f%% of the frames", p.Node,
			100*p.Loss)
	}
	return "", ""
}

// peerWarnings warns of broken paths and small path MTUs. A silent peer may be a spare or a client
// that has ended, so it is named only in the warning of a stalled role.
func peerWarnings(s *Status) (t warnings) {
	for _, p := range s.Peers {
		if p.Duplicate {
			t.add("node %d answers at two addresses, %s and %s, and the second is ignored: two "+
				"processes run under its id; see \"WirepaxosDuplicateNode\" in the runbook",
				p.Node, p.Address, p.SecondAddress)
		}
		_, fault := p.Fault()
		switch {
		case p.Experiment != "":
			t.add("%v", outbox.Foreign(p.Node, outbox.Experiment(p.Experiment)))
		case p.Foreign:
			t.add("%s, and this node to %s: %s", fault, s.Cluster, outbox.ForeignAdvice)
		case p.OtherKey:
			t.add("%v", paxos.Event{Kind: paxos.EventPeerKey, Node: p.Node})
		case p.Refused:
			t.add("%s", fault) // the member's state has the advice
		case p.Silent:
		case fault != "":
			t.add("%s: check the links, routes, tunnels and firewalls on the way there", fault)
		case p.Narrow:
			t.add("packets of %d bytes do not reach node %d, so it gets packets of up to %d: "+
				"values of any size still arrive; a larger MTU on that path would save packets",
				s.MTU, p.Node, p.MTU)
		}
	}
	return t
}
