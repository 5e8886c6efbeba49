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
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/node/internal/wiring"
)

// Remote nodes are reached through the port to their endpoint. Local nodes have no route.
func TestRoutes(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	for _, n := range rigNodes {
		if local := n.endpoint == "m"; local != (r.node.net.ProcessOf(n.id) == 0) {
			t.Errorf("node %d is local: %v, or has a route", n.id, local)
		} else if !local { // a frame for it that arrives here is forwarded
			r.receive("a", r.frame(acceptor1, n.id, paxos.Message{Kind: wire.KindTrimmed}))
			if r.kinds(n.endpoint)[wire.KindTrimmed] != 1 {
				t.Errorf("node %d gets nothing through its port", n.id)
			}
		}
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
	if _, ok := a.ports[0].(*mem.Port); !ok || !a.node.net.IsBehindRing(proposer9) {
		t.Errorf("the port from process to process is a %T", a.ports[0])
	}
	taken := &fakeport.Port{}
	keys := f.Endpoints()
	_, err := Open(Spec{File: f, Nodes: []uint16{uint16(proposer9)}, StateDir: t.TempDir(),
		Core: CoreOfFile, Idle: cluster.IdleYield,
		Links: map[string]dataplane.Port{keys[0].Key: taken}})
	if err == nil || !strings.Contains(err.Error(), "is held by pid") || !taken.Closed {
		t.Errorf("a second process of node %d: %v; the port that was opened before is closed: %v",
			proposer9, err, taken.Closed)
	}
	a.Close()
	b.Close()
	if left, _ := filepath.Glob("/dev/shm/" + wiring.RingPrefix(f.Cluster) + "*"); len(left) > 0 {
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
		ports := map[string]*fakeport.Port{}
		s := Spec{File: f, StateDir: t.TempDir(), Core: CoreOfFile,
			Links: map[string]dataplane.Port{},
			Nodes: []uint16{uint16(acceptor3), uint16(proposer4), uint16(learner5),
				uint16(client6)},
			Client: &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 64, Source: idleSource{}}}
		for _, e := range f.Endpoints() {
			if name := e.Nodes[0].Endpoint; name != "m" {
				ports[name] = &fakeport.Port{}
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
			if !port.Closed && what != "no nodes" && what != "the nodes share no endpoint" {
				// these are found before a port is looked at
				t.Errorf("%s: port %s stays open", what, name)
			}
		}
	}
}

// statusHere is Status of a process that is not run.
func (r *rig) statusHere() (*control.Status, error) {
	s := &control.Status{}
	r.node.readStatus(s, r.spec.File.Endpoints(), r.now)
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
		if got := r.kinds(endpoint)[wire.KindDelete]; got != want {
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
