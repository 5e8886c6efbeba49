package node

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
)

// ways is the message table of PROTOCOL.md: who sends a kind, and who receives it.
var ways = []struct {
	kind     paxos.Kind
	flags    uint8
	from, to cluster.Roles
}{
	{wire.KindSubmit, 0, roles("c"), roles("p")},
	{wire.KindBusy, 0, roles("p"), roles("c")},
	{wire.KindPrepare, 0, roles("p"), roles("a")},
	{wire.KindPromise, 0, roles("a"), roles("p")},
	{wire.KindPreempted, 0, roles("a"), roles("p")},
	{wire.KindAccept, 0, roles("p"), roles("al")},
	{wire.KindAccepted, 0, roles("a"), roles("pl")},
	{wire.KindHeartbeat, 0, roles("p"), roles("apl")},
	{wire.KindReply, 0, roles("l"), roles("c")},
	{wire.KindHi, 0, roles("l"), roles("ap")},
	{wire.KindOK, 0, roles("ap"), roles("l")},
	{wire.KindDelete, 0, roles("l"), roles("ap")},
	{wire.KindHi, wire.FlagClient, roles("c"), roles("l")},
	{wire.KindOK, wire.FlagClient, roles("l"), roles("c")},
	{wire.KindDelete, wire.FlagClient, roles("c"), roles("l")},
	{wire.KindRepeat, 0, roles("lp"), roles("a")},
	{wire.KindStored, 0, roles("a"), roles("lp")},
	{wire.KindTrimmed, 0, roles("a"), roles("lp")},
	{wire.KindRefused, 0, roles("a"), roles("p")},
	{wire.KindStateAsk, 0, roles("l"), roles("l")},
	{wire.KindStatePart, 0, roles("l"), roles("l")},
	{18, 0, 0, 0}, // reserved
	{wire.KindSession, 0, roles("l"), roles("c")},
}

// roles parses a set of roles, a letter for each.
func roles(letters string) (set cluster.Roles) {
	for _, letter := range letters {
		set |= map[rune]cluster.Roles{
			'a': cluster.Acceptor, 'p': cluster.Proposer, 'l': cluster.Learner,
			'c': cluster.Client,
		}[letter]
	}
	return set
}

// The remote node and its endpoint, and the local node, of each role.
var (
	remote = map[cluster.Roles]struct {
		id       paxos.NodeID
		endpoint string
	}{
		cluster.Acceptor: {acceptor1, "a"}, cluster.Proposer: {proposer9, "p"},
		cluster.Learner: {learner7, "l"}, cluster.Client: {client8, "c"},
	}
	local = map[cluster.Roles]paxos.NodeID{
		cluster.Acceptor: acceptor3, cluster.Proposer: proposer4, cluster.Learner: learner5,
		cluster.Client: client6,
	}
)

// A message reaches the roles that receive its kind if its sender has a role that may send it. Any
// other message is dropped and counted.
func TestMessageTable(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	for _, way := range ways {
		for sender, from := range remote {
			for taker, to := range local {
				message := paxos.Message{Kind: way.kind, Flags: way.flags,
					Ballot:   wire.MakeBallot(1, proposer9),
					Promised: wire.MakeBallot(2, proposer9)}
				before := r.node.Counters
				taken := r.border(from.endpoint, r.frame(from.id, to, message))[taker]
				allowed := way.from.Has(sender) && way.to.Has(taker)
				dropped := r.node.Counters.Dropped[wire.DropRole] - before.Dropped[wire.DropRole]
				if allowed != (taken == 1) || allowed != (dropped == 0) ||
					r.node.Counters.Messages-before.Messages != uint64(taken) {
					t.Errorf("%v (flags %d) from a %v to a %v: taken %d times, dropped %d times",
						way.kind, way.flags, sender, taker, taken, dropped)
				}
			}
		}
	}
}

// border receives a frame from an endpoint and returns how many messages each role got. No role
// steps.
func (r *rig) border(endpoint string, frame []byte) map[cluster.Roles]int {
	r.t.Helper()
	port := r.ports[endpoint]
	port.In = append(port.In, frame)
	r.node.receive(slices.Index(r.Process.ports, dataplane.Port(port)))
	got := map[cluster.Roles]int{}
	for _, s := range r.node.roles.all {
		got[s.kind] += len(s.inbox)
		s.inbox = s.inbox[:0]
	}
	return got
}

// A node with several roles gets a message once for each of them.
func TestMessageForTwoRolesOfANode(t *testing.T) {
	f := rigFile(t)
	f.Nodes[3].Roles |= f.Nodes[4].Roles // node 4 is proposer and learner
	r := newRig(t, f, "m", nil)
	got := r.border("a", r.frame(acceptor1, proposer4, paxos.Message{Kind: wire.KindAccepted,
		Ballot: wire.MakeBallot(1, proposer4)}))
	if got[cluster.Proposer] != 1 || got[cluster.Learner] != 1 ||
		r.node.Counters.Messages != 1 {
		t.Errorf("it was taken by %v", got)
	}
}

// A bad frame is counted by its reason, and none of its messages is handled.
func TestFramesDropped(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	sound := func() []byte {
		return r.frame(acceptor1, proposer4, paxos.Message{Kind: wire.KindTrimmed, Low: 7})
	}
	spoilt := func(at int, value byte) []byte {
		b := sound()
		b[at] = value
		return b
	}
	foreign := func(header paxos.FrameHeader) []byte {
		b := make([]byte, fakeport.MTU)
		var w paxos.FrameWriter
		w.Start(b, header)
		return b[:w.Finish()]
	}
	header := r.node.header(acceptor1, proposer4)
	with := func(change func(h *paxos.FrameHeader)) []byte {
		h := header
		change(&h)
		return foreign(h)
	}
	for drop, b := range map[paxos.Drop][]byte{
		wire.DropShort:       sound()[:paxos.FrameHeaderSize-1],
		wire.DropMagic:       spoilt(0, 'x'),
		wire.DropVersion:     spoilt(2, 9),
		wire.DropFrameKind:   spoilt(3, 9),
		wire.DropCheck:       spoilt(paxos.FrameHeaderSize+9, 0xee),
		wire.DropCluster:     with(func(h *paxos.FrameHeader) { h.Cluster++ }),
		wire.DropGroup:       with(func(h *paxos.FrameHeader) { h.Group++ }),
		wire.DropSettings:    with(func(h *paxos.FrameHeader) { h.Settings++ }),
		wire.DropSource:      with(func(h *paxos.FrameHeader) { h.Sender = acceptor2 }),
		wire.DropSender:      with(func(h *paxos.FrameHeader) { h.Sender = 40 }),
		wire.DropDestination: with(func(h *paxos.FrameHeader) { h.Destination = 40 }),
		wire.DropRole:        r.frame(acceptor1, client6, paxos.Message{Kind: wire.KindTrimmed}),
	} {
		before := r.node.Counters
		got := r.border("a", b)
		for role, n := range got {
			if n > 0 {
				t.Errorf("%v: the %v got %d messages", drop, role, n)
			}
		}
		if r.node.Counters.Dropped[drop] != before.Dropped[drop]+1 ||
			r.node.Counters.Messages != before.Messages {
			t.Errorf("%v: counted %v", drop, r.node.Counters.Dropped)
		}
	}
}

// A message of a kind that only later versions know costs the frame nothing else. One without a
// sound size ends it.
func TestUnknownKindIsSkipped(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	for size, want := range map[int]int{0: 1, 7: 1, 16: 2, 999: 1} {
		b := make([]byte, fakeport.MTU)
		var w paxos.FrameWriter
		w.Start(b, r.node.header(acceptor1, proposer4))
		m := paxos.Message{Kind: wire.KindTrimmed, Low: 7}
		for range 3 {
			w.Append(&m)
		}
		second := b[paxos.FrameHeaderSize+paxos.EncodedSize(&m):]
		second[0] = 0xfe
		second[2] = byte(size)
		second[3] = byte(size >> 8)
		before := r.node.Counters.Dropped[wire.DropKind]
		got := r.border("a", b[:w.Finish()])[cluster.Proposer]
		dropped := r.node.Counters.Dropped[wire.DropKind] - before
		if got != want || dropped != 1 {
			t.Errorf("unknown message of size %d: %d others arrive, want %d; %d are dropped", size,
				got, want, dropped)
		}
	}
}

// A full inbox drops new messages and counts them.
func TestInboxOverflow(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	s := r.roleOf(learner5, cluster.Learner)
	m := paxos.Message{Kind: wire.KindTrimmed, From: acceptor1, To: learner5}
	for range cap(s.inbox) + 3 {
		r.node.enqueue(&m, paxos.SetOf(learner5), cluster.Learner)
	}
	if len(s.inbox) != cap(s.inbox) || r.node.Counters.InboxFull != 3 {
		t.Errorf("%d messages are in, %d were dropped", len(s.inbox), r.node.Counters.InboxFull)
	}
	r.cycle()
	if len(s.inbox) != 0 {
		t.Errorf("%d messages are still in after a cycle", len(s.inbox))
	}
}

// Equal messages in a row share a frame, and local roles get theirs. Different ones share none.
func TestEqualMessagesShareAFrame(t *testing.T) {
	f := rigFile(t)
	f.Nodes[1].Endpoint = "a"
	r := newRig(t, f, "m", nil)
	s := r.roleOf(proposer4, cluster.Proposer)
	for step, frames := range []int{1, 2} {
		s.out.Reset()
		for i, to := range []paxos.NodeID{acceptor1, acceptor3, acceptor2, learner5} {
			m := s.out.Send(wire.KindAccept, to)
			m.Ballot, m.Instance = wire.MakeBallot(1, proposer4), paxos.Instance(step*i)
		}
		r.node.sendOutbox(s)
		r.node.net.Flush()
		sent, got := len(r.ports["a"].Sent), r.border("l", nil)
		if sent != frames || got[cluster.Acceptor] != 1 || got[cluster.Learner] != 1 {
			t.Errorf("%d frames, want %d; the local roles got %v", sent, frames, got)
		}
		r.ports["a"].Sent = nil
	}
}

// Status shows ignored frames apart from dropped ones.
func TestStatusShowsIgnored(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	r.node.Counters.Ignored = 3
	s, err := r.statusHere()
	if err != nil || s.Border.Ignored != 3 {
		t.Fatalf("%+v, %v", s, err)
	}
	if text, err := json.Marshal(s); err != nil || !strings.Contains(string(text), `"Ignored":3`) {
		t.Errorf("%s, %v", text, err)
	}
}

// The digest covers settings that all nodes must share, and no others.
func TestSettingsCover(t *testing.T) {
	f := rigFile(t)
	before := f.Settings()
	f.MTU, f.Timing.Retry = f.MTU+1, f.Timing.Retry*2
	if f.Settings() != before {
		t.Error("the digest covers what may differ")
	}
	for name, change := range map[string]func(){
		"window": func() { f.Window *= 2 }, "sessions": func() { f.Sessions++ },
		"session_idle": func() { f.SessionIdle++ },
		"max_value":    func() { f.MaxValue++ },
		"first":        func() { f.First++ },
		"acceptors":    func() { f.Nodes[3].Roles |= f.Nodes[0].Roles },
	} {
		was := f.Settings()
		if change(); f.Settings() == was {
			t.Errorf("the digest does not cover %s", name)
		}
	}
}
