package node

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/outbox"
)

// A role that gets no answer can only guess why. This file adds what the links know.

// withLinkFaults appends the faults of the links to servers to text, which explains a stall and may
// be empty. If they keep a process of clients from all servers, it returns that cause instead.
func (n *Node) withLinkFaults(now paxos.Time, text string) string {
	if cause := n.whyNeverAnswered(now); cause != "" && text != "" {
		return cause
	}
	all := strings.Join(n.net.LinkFaults(now), "; ")
	if text == "" || all == "" {
		return text + all
	}
	return text + " (" + all + ")"
}

// whyNeverAnswered says why a process of clients has not got a single valid frame. It returns "" if
// one has arrived, or if the process has a server or no network link.
func (n *Node) whyNeverAnswered(now paxos.Time) string {
	if n.servers()&n.here != 0 {
		return ""
	}
	var s control.Status
	n.net.ReadStatus(&s, nil, now)
	isHeard := func(sender control.SenderStatus) bool { return sender.Frames > 0 }
	if len(s.Peers) == 0 || slices.ContainsFunc(s.Senders, isHeard) {
		return ""
	}
	for _, p := range s.Peers {
		switch {
		case p.Foreign:
			return outbox.Foreign(p.Node, outbox.Experiment(p.Experiment)).String()
		case p.OtherKey:
			return paxos.Event{Kind: paxos.EventPeerKey, Node: p.Node}.String()
		}
	}
	for _, sender := range s.Senders {
		if sender.Differs {
			return fmt.Sprintf("node %d runs with another cluster file: give this client that file",
				sender.Node)
		}
	}
	text := fmt.Sprintf("nobody answers over %s, and no node has ever been heard: start the nodes, "+
		"or give this client their cluster file, --transport and --experiment; then check the "+
		"links", n.file.Transport)
	if n.file.LinkLayer() == cluster.LinkEthernet {
		text += "; " + rawFramesAdvice
	}
	return text
}

// rawFramesAdvice is for a process that has never heard a peer over raw Ethernet.
const rawFramesAdvice = "if the peers run, the network may drop raw Ethernet frames, as clouds and " +
	"routers do: then give the nodes IP addresses, with --transport afxdp --link udp4"

// firewallAdvice is for a process that has never heard a peer over the kernel's UDP. Nodes that
// list each other pass a firewall that admits only answers, so it may have gone unnoticed.
const firewallAdvice = "if the peers run, a firewall may drop the datagrams, even if the peers reach " +
	"each other: open the cluster's UDP port on every machine"

// whyNoFrame returns advice for a port that sends frames and has received none, or "".
func whyNoFrame(f *cluster.File, c *dataplane.Counters) string {
	arrived := c.RxFrames + c.RxStrangers + c.Unsteered
	switch {
	case c.TxFrames == 0 || arrived > 0:
		return ""
	case f.LinkLayer() == cluster.LinkEthernet:
		return "no frame has arrived; " + rawFramesAdvice
	case f.Transport == cluster.TransportUDP:
		return "no datagram has arrived; " + firewallAdvice
	}
	return ""
}
