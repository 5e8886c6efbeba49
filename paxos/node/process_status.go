package node

import (
	"fmt"
	"math"
	"os"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/logs"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node/internal/wiring"
)

// watched is a port that watches its interface.
type watched interface {
	CheckProgram() error
	Health() afxdp.Health
	Trouble() []string
}

var _ watched = (*afxdp.Port)(nil)

// Status reads the state of the process, between two cycles of its loop.
func (p *Process) Status() (*control.Status, error) {
	f := p.file()
	s := &control.Status{
		PID: os.Getpid(), UptimeS: time.Since(p.started).Seconds(),
		Cluster: fmt.Sprintf("0x%016x", f.Cluster), Group: f.Group,
		Incarnation: uint64(p.node.incarnation), Transport: string(f.Transport),
		Batch: string(f.Batch), Multicast: f.Multicast, Casting: f.Casting,
		MTU: p.node.mtu, Idle: p.idle.String(), Core: p.loop.Core(),
	}
	p.checkPrograms()
	endpoints := f.Endpoints()
	if err := p.inspectOnce(func() {
		s.Loop = p.loop.ReadStats()
		p.node.readUsage(&s.Usage, &s.Loop, dataplane.Now())
		p.node.readStatus(s, endpoints, dataplane.Now())
	}); err != nil {
		return nil, err
	}
	readProcessUsage(&s.Usage)
	s.LogLinesDropped = logs.Dropped()
	s.HeapAllocs, s.GC = sys.Metrics("/gc/heap/allocs:objects")[0], readGC(s.Usage.GCCycles)
	if warning := p.lostCoreWarning(s.Core); warning != "" {
		s.Trouble = append(s.Trouble, warning)
	}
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

// explain derives health warnings from a status, off the loop.
func (p *Process) explain(s *control.Status) {
	p.explainPorts(s)
	if warning := p.bootstrapWarning(); warning != "" {
		s.Trouble = append(s.Trouble, warning)
	}
	s.Disks = p.diskStatus()
	for _, d := range s.Disks {
		for _, damage := range d.Damages {
			if damage.Healed == "" && !damage.AtStart { // else its role warns
				s.Trouble = append(s.Trouble, damageWarning(d.ID, damage.What))
			}
		}
	}
	s.Quiet = p.faults.quietness(s)
	recent := p.faults.recent(s)
	s.Trouble = append(s.Trouble, control.Trouble(p.file(), p.spec.KeyFile, recent)...)
}

// explainPorts adds the faults of the ports. If one keeps the process from hearing its peers, their
// silence is an effect, and the advice about them would mislead.
func (p *Process) explainPorts(s *control.Status) {
	isDeaf := false
	usesAFXDP := false
	for i, port := range p.ports {
		if w, ok := port.(watched); ok {
			usesAFXDP = true
			h := w.Health()
			s.Ports[i].Health = &h
			s.Trouble = append(s.Trouble, w.Trouble()...)
			isDeaf = isDeaf || h.State != afxdp.LinkUp
			isDown := s.Health != nil && s.Health.Verdict == control.Down
			why := whyNoFrame(p.spec.File, &s.Ports[i].Counters)
			if why != "" && isDown && !isDeaf {
				s.Trouble = append(s.Trouble, s.Ports[i].Interface+": "+why)
			}
		}
		if warning := wiring.DeferralWarning(s.Ports[i].Info); warning != "" {
			s.Trouble = append(s.Trouble, warning)
		}
	}
	if usesAFXDP {
		if warning := macWarning(p.spec.File, p.endpoint); warning != "" {
			s.Trouble = append(s.Trouble, warning)
			isDeaf = true
		}
	}
	if isDeaf && s.Health != nil && s.Health.Verdict == control.Down {
		s.Health.Causes = nil
	}
}

// macWarning is a variable so that tests can replace it.
var macWarning = wiring.MACWarning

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
// be empty. If they keep a process of clients from all servers, it returns that cause instead. Call
// it on the loop.
func (p *Process) WithLinkFaults(now paxos.Time, text string) string {
	return p.node.withLinkFaults(now, text)
}
