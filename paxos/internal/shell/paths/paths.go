// Package paths splits messages into path-MTU fragments (Piece messages), and reassembles them.
// PROTOCOL.md, "Links", has the rules. The package has no I/O and no clock, and belongs to one
// loop. It serves only this module's packages and programs.
package paths

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	// ShortMTU is the length up to which frames need no probe: a UDP datagram on any Ethernet.
	ShortMTU = 1472

	ethernetMTU = 1500 // frames of up to this length are not worth a probe
	misses      = 4    // probes without an answer, until earlier answers no longer count
	slower      = 16   // retry times between two probes after that
	never       = paxos.Time(1<<63 - 1)
)

// Table holds the path MTU state of a process's peers that send no acknowledgements. A path is
// confirmed by the answer to a probe of full length, and narrow if only short probes are answered.
//
// Deprecated: Only peers of release 0.2.0 needed it, and nodes no longer use it.
type Table struct {
	mtu   int
	retry paxos.Time
	paths []path

	watched  paxos.NodeSet // nodes whose paths need probing
	unproven paxos.NodeSet
	heard    paxos.NodeSet // answered recently, so they support reassembly
	wanted   paxos.NodeSet // to be probed when due
	due      paxos.Time    // of the next probe
}

// path leads to one process.
type path struct {
	nodes       paxos.NodeSet
	askedAt     paxos.Time
	long, short int // probes in a row without an answer
}

// NewTable returns a table without paths, for frames of up to mtu bytes.
func NewTable(mtu int, retry paxos.Time) Table { return Table{mtu: mtu, retry: retry, due: never} }

// Watch adds the path to the nodes of a process.
func (t *Table) Watch(nodes paxos.NodeSet) {
	if t.mtu > ethernetMTU {
		t.paths = append(t.paths, path{nodes: nodes})
		t.watched, t.unproven = t.watched|nodes, t.unproven|nodes
	}
}

// Room returns the capacity in bytes of a frame to nodes that begins with m, or 0 if m must be
// fragmented. Nodes that never answer may not support reassembly, so they get m whole.
func (t *Table) Room(nodes paxos.NodeSet, m *paxos.Message) int {
	if nodes&t.unproven == 0 {
		return t.mtu
	}
	need := paxos.FrameHeaderSize + paxos.EncodedSize(m)
	if need > ShortMTU && need <= t.mtu && nodes&t.unproven&t.heard != 0 {
		return 0
	}
	return min(max(ShortMTU, need), t.mtu)
}

// Want requests path MTU probes for nodes that were sent a long frame, or could have used one.
func (t *Table) Want(nodes paxos.NodeSet) {
	nodes &= t.watched &^ t.wanted
	if nodes != 0 {
		t.wanted, t.due = t.wanted|nodes, 0
	}
}

// Started notes that the process of a node has started. It may be of another version now.
func (t *Table) Started(id paxos.NodeID) {
	if p := t.of(id); p != nil {
		p.long, p.short = 0, 0
		t.unproven, t.heard, t.wanted = t.unproven|p.nodes, t.heard&^p.nodes, t.wanted&^p.nodes
		t.Want(paxos.SetOf(id))
	}
}

func (t *Table) of(id paxos.NodeID) *path {
	for i := range t.paths {
		if t.paths[i].nodes.Has(id) {
			return &t.paths[i]
		}
	}
	return nil
}

// Deadline returns when Next is due.
func (t *Table) Deadline() paxos.Time { return t.due }

// Next returns a node that has to be probed now, or 0. The caller sends it the two Questions, and
// then calls Asked.
func (t *Table) Next(now paxos.Time) paxos.NodeID {
	t.due = never
	for i := range t.paths {
		p := &t.paths[i]
		at := p.askedAt + t.retry
		if p.long > misses {
			at = p.askedAt + slower*t.retry
		}
		switch {
		case p.nodes&t.wanted == 0:
		case now < at:
			t.due = min(t.due, at)
		default:
			t.due = now
			return (p.nodes & t.wanted).Least()
		}
	}
	return 0
}

// Asked records that a node was probed. Probing continues until it answers or misses too many.
func (t *Table) Asked(now paxos.Time, id paxos.NodeID) {
	p := t.of(id)
	p.askedAt = now
	p.short++
	if p.short > misses {
		t.heard &^= p.nodes
	}
	p.long++
	if p.long > misses {
		t.unproven, t.wanted = t.unproven|p.nodes, t.wanted&^p.nodes
	}
}

var padding [paxos.MaxMTU]byte

// Questions returns a probe that fills a frame, and a short one.
func (t *Table) Questions() (long, short paxos.Message) {
	short = paxos.Message{Kind: paxos.KindPath}
	long = paxos.Message{Kind: paxos.KindPath, Sequence: uint64(t.mtu),
		Data: padding[:t.mtu-paxos.FrameHeaderSize-paxos.EncodedSize(&short)]}
	return long, short
}

// Challenge is the minimum sequence of a Path that validates an address.
const Challenge = 1 << 63

// Take handles a Path message. If that is a probe which this process would answer, it makes m the
// answer and reports true. Probes longer than the local MTU get no answer.
func (t *Table) Take(m *paxos.Message) (answer bool) {
	if m.Flags&paxos.FlagLast == 0 {
		m.Flags, m.Data = paxos.FlagLast, nil
		return wire.PathProbe(m) <= uint64(t.mtu) || wire.PathProbe(m) >= Challenge
	}
	if p := t.of(m.From); p != nil {
		p.short, t.heard = 0, t.heard|p.nodes
		if wire.PathProbe(m) == uint64(t.mtu) {
			p.long, t.unproven, t.wanted = 0, t.unproven&^p.nodes, t.wanted&^p.nodes
		}
	}
	return false
}

// Narrow reports whether the process of a node answers short frames, and has missed all long ones
// for a while.
func (t *Table) Narrow(id paxos.NodeID) bool {
	p := t.of(id)
	return p != nil && p.long > misses && t.heard.Has(id)
}
