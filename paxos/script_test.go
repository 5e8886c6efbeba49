package paxos

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// Each script under testdata shows one rule of the protocol: it gives roles messages and time, and
// compares what they send, report and deliver. testdata/README.md explains the notation.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) < 20 {
		t.Fatalf("%d scripts (%v)", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			s := newScript()
			datadriven.RunTest(t, file,
				func(t *testing.T, d *datadriven.TestData) string { return s.run(t, d) })
		})
	}
}

type script struct {
	now   Time
	group scriptGroup
	roles map[string]stepper
	outs  map[string]*Outbox
	said  strings.Builder
	links link.Table // of every role
}

type scriptGroup struct {
	members                Members
	window, mtu, inFlight  int
	valueBytes, queueBytes int
	maxValue               int
	slowAfterMs, maxLag    int
	dropSlow               bool
	batch                  BatchMode
	failover               bool // the script plays the acceptors' part in finding out who leads
	clock                  bool // and in keeping the replicated clock, which else stands still
	sessions, idle         int
}

func newScript() *script {
	return &script{
		roles: map[string]stepper{}, outs: map[string]*Outbox{},
		group: scriptGroup{
			members: Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4, 5},
				Learners: []NodeID{6, 7}},
			window: 16, mtu: 536, inFlight: 16, valueBytes: 1 << 14, queueBytes: 1 << 12,
			slowAfterMs: 1000, sessions: 16, idle: 64,
		},
	}
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	s.said.Reset()
	switch d.Cmd {
	case "group":
		s.configure(t, d)
	case "time":
		var ms int64
		if _, err := fmt.Sscanf(d.CmdArgs[0].Key, "%dms", &ms); err != nil {
			d.Fatalf(t, "time: %v", err)
		}
		s.now += ms * 1e6
		return fmt.Sprintf("%d ms\n", s.now/1e6)
	case "link":
		s.link(t, d)
	case "start":
		s.start(t, d)
		if id := d.CmdArgs[1].Key; d.HasArg("replica") {
			s.roles["proposer "+id].(*Proposer).SetLearner(s.roles["learner "+id].(*Learner))
		}
	case "step":
		s.step(t, d)
	case "pass":
		s.pass(t, d)
	case "handover":
		s.handover(t, d)
	case "members":
		s.members(t, d)
	case "list":
		s.configure(t, d)
		role := s.roles[d.CmdArgs[0].Key+" "+d.CmdArgs[1].Key]
		role.(interface{ SetMembers(Members) }).SetMembers(s.group.members)
	case "read":
		s.read(d)
	case "wrote":
		var ms int64
		d.ScanArgs(t, "began", &ms)
		s.roles["acceptor "+d.CmdArgs[1].Key].(*Acceptor).NoteWrite(ms * 1e6)
	case "leadership":
		s.leadership(d)
	case "take":
		s.take(t, d)
	case "away":
		name := "learner " + d.CmdArgs[1].Key
		s.roles[name].(*Learner).Away(true, s.outs[name])
	case "leave":
		name := d.CmdArgs[0].Key + " " + d.CmdArgs[1].Key
		out := s.outs[name]
		out.Reset()
		s.roles[name].(*Learner).Leave(out)
		s.tell(out)
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
	return s.said.String()
}

func (s *script) configure(t *testing.T, d *datadriven.TestData) {
	g := &s.group
	d.MaybeScanArgs(t, "window", &g.window)
	d.MaybeScanArgs(t, "mtu", &g.mtu)
	d.MaybeScanArgs(t, "in-flight", &g.inFlight)
	d.MaybeScanArgs(t, "value-bytes", &g.valueBytes)
	d.MaybeScanArgs(t, "queue-bytes", &g.queueBytes)
	d.MaybeScanArgs(t, "max-value", &g.maxValue)
	d.MaybeScanArgs(t, "slow-after-ms", &g.slowAfterMs)
	d.MaybeScanArgs(t, "max-lag", &g.maxLag)
	g.dropSlow = g.dropSlow || d.HasArg("drop-slow")
	g.members.Durable = g.members.Durable || d.HasArg("durable")
	d.MaybeScanArgs(t, "sessions", &g.sessions)
	var first uint64
	d.MaybeScanArgs(t, "first", &first)
	g.members.First = max(g.members.First, Instance(first))
	d.MaybeScanArgs(t, "session-idle", &g.idle)
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "failover":
			g.failover = true
		case "clock":
			g.failover, g.clock = true, true
		case "acceptors":
			g.members.Acceptors = nil
			for _, v := range a.Vals {
				g.members.Acceptors = append(g.members.Acceptors, nodeOf(v))
			}
		case "proposers":
			g.members.Proposers = nil
			for _, v := range a.Vals {
				g.members.Proposers = append(g.members.Proposers, nodeOf(v))
			}
		case "batch":
			g.batch = map[string]BatchMode{"instance": BatchInstance, "frame": BatchFrame,
				"off": BatchOff}[a.Vals[0]]
		case "spares":
			for _, v := range a.Vals {
				g.members.Spares |= SetOf(nodeOf(v))
				g.members.Acceptors = append(g.members.Acceptors, nodeOf(v))
			}
		case "learners":
			g.members.Learners = nil
			for _, v := range a.Vals {
				g.members.Learners = append(g.members.Learners, nodeOf(v))
			}
		}
	}
}

// link sets what is measured of the way to some nodes: "link to=(2,3) rtt=300 [recent-us=50]
// [silent]". More is in testdata/README.md.
func (s *script) link(t *testing.T, d *datadriven.TestData) {
	var to []int
	var ms, recentUs int64
	d.ScanArgs(t, "to", &to)
	d.MaybeScanArgs(t, "rtt", &ms)
	d.MaybeScanArgs(t, "recent-us", &recentUs)
	for _, id := range to {
		l := &link.State{RTT: ms * 1e6, PTO: (ms + 1) * 1e6, Recent: recentUs * 1e3,
			Silent: d.HasArg("silent"), Repeats: d.HasArg("repeats")}
		l.PeerRepeats = l.Repeats
		d.MaybeScanArgs(t, "window", &l.Window)
		d.MaybeScanArgs(t, "in-flight", &l.InFlight)
		d.MaybeScanArgs(t, "queued", &l.Queued)
		d.MaybeScanArgs(t, "reached", &l.Reached)
		l.Tracked = d.MaybeScanArgs(t, "loss-at", &l.LossAt)
		l.Reached, l.LossAt = l.Reached*1e6, l.LossAt*1e6
		s.links[id] = l
	}
}

// start creates or restarts a role: "start acceptor 1 [amnesia] [identity=7] [log=5]", "start
// proposer 4 [rounds=(1,9)]", "start learner 6 [empty] [no-gaps] [level=1.2]".
func (s *script) start(t *testing.T, d *datadriven.TestData) {
	kind, id := d.CmdArgs[0].Key, nodeOf(d.CmdArgs[1].Key)
	name, g := kind+" "+d.CmdArgs[1].Key, s.group
	s.outs[name] = NewOutbox()
	seat, identity := FirstEpoch, Incarnation(1)
	if d.HasArg("amnesia") {
		seat = 0
	}
	d.MaybeScanArgs(t, "identity", (*uint64)(&identity))
	switch kind {
	case "acceptor":
		a := NewAcceptor(AcceptorConfig{
			ID: id, Members: g.members, Window: g.window, ValueBytes: g.valueBytes, MTU: g.mtu,
			MaxValue: g.maxValue, Aggregate: g.batch != BatchOff,
			Seat: seat, Identity: identity, Links: &s.links,
		})
		if s.roles[name] = a; d.HasArg("log") {
			resumeLog(t, d, a, s.outs[name])
		}
		s.findDisk(d, a)
	case "proposer":
		p := NewProposer(ProposerConfig{
			ID: id, Members: g.members, Window: g.window, ValueBytes: g.valueBytes,
			QueueBytes: g.queueBytes, InFlight: g.inFlight, MTU: g.mtu,
			MaxValue: g.maxValue, Batch: g.batch, Heartbeat: 1e6, Retry: 10e6, LeaderTimeout: 100e6,
			Lease: 2000e6, SlowAfter: Time(g.slowAfterMs) * 1e6,
			DropSlow: g.dropSlow, MaxLag: g.maxLag, Seed: uint64(id), Links: &s.links,
			Distance: Instance(g.window),
		}, s.now)
		first, limit := uint64(1), uint64(100)
		d.MaybeScanArgs(t, "rounds", &first, &limit)
		p.GrantRounds(first, limit)
		s.roles[name] = p
	case "learner":
		var level Level
		for _, a := range d.CmdArgs {
			if a.Key == "level" {
				level, _ = parseLevel(a.Vals[0])
			}
		}
		l := NewLearner(LearnerConfig{
			ID: id, Members: g.members, Window: g.window, ValueBytes: g.valueBytes, MTU: g.mtu,
			MaxValue: g.maxValue, Lease: 2000e6, Retry: 10e6, Repair: 2e6,
			LeaderTimeout: 100e6,
			Sessions:      g.sessions, SessionIdle: Instance(g.idle), NoGaps: d.HasArg("no-gaps"),
			Level: level, Links: &s.links,
			Deliver: func(d *Delivery) {
				fmt.Fprintf(&s.said, "delivers %d:%d:%s at position %d, instance %d", d.Client,
					d.Sequence, formatBytes(d.Data), d.Position, d.Instance)
				if d.Time != 0 {
					fmt.Fprintf(&s.said, ", %d ms", d.Time/1e6)
				}
				if d.Level != (Level{}) {
					fmt.Fprintf(&s.said, ", level %s", formatLevel(d.Level))
				}
				s.said.WriteByte('\n')
			},
		}, s.now)
		if !d.HasArg("empty") {
			openSession(l, 9) // in generation 1, as batches say if they say nothing
		}
		s.roles[name] = l
	default:
		d.Fatalf(t, "no role %s", kind)
	}
}

// findDisk tells a new acceptor what its start has found out about its disk.
func (s *script) findDisk(d *datadriven.TestData, a *Acceptor) {
	if d.HasArg("doubt") {
		a.Doubt()
	}
	if d.HasArg("moved") {
		a.AwaitPredecessor(s.now)
	}
}

// resumeLog makes a new acceptor continue from a WAL.
func resumeLog(t *testing.T, d *datadriven.TestData, a *Acceptor, out *Outbox) {
	var group uint64
	d.ScanArgs(t, "log", &group)
	out.Log, out.Room = make([]Record, 0, 64), 1<<30
	a.Restore(LogState{Seat: a.Seat(), Identity: 1, Members: a.Members()})
	if d.HasArg("promised") {
		a.promised = wire.MakeBallot(1, 4)
	}
	a.Recall(group, 10e6)
}

// step gives a role the messages of the input, one per line, as one burst, and prints its output.
func (s *script) step(t *testing.T, d *datadriven.TestData) {
	name := d.CmdArgs[0].Key + " " + d.CmdArgs[1].Key
	r, ok := s.roles[name]
	if !ok {
		d.Fatalf(t, "%s was not started", name)
	}
	var in []Message
	for line := range strings.Lines(d.Input) {
		m, err := parseMessage(strings.TrimSpace(line))
		if err != nil {
			d.Fatalf(t, "%q: %v", line, err)
		}
		m.To = nodeOf(d.CmdArgs[1].Key)
		in = append(in, overTheWire(t, m))
	}
	s.stepRole(r, s.outs[name], in)
	if d.HasArg("quiet") {
		s.said.Reset()
	}
	if l, ok := r.(*Learner); ok && d.HasArg("watermark") {
		next, values, _ := l.Delivered()
		fmt.Fprintf(&s.said, "delivered below %d: %d values\n", next, values)
	}
	if l, ok := r.(*Learner); ok && d.HasArg("readable") {
		fmt.Fprintf(&s.said, "reads up to %d may run\n", l.Readable())
	}
	if p, ok := r.(*Proposer); ok && d.HasArg("watermark") {
		fmt.Fprintf(&s.said, "low %d, chosen below %d, next %d\n", p.Low(),
			p.ChosenBelow(), p.Next())
		if n := p.LacksLearners(); n > 0 {
			fmt.Fprintf(&s.said, "%d learners are missing\n", n)
		}
	}
	if p, ok := r.(*Proposer); ok && d.HasArg("deadline") {
		fmt.Fprintf(&s.said, "the next step is due in %d ms\n", (p.Deadline()-s.now)/1e6)
	}
	if a, ok := r.(*Acceptor); ok && d.HasArg("watermark") {
		fmt.Fprintf(&s.said, "low %d, high %d, promised %v\n", a.Low(), a.High(), a.Promised())
	}
}

// take installs another learner's snapshot: "take learner 7 from=6".
func (s *script) take(t *testing.T, d *datadriven.TestData) {
	name, from := d.CmdArgs[0].Key+" "+d.CmdArgs[1].Key, ""
	d.ScanArgs(t, "from", &from)
	l, out := s.roles[name].(*Learner), s.outs[name]
	state := s.roles["learner "+from].(*Learner).State(nil)
	if err := l.Freeze(&state); err != nil {
		fmt.Fprintln(&s.said, err)
		return
	}
	out.Reset()
	l.Thaw(&state, nodeOf(from), out)
	s.tell(out)
}

// pass lets time pass for one role, which hears nothing: "pass learner 6 60ms [only=gap]". Only
// lines with that word are shown.
func (s *script) pass(t *testing.T, d *datadriven.TestData) {
	const every = 1e6
	var ms int64
	fmt.Sscanf(d.CmdArgs[2].Key, "%dms", &ms)
	var only string
	d.MaybeScanArgs(t, "only", &only)
	name := d.CmdArgs[0].Key + " " + d.CmdArgs[1].Key
	for end := s.now + ms*1e6; s.now < end; {
		s.now += every
		before := s.said.String()
		s.said.Reset()
		s.stepRole(s.roles[name], s.outs[name], nil)
		said := s.said.String()
		s.said.Reset()
		s.said.WriteString(before)
		for line := range strings.Lines(said) {
			if strings.Contains(line, only) {
				fmt.Fprintf(&s.said, "%d ms: %s", s.now/1e6, line)
			}
		}
	}
}

// overTheWire encodes and decodes a message, so that no script says what a frame could not.
func overTheWire(t *testing.T, m Message) Message {
	t.Helper()
	b := make([]byte, EncodedSize(&m))
	Encode(b, &m)
	got := Message{From: m.From, To: m.To, FromIncarnation: m.FromIncarnation,
		FromSeat: m.FromSeat}
	if _, drop := Decode(b, &got); drop != DropNone {
		t.Fatalf("%v cannot be decoded: %v", m.Kind, drop)
	}
	return got
}

func (s *script) tell(out *Outbox) {
	for _, e := range out.Events {
		fmt.Fprintf(&s.said, "event: %v\n", e)
	}
	for i := range out.Now {
		m := out.Now[i]
		if m.Kind == wire.KindHeartbeat && !s.group.clock {
			m.Age = 0
		}
		if s.group.failover || !s.aside(&m) {
			fmt.Fprintf(&s.said, "to %d: %s\n", m.To, formatMessage(&m))
		}
	}
	for i := range out.After {
		m := out.After[i]
		if m.Kind == wire.KindPromise && !s.group.clock {
			m.Promised = 0
		}
		fmt.Fprintf(&s.said, "to %d, once stored: %s\n", m.To, formatMessage(&m))
	}
}
