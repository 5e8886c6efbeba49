package stranger

import (
	"fmt"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/seal"
)

// Corrupt gives the attacker a client's keys. They authenticate only that client, and the attacker
// tries them in the name of other nodes.
func (s *Stranger) Corrupt(client paxos.NodeID, keys seal.Keys) { s.client, s.keys = client, keys }

// sealAsClient completes a frame in another node's name, authenticated with the client's key.
func (s *Stranger) sealAsClient(w *paxos.FrameWriter, buf []byte, h *paxos.FrameHeader) []byte {
	text := strings.ReplaceAll(s.keys.String(), fmt.Sprintf("client%d:", s.client),
		fmt.Sprintf("client%d:", h.Sender))
	keys, err := seal.Parse(text)
	if err != nil {
		panic(fmt.Sprintf("stranger: the key of client %d: %v", s.client, err))
	}
	g := seal.New(seal.Config{Cluster: h.Cluster, Group: h.Group, Incarnation: h.Incarnation,
		Clients: paxos.SetOf(h.Sender), Keys: keys})
	return buf[:g.Finish(w, buf, h.Sender, h.Nodes())]
}
