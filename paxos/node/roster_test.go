package node

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/wal"
)

func (s *site) peer(machine int) string {
	return s.address(machine).String()
}

// members repeats a request at one machine until it is complete.
func (s *site) members(at *started, leaves, joins string) (a *control.MembersAnswer) {
	s.t.Helper()
	s.until("the change is complete", func() bool {
		answer, err := at.process.AnswerMembers([]string{leaves, joins})
		a, _ = answer.(*control.MembersAnswer)
		return err == nil && (a.Leads || a.Removed) && a.Refused+a.Waits == ""
	})
	return a
}

// awaitVoters waits until the members are these voters, with these addresses if any are given.
func (s *site) awaitVoters(at *started, want string, machines ...int) {
	s.t.Helper()
	s.until("the members are "+want, func() bool {
		a := s.members(at, "0", "0")
		for i, machine := range machines {
			if a.Acceptors[i].Address != s.peer(machine) {
				return false
			}
		}
		return a.AllVote() && strings.HasSuffix(a.String(), "acceptors "+want+" vote")
	})
}

// submits has a machine submit another value, and waits for the answer.
func (s *site) submits(m *started) {
	s.t.Helper()
	m.process.Inspect(func() {
		m.submitted = false
		m.answered.Store(false)
	})
	m.process.Prompt()
	s.serves(m)
}

// replace replaces a node by a machine, through a member.
func (s *site) replace(at *started, old, machine int, list ...int) *started {
	s.t.Helper()
	if a := s.members(at, fmt.Sprint(old), s.peer(machine)); int(a.Added) != machine {
		s.t.Fatalf("machine %d is node %d of %s", machine, a.Added, a.Peers)
	}
	m := s.start(s.spec(machine, append(list, machine)...), true)
	s.serves(m)
	return m
}

// keyedSite returns a site with a key, and under TestLongRosterWithoutAKey one without.
func keyedSite(t *testing.T) *site {
	s := newSite(t)
	if !tier.IsLong(t) {
		s.writeKey(seal.Keys{seal.NewKey()})
	}
	return s
}

func TestLongRosterWithoutAKey(t *testing.T) {
	tier.Long(t)
	t.Run("EverybodyLearnsOfNewMembers", TestEverybodyLearnsOfNewMembers)
	t.Run("AllMachinesMove", TestAllMachinesMove)
}

// G5: a running client, and a replica that was off, learn of members that they never knew. Removed
// replicas say so. A disaster recovery then finds the present members.
func TestEverybodyLearnsOfNewMembers(t *testing.T) {
	t.Parallel()
	s := keyedSite(t)
	all := s.foundThree()
	c := s.start(s.spec(siteClient, 1, 2, 3), false)
	s.serves(c)
	s.awaitVoters(all[0], "1, 2, 3", 1, 2, 3)
	all[2].stop()
	four := s.replace(all[1], 1, 4, 1, 2)
	s.says(all[0], "node 1 was removed")
	five := s.replace(four, 2, 5, 2, 4)
	s.says(all[1], "node 2 was removed")
	all[0].stop()
	all[1].stop()
	s.submits(c)
	three := s.start(s.spec(3, 1, 2, 3), true)
	s.serves(three)
	s.awaitVoters(three, "3, 4, 5", 3, 4, 5)
	s.recoverMembers(four, five, three)
}

// recoverMembers stops all machines, and begins anew from the directories of the first two.
func (s *site) recoverMembers(all ...*started) {
	path := filepath.Join(all[0].spec.StateDir, "founded.toml")
	var f *cluster.File
	s.until("the file has the members", func() bool {
		f, _, _ = cluster.Load(path)
		return f != nil && len(f.Retired) == 2
	})
	for _, m := range all {
		m.stop()
	}
	err := BeginAnew(f, 77, []string{all[0].spec.StateDir, all[1].spec.StateDir}, io.Discard)
	if err != nil {
		s.t.Fatal(err)
	}
	four, five := s.start(s.spec(4, 3, 4, 5), true), s.start(s.spec(5, 3, 4, 5), true)
	s.serves(four, five)
	s.wipe(all[2])
	spare := s.start(s.spec(3, 3, 4, 5), true)
	s.serves(spare)
	if why := s.status(spare).Acceptors[0].Why; !strings.Contains(why, "members add 3") {
		s.t.Errorf("the spare says %q", why)
	}
	s.members(five, "3", "0")
	s.awaitVoters(five, "4, 5", 4, 5)
}

// hasRecorded reports whether a node has a roster with a member, and has written it to disk.
func (m *started) hasRecorded(member paxos.NodeID) bool {
	v := m.process.node.roster.View()
	files, _ := filepath.Glob(filepath.Join(m.spec.StateDir, "*.state-2"))
	return v.Has(member) && slices.ContainsFunc(files, func(path string) bool {
		text, _ := os.ReadFile(path) // the next call reads it again
		return strings.Contains(string(text), strconv.Quote(string(v.File().Charter)))
	})
}

// G4: all machines come back with each other's addresses, and the roster follows.
func TestAllMachinesMove(t *testing.T) {
	t.Parallel()
	s := keyedSite(t)
	all := s.foundThree()
	for _, m := range all {
		s.until("the roster is on disk", func() bool { return m.hasRecorded(1) })
	}
	for _, m := range all {
		m.stop()
	}
	for i := range all {
		spec := s.spec(i+2, 4, 2, 3)
		spec.StateDir = s.dir(i + 1)
		all[i] = s.start(spec, true)
	}
	s.serves(all...)
	s.awaitVoters(all[0], "1, 2, 3", 2, 3, 4)
}

// G6: a machine waits until it is added, unless it has Join. That also brings back one that was
// removed, but only at its start.
func TestJoin(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.writeKey(seal.Keys{seal.NewKey()})
	all := s.foundThree()
	spec := s.spec(4, 1, 2, 3, 4)
	m := s.start(spec, true)
	s.says(m, "members add "+s.peer(4))
	spec.Join = true
	for range 2 {
		m.stop()
		m = s.start(spec, true)
		s.serves(m)
		s.awaitVoters(all[1], "1, 2, 3, 4")
		s.until("it knows that it is a member", func() (joins bool) {
			m.process.Inspect(func() {
				joins = reflect.ValueOf(m.process.node.roster).Elem().FieldByName("joins").Bool()
			})
			return !joins
		})
		m.said.Store("") // its second start has warned of the first removal
		if a := s.members(m, s.peer(4), "0"); a.Leads && len(a.Acceptors) != 3 {
			t.Errorf("after the removal: %v", a)
		}
		s.says(m, "node 4 was removed")
		s.awaitVoters(all[1], "1, 2, 3")
		if unready := s.status(m).Unready; len(unready) != 1 {
			t.Errorf("the removed node says %q", unready)
		}
	}
}

// G6: a removed founder that starts empty stays out, although the members' lists still have it.
func TestStaleListBringsNobodyBack(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.foundThree()
	s.awaitVoters(all[0], "1, 2, 3", 1, 2, 3)
	s.members(all[0], "3", "0")
	s.awaitVoters(all[0], "1, 2")
	s.wipe(all[2])
	s.says(s.start(s.spec(3, 1, 2, 3), false), "does not list this node")
	s.awaitVoters(all[0], "1, 2")
}

// A leader that has to catch up first would hold up all writes.
func TestHandoverWaitsForItsTarget(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.foundThree()
	s.awaitVoters(all[0], "1, 2, 3", 1, 2, 3)
	all[2].stop()
	s.submits(all[0])
	s.until("a node that is behind is refused", func() bool {
		_, err := all[0].process.AnswerHandover([]string{"3"})
		return err != nil && strings.Contains(err.Error(), "instances behind")
	})
	s.serves(s.start(s.spec(3, 1, 2, 3), true))
	s.until("it leads once it has caught up", func() bool {
		_, _ = all[0].process.AnswerHandover([]string{"3"})
		return s.members(all[0], "0", "0").Node == 3
	})
}

// A follower passes requests on to the leader, and its refusals back.
func TestAdminAtAFollower(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.foundThree()
	s.awaitVoters(all[0], "1, 2, 3", 1, 2, 3)
	follower := func() *started { return all[s.members(all[0], "0", "0").Node%3] }
	s.until("a handover succeeds", func() bool {
		m := follower()
		answer, err := m.process.AnswerHandover([]string{fmt.Sprint(m.spec.Nodes[0])})
		return err == nil && uint16(answer.(*control.Handover).To) == m.spec.Nodes[0]
	})
	for id := 10; id < 10+paxos.MaxAcceptors-3; id++ {
		a := s.members(follower(), "0", fmt.Sprintf("%d=127.0.1.%[1]d:%d", id, s.port))
		h := s.status(all[a.Node-1]).Health
		if h.Verdict == control.Well || h.Members[len(h.Members)-1].ID != a.Added {
			t.Errorf("node %d was added, and never heard: %+v", id, h)
		}
	}
	for _, c := range [][3]string{{"9", "0", "node 9 is no member"},
		{"0", "02:00:00:00:00:01", "not an address of this cluster's kind"},
		{"0", "a,b", "nor one address"}, {"0", "2=kv9", "node 2 is " + s.peer(2)},
		{"0", "kv9", "7 members, which is the limit"}} {
		s.refuses(follower(), c[0], c[1], c[2])
	}
}

// A request counts only from a server, and only for this incarnation of the receiver.
func TestAdminRequestsAreNotReplayed(t *testing.T) {
	n := newInternet(t, 1, true, cluster.LinkUDP4).startAll()[1].node
	n.admin.open(false)
	own := uint64(n.Incarnation())
	for _, m := range []paxos.Message{{From: 4, Sequence: own}, {From: 2, Sequence: own - 1},
		{From: 3, Sequence: own}} {
		n.takeAdmin(&m)
	}
	if len(n.admin.requests) != 1 || (<-n.admin.requests).from != 3 {
		t.Error("a request of a client, or to an earlier start, is taken")
	}
}

// A running node asks and answers questions on its loop, so that allocates nothing.
func TestQuestionsAllocateNothing(t *testing.T) {
	s, keys := newSite(t), seal.Keys{seal.NewKey()}
	s.writeKey(keys)
	all := s.foundThree()
	for _, m := range all {
		m.stop()
	}
	p, err := Open(all[0].spec)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	n, buffer := p.node, make([]byte, bootstrap.FrameSize)
	// Its log may have a later roster, whose view would allocate.
	n.disk.startWrite = func(*wal.Work) {}
	other, guard := s.listen(2), seal.New(seal.Config{Keys: keys})
	allocs := testing.AllocsPerRun(100, func() {
		n.now += 1e9 // the next round of questions is due
		n.roster.Tick(n.now, false)
		_, err := other.Read(buffer)
		h, _, _ := bootstrap.Read(buffer, 1, guard)
		for _, h := range [...]bootstrap.Header{{Group: 1, From: 2}, h.Reply()} {
			frame := bootstrap.Write(buffer, h, all[1].spec.File.Charter, guard)
			if err == nil {
				_, err = other.WriteToUDPAddrPort(frame, s.address(1))
			}
			for err == nil && n.receive(0) == 0 {
			}
			n.net.Flush()
		}
		if _, failed := other.Read(buffer); err != nil || failed != nil { // its answer
			t.Fatal(err, failed)
		}
	})
	if sent := p.ports[0].Counters().TxFrames; allocs != 0 || sent < 300 {
		t.Errorf("%v allocations a round, and %d frames in all", allocs, sent)
	}
}
