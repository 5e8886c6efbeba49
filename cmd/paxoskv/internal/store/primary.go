package store

import (
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// Primary is the replica that all Sentinels advertise as the master. It has no other privilege.
// From feature level 1 on, replicas agree on it by writing claims to the log:
//
//   - The first claim makes its replica the primary.
//   - A claim by another replica challenges the primary.
//   - A claim by the primary ends the challenge.
//   - Once a challenge has lasted for Grace, a claim by another replica makes it the primary.
//   - From feature level 5 on, a primary that stops hands over: its successor needs no Grace.
//
// So a primary keeps its role while it can write to the log, and a healthy cluster writes nothing.
type Primary struct {
	Epoch   uint64 // counts the changes of Node and Address; 0: there is no primary
	Node    uint16
	Address string        // for clients, as host:port
	Ends    time.Duration // log time from which it may be replaced; 0: unchallenged
}

// Grace is how long a primary has to answer a challenge. Changing it needs a new feature level.
const Grace = 3 * time.Second

// claimCommand names a control request.
const claimCommand = "paxoskv:claim"

// Claim returns the request by which a replica claims to be the primary. It has no effect unless
// epoch is still the current one.
func Claim(epoch uint64, node uint16, address string) *Request {
	return (&Primary{Epoch: epoch, Node: node, Address: address}).request()
}

// HandOver returns the request by which the primary of an epoch names its successor. It is a claim
// with Ends set. Below feature level 5 it counts as the successor's own claim, so Grace begins.
func HandOver(epoch uint64, successor uint16, address string) *Request {
	return (&Primary{Epoch: epoch, Node: successor, Address: address, Ends: 1}).request()
}

func (p *Primary) request() *Request {
	var w encoder
	p.save(&w)
	return controlRequest(claimCommand, w.data)
}

// claim applies a claim.
func (s *dataset) claim(d *decoder) {
	claim, p := loadPrimary(d), s.primary
	switch {
	case d.failed || claim.Epoch != p.Epoch:
	case p.Epoch != 0 && claim.Node == p.Node && claim.Address == p.Address:
		p.Ends = 0
	case p.Epoch == 0 || claim.Node == p.Node || p.Ends != 0 && s.now >= p.Ends ||
		claim.Ends != 0 && s.level >= feature.Handover:
		p = Primary{Epoch: p.Epoch + 1, Node: claim.Node, Address: claim.Address}
	case p.Ends == 0:
		p.Ends = s.now + Grace
	}
	s.setPrimary(p)
}

func (s *dataset) setPrimary(p Primary) {
	s.primary = p
	if s.Claimed != nil {
		s.Claimed(p, max(p.Ends-s.now, 0))
	}
}

func (p *Primary) save(w *encoder) {
	w.number(p.Epoch)
	w.number(uint64(p.Node))
	w.text(p.Address)
	w.number(uint64(p.Ends))
}

func loadPrimary(d *decoder) Primary {
	return Primary{d.number(), uint16(d.number()), string(d.bytes()), time.Duration(d.number())}
}
