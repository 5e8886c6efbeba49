package node

import (
	"context"
	"sync"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/wiring"
)

// followNames keeps the addresses of named peers and seeds up to date, until ctx ends.
func (p *Process) followNames(ctx context.Context) {
	var changed <-chan struct{}
	if p.node.roster != nil {
		changed = p.node.roster.Changed()
	}
	for p.names != nil && ctx.Err() == nil {
		round, stop := context.WithCancel(ctx)
		var lookups sync.WaitGroup
		names := p.names.WithHosts(p.node.namedHosts())
		lookups.Go(func() { names.Run(round, p.needsLookup, p.takeLookup) })
		select {
		case <-changed:
		case <-ctx.Done():
		}
		stop()
		lookups.Wait()
	}
}

// needsLookup is Node.needsLookup on the loop. If that does not respond, the next round retries.
func (p *Process) needsLookup(host dataplane.Peer) (needs bool) {
	_ = p.loop.Inspect(func() { needs = p.node.needsLookup(dataplane.Now(), host) })
	return needs
}

// takeLookup is Node.takeLookup on the loop, likewise.
func (p *Process) takeLookup(host dataplane.Peer, a dataplane.Addr) {
	_ = p.loop.Inspect(func() { p.node.takeLookup(dataplane.Now(), host, a) })
}

// serveNeighbours gives a replica's bootstrap status to the processes on its NIC, if it has any.
func (p *Process) serveNeighbours() {
	f := p.spec.File
	if f.Charter == nil || p.endpoint.Nodes[0].Roles == cluster.Client ||
		len(wiring.OnSameNIC(f, p.endpoint, f.Endpoints())) == 0 {
		return
	}
	l, err := wiring.ServeNeighbours(p.endpoint, func() []byte { return p.file().Charter })
	if err != nil {
		p.spec.warn("clients on this NIC may not find the cluster: %v", err)
	}
	p.neighbours = l
}
