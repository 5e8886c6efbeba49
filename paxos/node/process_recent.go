package node

import (
	"slices"
	"sync"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
)

// Many health warnings derive from counters that only grow. Such a warning is shown only while its
// counter differs from the oldest of a few periodic samples, so it ends when its cause does.

// samplesKept makes a warning end 20 to 30 seconds after its cause: see defaultDropInterval.
const samplesKept = 3

// faultHistory holds the samples. It is safe for concurrent use.
type faultHistory struct {
	mu      sync.Mutex
	samples [samplesKept]*control.Status // the oldest first; nil: the process is younger
}

// faultCounters returns the counters behind warnings. For a process their order depends only on
// the peers in Seals.
func faultCounters(s *control.Status) (all []*uint64) {
	away, longest := &s.Loop.Away, len(s.Loop.Away.Others)-1
	all = append(all, &away.Others[longest], &away.Host[longest], &away.Runtime[longest],
		&away.Cycle[longest])
	for i := range s.Border.Dropped {
		all = append(all, &s.Border.Dropped[i])
	}
	for i := range s.Ports {
		p := &s.Ports[i]
		all = append(all, &p.Unsteered, &p.RxStrangers, &p.RxSlow)
	}
	for i := range s.Seals {
		all = append(all, &s.Seals[i].Plain, &s.Seals[i].Forged, &s.Seals[i].Earlier)
	}
	for i := range s.Proposers {
		c := &s.Proposers[i].Counters
		all = append(all, &c.Reborn, &c.HandoversIgnored)
	}
	for i := range s.Learners {
		all = append(all, &s.Learners[i].Counters.Reborn)
	}
	return all
}

// sampleFaults takes a sample. inspect runs a function on the loop, where it allocates nothing.
func (p *Process) sampleFaults(inspect func(read func()) error) {
	endpoints, nodes := p.file().Endpoints(), len(p.spec.Nodes)
	s := &control.Status{Ports: make([]control.PortStatus, len(p.ports)),
		UptimeS:   time.Since(p.started).Seconds(),
		Seals:     make([]control.SealStatus, 0, len(p.file().Nodes)),
		Proposers: make([]control.ProposerStatus, 0, nodes),
		Learners:  make([]control.LearnerStatus, 0, nodes)}
	p.checkPrograms()
	err := inspect(func() {
		s.Loop, s.Border = p.loop.ReadStats(), p.node.Counters
		p.node.readUsage(&s.Usage, &s.Loop, dataplane.Now()) // refreshes the drivers' counters
		for i, port := range p.ports {
			s.Ports[i].Counters = *port.Counters()
		}
		s.Seals = p.node.net.AppendSeals(s.Seals[:0], endpoints)
		s.Proposers, s.Learners = s.Proposers[:0], s.Learners[:0]
		for _, r := range p.node.roles.proposers {
			s.Proposers = append(s.Proposers, control.ProposerStatus{Counters: r.Counters})
		}
		for _, r := range p.node.roles.learners {
			s.Learners = append(s.Learners, control.LearnerStatus{Counters: r.Counters})
		}
	})
	if err == nil { // else the loop hangs, and warnings last longer
		p.faults.add(s)
	}
}

func (h *faultHistory) add(s *control.Status) {
	h.mu.Lock()
	defer h.mu.Unlock()
	copy(h.samples[:], h.samples[1:])
	h.samples[samplesKept-1] = s
}

// recent returns a copy of a status without the faults that have ended.
func (h *faultHistory) recent(s *control.Status) *control.Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, old := *s, h.samples[0]
	if old == nil {
		return &c
	}
	c.Ports, c.Seals = slices.Clone(s.Ports), slices.Clone(s.Seals)
	c.Proposers, c.Learners = slices.Clone(s.Proposers), slices.Clone(s.Learners)
	sample := *old
	sample.Seals = make([]control.SealStatus, len(s.Seals)) // the roster may have changed
	for i, now := range s.Seals {
		for _, then := range old.Seals {
			if then.Node == now.Node {
				sample.Seals[i] = then
			}
		}
	}
	before := faultCounters(&sample)
	for i, n := range faultCounters(&c) {
		if *n == *before[i] {
			*n = 0
		}
	}
	if c.Border.Dropped[wire.DropSettings] == 0 {
		c.Senders = nil // any with another cluster file has ended
	}
	return &c
}
