package store

import "time"

// Primary is the replica that all of them name when a client asks a Sentinel for the master. It has
// no other privilege. Replicas agree on it by claims in the log, from level 1 on:
//
//   - The first claim makes its replica the primary.
//   - A claim of another replica puts the primary in doubt.
//   - A claim of the primary ends the doubt.
//   - Once the doubt has lasted for Grace, a claim of another replica makes that one the primary.
//   - From level 5 on, a primary that stops hands over: its successor needs no Grace.
//
// So a primary stays while it can write to the log, and nothing is written while nobody doubts.
type Primary struct {
	Epoch   uint64 // counts the changes of Node and Address; 0: there is no primary
	Node    uint16
	Address string        // for clients, as host:port
	Ends    time.Duration // when it may be replaced, by the log's clock; 0: nobody doubts it
}

// Grace is how long a primary has to end a doubt. It is a rule of the log: see Level.
const Grace = 3 * time.Second

// claimCommand is in no table, so neither clients nor scripts can call it. To a store below level 1
// it is an unknown command.
const claimCommand = "paxoskv:claim"

// Claim returns the request by which a replica claims to be the primary. epoch is that of the
// primary which it knows: a claim that another change has overtaken does nothing.
func Claim(epoch uint64, node uint16, address string) *Request {
	return (&Primary{Epoch: epoch, Node: node, Address: address}).request()
}

// HandOver returns the request by which the primary of an epoch names its successor. It is a claim
// with Ends set. Below level 5 it is the successor's own claim, so Grace begins.
func HandOver(epoch uint64, successor uint16, address string) *Request {
	return (&Primary{Epoch: epoch, Node: successor, Address: address, Ends: 1}).request()
}

func (p *Primary) request() *Request {
	var w encoder
	p.save(&w)
	return &Request{Protocol: 2, Commands: [][][]byte{{[]byte(claimCommand), w.data}}}
}

// claim applies the present request if it is a claim, and reports whether it is one.
func (s *Store) claim() bool {
	all := s.request.Commands
	if s.level < 1 || len(all) != 1 || len(all[0]) != 2 || string(all[0][0]) != claimCommand {
		return false
	}
	d := decoder{data: all[0][1]}
	claim, p := loadPrimary(&d), s.primary
	switch {
	case d.failed || claim.Epoch != p.Epoch:
	case p.Epoch != 0 && claim.Node == p.Node && claim.Address == p.Address:
		p.Ends = 0
	case p.Epoch == 0 || claim.Node == p.Node || p.Ends != 0 && s.now >= p.Ends ||
		claim.Ends != 0 && s.level >= 5:
		p = Primary{Epoch: p.Epoch + 1, Node: claim.Node, Address: claim.Address}
	case p.Ends == 0:
		p.Ends = s.now + Grace
	}
	s.setPrimary(p)
	return true
}

func (s *Store) setPrimary(p Primary) {
	if s.primary = p; s.Claimed != nil {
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
