package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/internal/experiment"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Listed peers that belong to another cluster. Their frames cannot be authenticated, so they only
// cause a warning.

const (
	// foreignAfterNs is the time that a peer gets to answer as a member of this cluster.
	foreignAfterNs = 1e9
	// foreignForNs is how long a peer counts as foreign after its last frame.
	foreignForNs = 10e9
)

// foreignRun is a run of another cluster's frames from a peer's address. A valid frame ends it.
type foreignRun struct {
	cluster     paxos.Cluster
	first, last paxos.Time
	confirmed   bool // it has lasted for foreignAfterNs, or its cause is known
}

func (p *peer) inForeignRun(now paxos.Time) bool {
	heardAt, _ := p.HeardAt()
	return p.foreign.cluster != 0 && heardAt < p.foreign.first && now-p.foreign.last < foreignForNs
}

func (p *peer) isForeign(now paxos.Time) bool { return p.foreign.confirmed && p.inForeignRun(now) }

// noteForeign records a dropped frame if a listed peer sent it for another cluster.
func (t *Transport) noteForeign(pt *port, f *dataplane.Frame) {
	h, ok := wire.ParseAny(f.Data)
	if !ok || h.Cluster == t.id.cluster {
		return
	}
	p := t.routes[h.Sender].link
	if !t.comesFrom(pt, f.Peer, h.Sender) { // it has another id there
		p = t.links.peerAt(pt, f.Peer, nil)
	}
	if p == nil {
		return
	}
	run := &p.foreign
	if !p.inForeignRun(t.now) {
		*run = foreignRun{first: t.now}
	}
	run.cluster, run.last = h.Cluster, t.now
	// A member's answer to this probe ends the run. The probe also alerts a foreign node.
	p.Request(t.now)
	if run.confirmed {
		return
	}
	_, wasMember := p.HeardAt()
	who := t.experimentMismatch(h.Cluster)
	isSlip := who != "" && !wasMember // no answer as a member is to be expected
	if !isSlip && t.now-run.first < foreignAfterNs {
		return
	}
	isTold := isSlip && t.knowsForeign(h.Cluster) // by another peer
	run.confirmed = true
	if !isTold {
		t.config.Notice(outbox.Foreign(p.nodes.Least(), who))
	}
}

// knowsForeign reports whether any peer counts as a member of that other cluster.
func (t *Transport) knowsForeign(other paxos.Cluster) bool {
	for _, p := range t.links.peers {
		if p.isForeign(t.now) && p.foreign.cluster == other {
			return true
		}
	}
	return false
}

// experimentMismatch returns which side runs with --experiment if the ids differ only by that.
func (t *Transport) experimentMismatch(other paxos.Cluster) outbox.Experiment {
	switch {
	case uint64(other) == experiment.ID(uint64(t.id.cluster)):
		return outbox.ExperimentAtPeer
	case uint64(t.id.cluster) == experiment.ID(uint64(other)):
		return outbox.ExperimentAtSelf
	}
	return ""
}
