package node

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/logs"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// watched is a port that watches its interface.
type watched interface {
	CheckProgram() error
	Health() afxdp.Health
	Trouble() []string
}

// refresher is a port that reads the driver's counters only when asked.
type refresher interface{ RefreshDriverCounters() error }

// Status reads the state of the process, between two cycles of its loop.
func (p *Process) Status() (*control.Status, error) {
	f := p.file()
	s := &control.Status{
		PID: os.Getpid(), UptimeS: time.Since(p.started).Seconds(),
		Cluster: fmt.Sprintf("0x%016x", f.Cluster), Group: f.Group,
		Incarnation: uint64(p.node.incarnation), Transport: string(f.Transport),
		Batch: string(f.Batch), Multicast: f.Multicast, Casting: f.Casting,
		MTU: p.node.mtu, Idle: p.idle.String(), Core: p.endpoint.Core,
	}
	p.checkPrograms()
	endpoints := f.Endpoints()
	if err := p.inspectOnce(func() {
		s.Loop = p.loop.ReadStats()
		p.readNode(&s.Usage, &s.Loop)
		p.readStatus(s, endpoints, dataplane.Now())
	}); err != nil {
		return nil, err
	}
	readUsage(&s.Usage)
	s.LogLinesDropped = logs.Dropped()
	s.HeapAllocs, s.GC = sys.Metrics("/gc/heap/allocs:objects")[0], readGC(s.Usage.GCCycles)
	p.explain(s)
	for reason, n := range s.Border.Dropped {
		if n > 0 {
			if s.Dropped == nil {
				s.Dropped = map[string]uint64{}
			}
			s.Dropped[paxos.Drop(reason).String()] = n
		}
	}
	return s, nil
}

// checkPrograms reads the counters of the ports' XDP programs, off the loop.
func (p *Process) checkPrograms() {
	for _, port := range p.ports {
		if w, ok := port.(watched); ok {
			_ = w.CheckProgram() // on an error the last count stays
		}
	}
}

// readStatus runs on the loop and blocks polling, so slower work is left to explain.
func (p *Process) readStatus(s *control.Status, endpoints []cluster.Endpoint, now paxos.Time) {
	s.Border = p.node.Counters
	p.node.net.ReadStatus(s, endpoints, now)
	if p.node.calls != nil {
		s.Callers = p.node.calls.Callers(now)
	}
	for _, port := range p.ports {
		s.Ports = append(s.Ports, control.PortStatus{Info: port.Info(), Counters: *port.Counters()})
	}
	var effects []string
	for _, r := range p.node.localRoles {
		if p.node.sharesLog(r) && diskFault(r.reported.Load()) != diskWorks {
			effects = append(effects, r.stateWarnings(now)...)
		} else {
			s.Trouble = append(s.Trouble, r.stateWarnings(now)...)
		}
		effects = append(effects, p.readRole(s, r, now)...)
	}
	s.Trouble = append(s.Trouble, p.node.roster.Warnings(now)...)
	s.Trouble = append(s.Trouble, effects...)
	p.readHealth(s, endpoints, now, effects)
	s.Unready = p.node.Unready(now)
	if why := p.node.exclusion(); why != nil { // it explains all else
		s.Trouble, s.Effects = []string{why.Error()}, nil
	}
}

// explain derives health warnings from a status, off the loop.
func (p *Process) explain(s *control.Status) {
	for i, port := range p.ports {
		if w, ok := port.(watched); ok {
			h := w.Health()
			s.Ports[i].Health = &h
			s.Trouble = append(s.Trouble, w.Trouble()...)
		}
	}
	s.Disks = p.diskStatus()
	for _, d := range s.Disks {
		for _, damage := range d.Damages {
			if damage.Healed == "" && !damage.AtStart { // else its role warns
				s.Trouble = append(s.Trouble, damageWarning(d.ID, damage.What))
			}
		}
	}
	recent := p.faults.recent(s)
	s.Trouble = append(s.Trouble, control.Trouble(p.file(), p.spec.KeyFile, recent)...)
}

// readRole adds a role and its own faults to a status. It returns its warnings of a stall, which
// another member may have caused.
func (p *Process) readRole(s *control.Status, local *localRole, now paxos.Time) (stalls []string) {
	id := local.node
	switch local.kind {
	case cluster.Acceptor:
		r := local.owner.acceptor
		one := p.acceptorStatus(r, now)
		if m := r.Members(); r.Asks() && m.Has(id) {
			stalls = append(stalls, one.Silence())
		} else if one.Why != "" && m.Has(id) { // else it is a spare
			s.Trouble = append(s.Trouble, one.Silence())
		}
		if r.Doubts() {
			s.Trouble = append(s.Trouble, p.WithLinkFaults(now, doubtWarning(id, r.durable.Doubt)))
		}
		s.Acceptors = append(s.Acceptors, one)
	case cluster.Proposer:
		r := local.owner.proposer
		evicted := p.evicted(r.Proposer)
		one := proposerStatus(id, r.Proposer, now, evicted)
		one.Members = p.node.membersStatus(r.Proposer, now)
		s.Proposers = append(s.Proposers, one)
		if text := r.Trouble(now); text != "" {
			stalls = append(stalls, p.WithLinkFaults(now, text))
		}
		stalls = append(stalls, absenceWarnings(r.Proposer, evicted)...)
		s.Trouble = append(s.Trouble, proposerWarnings(r.Proposer)...)
	case cluster.Learner:
		r := local.owner.learner
		watermark, values, hash := r.Delivered()
		l := control.LearnerStatus{
			ID: id, Watermark: watermark, High: r.High(), Delivered: values, Hash: hash,
			Sessions: r.Sessions(), Level: r.Level(), Behind: r.Behind(), Stuck: r.Stuck(),
			Fragments: r.Fragments(), Counters: r.Counters,
			Taken: r.transfer.Taken(), Forked: r.Forked(), Verify: r.verifier.status(),
		}
		if j := r.journal; j != nil {
			l.Log = &control.LogStatus{Stats: j.Log().WAL.Stats(now), Saved: r.SavedBelow()}
		}
		s.Learners = append(s.Learners, l)
		s.Trouble = append(s.Trouble, learnerWarnings(id, r.Learner)...)
		s.Trouble = append(s.Trouble, verifyWarnings(r)...)
		if text := r.transfer.Trouble(); text != "" {
			s.Trouble = append(s.Trouble, text)
		}
	case cluster.Client:
		r := local.owner.client
		s.Clients = append(s.Clients, control.ClientStatus{
			ID: id, Proposer: r.Proposer(), Learner: r.Learner(), Stopped: r.Stopped(),
			Counters: r.Counters,
		})
		if text := r.Trouble(now); text != "" {
			stalls = append(stalls, p.WithLinkFaults(now, text))
		}
	}
	return stalls
}

func (p *Process) acceptorStatus(r *acceptorRole, now paxos.Time) control.AcceptorStatus {
	s := control.AcceptorStatus{
		ID: r.node, Promised: r.Promised().String(), Low: r.Low(), High: r.High(),
		Hears: r.Heard().String(), Learners: r.Learners(), Seat: r.Seat(),
		Fragments: r.Fragments(), Counters: r.Counters,
	}
	m := r.Members()
	s.Epoch, s.Why = m.Epoch, p.node.whyNoVote(r)
	s.Votes = s.Why == ""
	if r.Heard() != 0 {
		s.HeardS = seconds(r.HeardFor(now))
	}
	if d := r.durable; d != nil {
		s.Log = &control.LogStatus{Stats: d.WAL.Stats(now), Held: d.Held.Len(),
			HeldLost: d.Held.Lost}
	}
	return s
}

func proposerStatus(id paxos.NodeID, r *paxos.Proposer, now paxos.Time,
	evicted []paxos.NodeID) control.ProposerStatus {
	b, leads := r.Leading()
	l := r.Leadership()
	if !leads {
		b = l.Ballot
	}
	s := control.ProposerStatus{
		ID: id, Leads: leads, Leader: r.Leader(), Ballot: b.String(),
		Low: r.Low(), Chosen: r.ChosenBelow(), Next: r.Next(), Stopped: r.Stopped(),
		LetGo: evicted, Level: r.Level(), LevelLags: r.LevelLags(now), Counters: r.Counters,
		SinceS: seconds(now - l.Since), Cause: l.Cause.String(), Why: l.Why(),
		HandoverTo: r.HandoverTo(), Took: r.Took().Below(), TookSum: r.Took().Sum,
		LeaderTimeoutS: seconds(r.LeaderTimeout()),
	}
	s.Slow, _ = r.Slow()
	s.Submitted, s.Fetched = r.Fragments()
	for _, c := range r.LeadershipChanges() {
		s.Changes = append(s.Changes, control.LeadershipChange{
			Leader: c.Leader, Ballot: c.Ballot.String(), AgoS: seconds(now - c.Since),
			SinceNs: c.Since, Cause: c.Cause.String(), Why: c.Why(),
		})
	}
	for cause := range paxos.AllCauses {
		if n := r.ChangesBy(cause); n > 0 {
			if s.Causes == nil {
				s.Causes = map[string]uint64{}
			}
			s.Causes[cause.String()] = n
		}
	}
	return s
}

func seconds(t paxos.Time) float64 { return time.Duration(t).Seconds() }

// evicted returns the learners that a leader no longer waits for.
func (p *Process) evicted(r *paxos.Proposer) (ids []paxos.NodeID) {
	for _, id := range p.file().Members().Learners {
		if r.WasLetGo(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// readGC reads how the garbage collector is set.
func readGC(cycles uint64) control.GCStatus {
	m := sys.Metrics("/gc/gogc:percent", "/gc/gomemlimit:bytes")
	s := control.GCStatus{Cycles: cycles, Percent: max(-1, int64(m[0]))} // -1 comes unsigned
	if m[1] < math.MaxInt64 {
		s.LimitBytes = int64(m[1])
	}
	return s
}

// WithLinkFaults appends the faults of the links to servers to text, which explains a stall and may
// be empty. Call it on the loop.
func (p *Process) WithLinkFaults(now paxos.Time, text string) string {
	all := strings.Join(p.node.net.LinkFaults(now), "; ")
	if text == "" || all == "" {
		return text + all
	}
	return text + " (" + all + ")"
}

// readHealth adds the state of the cluster to a status, on the loop. effects are those of its
// warnings that a fault of another member would explain.
func (p *Process) readHealth(s *control.Status, endpoints []cluster.Endpoint, now paxos.Time,
	effects []string) {
	n := p.node
	h, explained := n.health(now, func(id paxos.NodeID) string {
		i := slices.IndexFunc(endpoints, func(e cluster.Endpoint) bool { return e.Has(uint16(id)) })
		if address := n.roster.AddressOf(id); address != "" || i < 0 {
			return address
		}
		return endpoints[i].Key
	})
	s.Health = h
	if explained {
		s.Effects = effects
	}
}
