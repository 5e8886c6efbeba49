package sentinel

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// primary tracks which replica this one advertises as the master: see store.Primary.
type primary struct {
	changed chan struct{} // signals a new peer, or a possible need for a master election
	settled chan struct{} // closed once a master is advertised

	mu      sync.Mutex
	agreed  store.Primary // the latest election state that this replica has applied
	ends    time.Time     // end of its grace period, by the local clock
	node    uint16        // the advertised master
	address string        // its address; "" until there is one
	down    bool          // this replica has no quorum, and finds no primary

	published [2]topology // to the subscribers of the main port, and of the Sentinel-only port
}

func (p *primary) wake() { wait.Wake(p.changed) }

func (p *primary) get() (agreed store.Primary, ends time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.agreed, p.ends
}

// Claimed records the outcome of a claim to be the master. It runs under the store's lock.
func (s *Sentinel) Claimed(agreed store.Primary, left time.Duration) {
	if s.Alone {
		return
	}
	s.primary.mu.Lock()
	s.primary.agreed, s.primary.ends = agreed, time.Now().Add(left)
	s.primary.mu.Unlock()
	s.ChoosePrimary()
}

// Delays between attempts to become the master. They back off while the attempts have no effect,
// which is the case below feature level 1.
const (
	minClaimPause    = 20 * time.Millisecond
	maxClaimPause    = 30 * time.Second
	failedClaimPause = 400 * time.Millisecond
)

// settleTimeout is how long clients wait for the log to name a primary after the start.
const settleTimeout = 1400 * time.Millisecond

// Run monitors the peers and claims the master role when needed, until the server stops.
func (s *Sentinel) Run() {
	if s.Alone || !s.HasHost() {
		s.settle()
		return
	}
	defer time.AfterFunc(settleTimeout, s.settle).Stop()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	watched := map[uint16]bool{}
	for pause := minClaimPause; s.ended.Err() == nil; {
		for _, p := range s.peers.known() {
			if !watched[p.node] {
				watched[p.node] = true
				watchers.Go(func() { s.watchPeer(p.node) })
			}
		}
		var later <-chan time.Time
		switch agreed, ends := s.primary.get(); {
		case !s.wantsClaim(agreed):
		case agreed.Node != s.Node && time.Now().Before(ends):
			later = time.After(time.Until(ends) + minClaimPause)
		default:
			// The next iteration sees the outcome.
			err := s.Submit(store.Claim(agreed.Epoch, s.Node, s.Address))
			if err != nil {
				s.sleep(failedClaimPause)
			}
			later, pause = time.After(pause), min(2*pause, maxClaimPause)
			if agreed.Epoch != 0 {
				pause = minClaimPause
				s.sleep(pause)
				s.primary.wake()
			}
		}
		select {
		case <-later:
		case <-s.primary.changed:
		case <-s.ended.Done():
		}
	}
}

// wantsClaim reports whether this replica should bid for the master role, or reassert it.
func (s *Sentinel) wantsClaim(agreed store.Primary) bool {
	switch {
	case s.Lost() != nil || s.Stopping.Load():
		return false
	case agreed.Epoch == 0:
		return true
	case agreed.Node == s.Node:
		return agreed.Ends != 0 || agreed.Address != s.Address
	}
	return s.peers.get(agreed.Node).health == down
}

// settle ends the wait for a primary at startup. It advertises the last known one, or this replica.
func (s *Sentinel) settle() {
	p := &s.primary
	p.mu.Lock()
	if p.address == "" {
		s.name(cmp.Or(p.agreed.Node, s.Node), cmp.Or(p.agreed.Address, s.Address))
	}
	s.publishChanges()
	p.mu.Unlock()
	s.ChoosePrimary()
}

// ChoosePrimary recomputes the advertised master. With a quorum it is the agreed one, or this
// replica while the level prevents agreement. Without a quorum the local log may be stale, so
// heartbeats decide.
func (s *Sentinel) ChoosePrimary() {
	p := &s.primary
	defer p.wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	deposed := s.choose()
	s.publishChanges()
	if deposed {
		s.Deposed()
	}
}

// choose names the master, and reports whether this replica has lost that role without a quorum.
// The caller holds primary.mu.
func (s *Sentinel) choose() (deposed bool) {
	p := &s.primary
	agrees, lost := p.agreed.Epoch != 0, s.Lost() != nil
	p.down = lost && agrees
	switch {
	case !lost && agrees:
		s.name(p.agreed.Node, p.agreed.Address)
	case !lost && p.address != "":
		s.name(s.Node, s.Address)
	case lost:
		var best peer
		for _, other := range s.peers.known() {
			if other.health == isPrimary || other.health == up && !agrees && best.address == "" {
				best = other
			}
		}
		deposed = agrees && p.address != "" && p.node == s.Node
		if best.address == "" && deposed && p.agreed.Node != s.Node { // behind a cut link
			best = peer{node: p.agreed.Node, address: p.agreed.Address}
		}
		if best.address == "" {
			return false
		}
		s.name(best.node, best.address)
		p.down = best.health == ""
	}
	return deposed
}

// name advertises a master. The caller holds primary.mu, and then calls publishChanges.
func (s *Sentinel) name(node uint16, address string) {
	p := &s.primary
	if p.address == "" {
		close(p.settled)
	}
	p.node, p.address = node, address
}

// named returns the replica that clients are sent to, and the epoch. Just after the start it waits
// until that is known: some clients ask once, and then only listen for changes.
func (s *Sentinel) named() (named peer, epoch uint64) {
	p := &s.primary
	select {
	case <-p.settled:
	case <-s.ended.Done():
		s.settle()
	}
	named = s.self()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.node != s.Node {
		named = s.peers.get(p.node)
	}
	// The master is not reported down just because this replica cannot reach it.
	named.address, named.health = p.address, up
	if p.down {
		named.health = down
	}
	return named, p.agreed.Epoch
}

// HandOver transfers the master role to another replica, if this one has it.
func (s *Sentinel) HandOver(ctx context.Context) {
	successor := func() (peer, bool) {
		all := s.peers.known()
		isUp := func(p peer) bool { return p.health == up || p.health == isPrimary } // may be stale
		i := slices.IndexFunc(all, isUp)
		if i < 0 {
			return peer{}, false
		}
		return all[i], true
	}
	agreed, _ := s.primary.get()
	to, found := successor()
	if agreed.Epoch == 0 || agreed.Node != s.Node || !found {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		// After an error the others replace this master as they do a dead one.
		_ = s.Submit(store.HandOver(agreed.Epoch, to.node, to.address))
	}()
	for ; found && ctx.Err() == nil; time.Sleep(time.Millisecond) {
		_, found = successor() // the others may be stopping too
	}
}
