package roster

import (
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/node/internal/transport"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/wal"
)

// peer1 is the tracker of replica 1 of a cluster that has bootstrapped itself, without roles.
type peer1 struct {
	*Tracker
	port *fakeport.Roamer
	own  bootstrap.Status
}

// newPeer1 starts the first of some founders, which have the addresses 1, 2 and so on.
func newPeer1(t *testing.T, founders uint16, keys seal.Keys, fenced bool) *peer1 {
	p := &peer1{port: &fakeport.Roamer{Addrs: make([]dataplane.Addr, founders+1)}}
	var list []string
	for id := uint16(1); id <= founders; id++ {
		list = append(list, fakeport.Addr(id).String())
	}
	given, err := cluster.FromPeers(strings.Join(list, ","))
	must(t, err)
	charter, err := config.Charter(given)
	must(t, err)
	p.own = bootstrap.Status{Phase: bootstrap.Begun, ID: 1, Identity: 1, Charter: charter}
	p.own.Cluster, p.own.Servers = 5, slices.Clone(charter.Servers)
	for i := range p.own.Servers {
		p.own.Servers[i].Identity = uint64(i + 1)
	}
	p.own.Origin = originAt(t, 5)
	f, err := config.Complete(given, charter, p.own)
	must(t, err)
	f.Charter = p.own.Encode()
	ways := map[string]transport.Way{}
	for _, e := range f.Endpoints() {
		if id := e.Nodes[0].ID; id > 1 && id <= founders {
			ways[e.Key] = transport.Way{Peer: dataplane.Peer(id)}
			p.port.Addrs[id] = fakeport.Addr(id)
		}
	}
	state, err := statedir.OpenState(t.TempDir(), f.Cluster, f.Group, 1)
	must(t, err)
	t.Cleanup(func() { state.Close() })
	draw := func() uint64 { return nonce }
	c := Config{File: f, Node: 1, State: state, Keyed: keys != nil, Draw: draw,
		Learner: paxos.NewLearner(config.Learner(f, 1, fakeport.MTU), 0), Warn: t.Logf,
		Start: func(w *wal.Work) { _ = w.Do() }, Voters: func() int { return int(founders) },
		Net: transport.New(transport.Config{File: f, Nodes: []uint16{1}, Ways: ways, Keys: keys,
			Ports: []dataplane.Port{p.port}, MTU: fakeport.MTU, Links: new(link.Table),
			Counters: new(control.Counters), Draw: draw, Logs: new(noLogs)})}
	if fenced {
		c.Fence = bootstrap.NewFence(p.own, draw)
	}
	p.Tracker, err = New(c)
	must(t, err)
	p.tick()
	return p
}

const nonce = 5

// originAt returns the origin of a cluster that node 1 has founded alone.
func originAt(t *testing.T, cluster uint64) bootstrap.Origin {
	address := fakeport.Addr(1).String()
	f, err := bootstrap.New(bootstrap.Config{Address: address, Draw: func() uint64 { return 1 },
		List: bootstrap.Charter{Servers: []bootstrap.Server{{ID: 1, Address: address}}},
		Now:  func() uint64 { return 0 }, Permitted: true}, nil)
	must(t, err)
	o := f.Status().Origin
	o.Root = cluster
	return o
}

// otherCluster returns the answer of node 2 of cluster 77, which has node 1's address too.
func otherCluster(origin bootstrap.Origin) bootstrap.Status {
	s := bootstrap.Status{Phase: bootstrap.Begun, Identity: 7,
		Charter: bootstrap.Charter{Cluster: 77, Origin: origin}}.
		Adopt(wire.Roster{Version: 3, Replicas: []wire.Replica{
			{Node: 1, Since: 1, Address: fakeport.Addr(1).String()},
			{Node: 2, Since: 2, Address: fakeport.Addr(2).String()}}})
	s.ID = 2
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tick lets the tracker prepare a view and enter it.
func (p *peer1) tick() {
	p.Tick(1, false)
	p.Advance(1)
}

// hear passes a frame through the transport to the tracker.
func (p *peer1) hear(h bootstrap.Header, s bootstrap.Status, g *seal.Guard, from dataplane.Addr) {
	h.Group, h.Nonce = 1, nonce
	p.port.Inject(bootstrap.Write(make([]byte, bootstrap.FrameSize), h, s.Encode(), g), from)
	in := new(transport.Input)
	if p.net.Poll(0) == 1 && p.net.NextFrame(in) == transport.Bootstrap {
		p.Receive(1, in)
	}
	p.tick()
}

// F8: without a key no host on the Internet can stop a node.
func TestClaimFromAPublicAddressNeedsAKey(t *testing.T) {
	p := newPeer1(t, 1, nil, false)
	answer := otherCluster(originAt(t, 77))
	claimedFrom := func(ip string) bool {
		p.hear(bootstrap.Header{Answer: true, Leadership: bootstrap.Led}, answer, nil,
			dataplane.Addr{IP: netip.MustParseAddrPort(ip)})
		return p.View().IsClaimed()
	}
	if claimedFrom("192.0.2.2:7471") || !claimedFrom("10.0.0.2:7471") {
		t.Error("want a claim from the private address alone")
	}
}

// F9: a node beside a copy of its cluster serves, warns while it hears the copy, and logs it once.
func TestConflictIsOnlyAWarning(t *testing.T) {
	p, logged := newPeer1(t, 1, nil, false), 0
	p.config.Warn = func(string, ...any) { logged++ }
	for range 3 {
		p.hear(bootstrap.Header{Answer: true, Leadership: bootstrap.Led},
			otherCluster(originAt(t, 5)), nil,
			dataplane.Addr{IP: netip.MustParseAddrPort("10.0.0.2:7471")})
	}
	if p.View().IsClaimed() || logged != 1 || p.Conflict(2) == "" || p.Conflict(9e9) != "" {
		t.Errorf("claimed: %v; %d lines; warning %q", p.View().IsClaimed(), logged, p.Conflict(2))
	}
}

// F8: a node stops once a peer has found that their cluster is a second one.
func TestClaimSpreads(t *testing.T) {
	p := newPeer1(t, 2, nil, false)
	peer := p.own
	peer.ID = 2
	p.hear(bootstrap.Header{Answer: true, Leadership: bootstrap.Claimed}, peer, nil,
		fakeport.Addr(2))
	if !p.View().IsClaimed() {
		t.Error("the node goes on")
	}
}

// F8: a start checks the marks of release 0.5.0 again, and obeys all others.
func TestOldMarkIsChecked(t *testing.T) {
	p := newPeer1(t, 1, nil, false)
	for name, c := range map[string]struct {
		mark  string
		stops bool
	}{
		"a true claim":      {string(otherCluster(originAt(t, 77)).Encode()), true},
		"a drill":           {string(otherCluster(bootstrap.Origin{}).Encode()), false},
		"a peer's word":     {string(p.own.Encode()), false},
		"the same, checked": {string(p.own.Encode()) + byOrigin, true},
		"damage":            {"found", true},
	} {
		must(t, p.config.State.Replace(claimEnding, func(w io.Writer) error {
			_, err := io.WriteString(w, c.mark)
			return err
		}))
		v, err := p.View().withKeptClaim(p.config.State, t.Logf)
		if err != nil || v.IsClaimed() != c.stops {
			t.Errorf("%s: %v, %v", name, v.Exclusion(), err)
		}
	}
}

// Only answers under the cluster's key close the fence.
func TestFenceNeedsTheKey(t *testing.T) {
	keys := seal.Keys{seal.NewKey()}
	p, own := newPeer1(t, 2, keys, true), seal.New(seal.Config{Keys: keys})
	rival, fence := p.own, p.config.Fence
	rival.ID = 2
	rival.Identity = 9
	rival.Cluster = 0xf
	rival.Settings = []string{"first=9"}
	rival.Servers = slices.Clone(rival.Servers)
	rival.Servers[0].Identity, rival.Servers[1].Identity = 0, 9 // recovered from the second disk
	other := seal.New(seal.Config{Keys: seal.Keys{seal.NewKey()}})
	for _, g := range []*seal.Guard{nil, other, own} {
		p.hear(bootstrap.Header{Answer: true, From: 2}, rival, g, fakeport.Addr(2))
		fence.Tick(1, 1, func(bootstrap.Header) {})
		if (fence.Rival() != 0) != (g == own) {
			t.Errorf("the cluster's key: %t, rival: %d", g == own, fence.Rival())
		}
	}
}

// G5: a removed node that asks once in a round gets only the question of F8. Its answer to that
// must bring it the news.
func TestFormerMemberIsToldOfTheRoster(t *testing.T) {
	keys := seal.Keys{seal.NewKey()}
	p, g := newPeer1(t, 2, keys, false), seal.New(seal.Config{Keys: keys})
	alone := p.own.Adopt(wire.Roster{Version: 4,
		Replicas: []wire.Replica{{Node: 1, Since: 1, Address: fakeport.Addr(1).String()}}})
	p.hear(bootstrap.Header{Answer: true, Roster: 4}, alone, g, fakeport.Addr(2))
	p.port.Sent = nil
	former := p.own
	former.ID = 2
	p.hear(bootstrap.Header{Answer: true, From: 2, Roster: 3}, former, g, fakeport.Addr(9))
	if len(p.port.Sent) != 1 {
		t.Fatalf("it sends %d frames", len(p.port.Sent))
	}
	if h, _, _ := bootstrap.Read(p.port.Sent[0], 1, g); h.Answer || h.Roster != 4 {
		t.Errorf("it sends %+v", h)
	}
}

// A later roster in an answer changes the view and the routes. An earlier one changes nothing.
func TestOnlyALaterRosterIsFollowed(t *testing.T) {
	p := newPeer1(t, 3, nil, false)
	for _, c := range []struct {
		version uint32
		second  paxos.NodeID // the replica beside node 1
		want    paxos.NodeID
	}{{4, 2, 2}, {3, 3, 2}, {5, 3, 3}} {
		s := p.own.Adopt(wire.Roster{Version: c.version, Replicas: []wire.Replica{
			{Node: 1, Since: 1, Address: fakeport.Addr(1).String()},
			{Node: c.second, Since: 1, Address: fakeport.Addr(uint16(c.second)).String()}}})
		s.ID = uint16(c.second)
		p.hear(bootstrap.Header{Answer: true, Roster: c.version}, s, nil, fakeport.Addr(s.ID))
		for id := paxos.NodeID(2); id <= 3; id++ {
			want := id == c.want
			if p.View().Has(id) != want || (p.net.ProcessOf(id) != 0) != want {
				t.Errorf("after version %d: node %d is a member and has a route: want %v",
					c.version, id, want)
			}
		}
	}
}

// hearMember passes an ordinary frame of a member to the transport.
func (p *peer1) hearMember(id paxos.NodeID, from dataplane.Addr) {
	var w paxos.FrameWriter
	frame := make([]byte, fakeport.MTU)
	w.Start(frame, paxos.FrameHeader{Cluster: 5, Group: 1, Sender: id, Destination: 1,
		Incarnation: 1, Settings: wire.Settings(p.config.File.Settings())})
	w.Append(&paxos.Message{Kind: wire.KindPath})
	p.port.Inject(frame[:w.Finish()], from)
	p.net.Poll(0)
	p.net.NextFrame(new(transport.Input))
	p.net.Flush()
}

// H6: without a key, a node follows a member to another port of its address, once challenges to
// the listed port go unanswered.
func TestFollowsATranslatedPort(t *testing.T) {
	for _, c := range []struct {
		source, own    string // of node 2: in its frames, and by its list
		now            paxos.Time
		challenges     int
		asked, follows bool
	}{
		{"10.0.0.2:999", "10.0.0.2:7471", 60e9, 3, true, true},
		{"10.0.0.2:999", "10.0.0.2:7471", 60e9, 1, true, false},
		{"10.0.0.2:999", "10.0.0.2:999", 60e9, 3, true, false},
		{"10.0.0.9:999", "10.0.0.2:7471", 60e9, 3, false, false},
		{"10.0.0.2:999", "10.0.0.2:7471", 1, 0, false, false},
	} {
		p := newPeer1(t, 2, nil, false)
		p.hearMember(2, fakeport.Addr(2))
		peer, source := p.own, dataplane.Addr{IP: netip.MustParseAddrPort(c.source)}
		for i := range paxos.Time(c.challenges) {
			p.net.SetNow(c.now - 3e9 + i*1e9)
			p.hearMember(2, source)
		}
		p.port.Take(func([]byte, dataplane.Addr) {})
		p.net.SetNow(c.now)
		peer.ID, peer.Servers = 2, slices.Clone(peer.Servers)
		peer.Servers[1].Address = c.own
		var answers []bool
		for range 2 {
			p.hear(bootstrap.Header{From: 2, To: 1}, peer, nil, source)
		}
		p.port.Take(func(frame []byte, at dataplane.Addr) {
			if h, _, _ := bootstrap.Read(frame, 1, nil); at == source {
				answers = append(answers, h.Answer)
			}
		})
		p.hear(bootstrap.Header{Answer: true, From: 2, To: 1}, peer, nil, source)
		if c.asked != slices.Equal(answers, []bool{false, true}) || (!c.asked && answers != nil) ||
			c.follows != (p.port.Addrs[2] == source) {
			t.Errorf("%+v: answers: %v; node 2 is at %v", c, answers, p.port.Addrs[2])
		}
	}
}

// noLogs is the transport.Logs of a node that has heard no vote.
type noLogs struct{ heard group.Positions }

func (l *noLogs) Witness(paxos.NodeID) *group.Positions  { return &l.heard }
func (l *noLogs) Prove(paxos.NodeID, uint64) group.Proof { return group.Proof{} }
func (l *noLogs) Asked(paxos.NodeID, bool)               {}
