package node

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// Remote nodes are reached through the port to their endpoint. Local nodes have no route.
func TestRoutes(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	for _, n := range rigNodes {
		way := r.node.net.routes[n.id]
		if n.endpoint == "m" {
			if way.lane != nil || !r.node.net.here.Has(n.id) {
				t.Errorf("node %d is here and has the route %+v", n.id, way)
			}
			continue
		}
		port := dataplane.Port(r.ports[n.endpoint])
		if way.lane == nil || way.lane.port != port || !way.forward || r.node.net.here.Has(n.id) {
			t.Errorf("node %d has the route %+v", n.id, way)
		}
	}
	r.node.net.sendRemote(0, &paxos.Message{Kind: paxos.KindTrimmed, To: 60})
	r.node.net.sendRemote(0, &paxos.Message{Kind: paxos.KindTrimmed, To: paxos.MaxNodes})
	if r.node.Counters.NoRoute != 2 {
		t.Errorf("%d messages to nobody were counted", r.node.Counters.NoRoute)
	}
}

// Processes of one host meet in shared memory unless Links has a ring; over UDP they use sockets.
func TestRoutesToOtherProcesses(t *testing.T) {
	f := rigFile(t)
	f.Cluster = sys.Random()
	open := func(id uint16) *Process {
		p, err := Open(Spec{File: f, Nodes: []uint16{id}, StateDir: t.TempDir(), Core: CoreOfFile,
			Idle: cluster.IdleYield})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	a, b := open(uint16(acceptor1)), open(uint16(proposer9))
	if _, ok := a.node.net.routes[proposer9].lane.port.(*mem.Port); !ok ||
		!a.node.net.routes[proposer9].forward {
		t.Errorf("the route from process to process is %+v", a.node.net.routes[proposer9])
	}
	taken := &fakePort{}
	keys := f.Endpoints()
	_, err := Open(Spec{File: f, Nodes: []uint16{uint16(proposer9)}, StateDir: t.TempDir(),
		Core: CoreOfFile, Idle: cluster.IdleYield,
		Links: map[string]dataplane.Port{keys[0].Key: taken}})
	if err == nil || !strings.Contains(err.Error(), "is held by pid") || !taken.closed {
		t.Errorf("a second process of node %d: %v; the port that was opened before is closed: %v",
			proposer9, err, taken.closed)
	}
	a.Close()
	b.Close()
	if left, _ := filepath.Glob("/dev/shm/" + ringPrefix(f.Cluster) + "*"); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// An Open that fails closes what it opened, and returns one line.
func TestOpenFails(t *testing.T) {
	f := rigFile(t)
	for what, change := range map[string]func(*Spec){
		"no state directory can be made":   func(s *Spec) { s.StateDir = "/proc/none" },
		"no state directory":               func(s *Spec) { s.StateDir = "" },
		"the value is too large":           func(s *Spec) { s.Client.MaxValue = 1 << 16 },
		"the proposer is none":             func(s *Spec) { s.Client.Proposer = uint16(acceptor1) },
		"the core does not exist":          func(s *Spec) { s.Core = 4000 },
		"the idle strategy does not exist": func(s *Spec) { s.Idle = "sometimes" },
		"the nodes share no endpoint":      func(s *Spec) { s.Nodes = append(s.Nodes, 1) },
		"no nodes":                         func(s *Spec) { s.Nodes = nil },
	} {
		ports := map[string]*fakePort{}
		s := Spec{File: f, StateDir: t.TempDir(), Core: CoreOfFile,
			Links: map[string]dataplane.Port{},
			Nodes: []uint16{uint16(acceptor3), uint16(proposer4), uint16(learner5),
				uint16(client6)},
			Client: &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 64, Source: idleSource{}}}
		for _, e := range f.Endpoints() {
			if name := e.Nodes[0].Endpoint; name != "m" {
				ports[name] = &fakePort{}
				s.Links[e.Key] = ports[name]
			}
		}
		change(&s)
		p, err := Open(s)
		if err == nil {
			p.Close()
			t.Errorf("%s: it opened", what)
			continue
		}
		if p != nil || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, %v", what, p, err)
		}
		for name, port := range ports {
			if !port.closed && what != "no nodes" && what != "the nodes share no endpoint" {
				// these are found before a port is looked at
				t.Errorf("%s: port %s stays open", what, name)
			}
		}
	}
}

// statusHere is Status of a process that is not run.
func (r *rig) statusHere() (*control.Status, error) {
	s := &control.Status{}
	r.readStatus(s, r.spec.File.Endpoints(), r.now)
	r.explain(s)
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	back := &control.Status{}
	return back, json.Unmarshal(text, back)
}

// Learners and clients unregister when their process ends; acceptors and proposers do not.
func TestLeave(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	r.node.Leave()
	for endpoint, want := range map[string]int{"a": 1, "b": 1, "p": 1, "l": 0, "c": 0} {
		if got := r.kinds(endpoint)[paxos.KindDelete]; got != want {
			t.Errorf("%d goodbyes went to %q, want %d", got, endpoint, want)
		}
	}
}

// Open refuses a max_value that no step could send.
func TestValuesOfTooManyFrames(t *testing.T) {
	f := rigFile(t)
	f.MaxValue = paxos.MaxValueBytes
	if err := f.CheckMTU(1472); err != nil {
		t.Error(err)
	}
	for len(f.Learners()) < 10 {
		f.Nodes = append(f.Nodes, cluster.NewNode(uint16(30+len(f.Nodes)), cluster.Learner))
	}
	if err := f.CheckMTU(280); err == nil ||
		!strings.Contains(err.Error(), "max_value 65536 is 513 frames of 280 bytes") {
		t.Errorf("error %v", err)
	}
	f.MaxValue = 10_000
	if f.CheckMTU(280) != nil {
		t.Error("79 frames to a few nodes are refused")
	}
}

// A status holds the loop once, and only for what belongs to the loop.
func TestStatusHoldsTheLoopOnce(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	r.dropInterval = time.Hour // samples hold the loop too
	ended := make(chan error)
	go func() { ended <- r.Run() }()
	for want := range uint64(3) {
		s, err := r.Status()
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Loop.Inspections; got != want {
			t.Fatalf("the loop was held %d times before, want %d", got, want)
		}
	}
	r.Stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}

// Status works after the loop has ended, for the last report.
func TestStatusAfterTheEnd(t *testing.T) {
	f := rigFile(t)
	f.Cluster = sys.Random()
	p, err := Open(Spec{File: f, Nodes: []uint16{uint16(acceptor1)}, StateDir: t.TempDir(),
		Core: CoreOfFile, Idle: cluster.IdleYield})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.Stop()
	if err := p.Run(); err != nil {
		t.Fatal(err)
	}
	s, err := p.Status()
	if err != nil {
		t.Fatal(err)
	}
	if s.Usage.PID == 0 || s.Usage.CPUNs == 0 {
		t.Errorf("usage %+v", s.Usage)
	}
}
