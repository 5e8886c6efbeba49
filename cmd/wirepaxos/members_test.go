package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// Nodes of a bed with 3 acceptors, 2 proposers, 2 learners, 1 client and 1 spare acceptor.
const theSpare = 9

// members is what the leader says of the acceptors.
func (b *bed) members() *control.MembersStatus {
	b.t.Helper()
	return b.status(b.leader()).Proposers[0].Members
}

// allVote waits until every acceptor votes.
func (b *bed) allVote(after string) {
	b.t.Helper()
	eventually(b.t, "every acceptor votes after "+after,
		func() bool { return b.members().AllVote() }, b.describe)
}

// sockets are those of the proposers.
func (b *bed) sockets() (paths []string) {
	for _, n := range b.File.Proposers() {
		paths = append(paths, b.nodes[n.ID].Socket)
	}
	return paths
}

// changes runs "admin members" with the sockets of the proposers. It returns what that printed, and
// the longest time without an answer that the client saw meanwhile.
func (b *bed) changes(name string, nodes ...string) (stdout, stderr string, gap time.Duration) {
	b.t.Helper()
	began := dataplane.Now()
	args := append([]string{"members", name}, b.sockets()...)
	status := 0
	eventually(b.t, "the leader hears the acceptors", func() bool {
		status, stdout, stderr = b.admin(append(args, nodes...)...)
		return !strings.Contains(stderr, "does not answer: start it first")
	}, b.describe)
	if status != 0 {
		b.t.Fatalf("%s %v: status %d: %q %q\n%s", name, nodes, status, stdout, stderr, b.describe())
	}
	return stdout, stderr, b.gapSince(began)
}

// gapSince returns the longest time without an answer that the client saw since a moment.
func (b *bed) gapSince(began int64) time.Duration {
	b.t.Helper()
	stalls := bench.StallReport{}
	if err := control.Ask(b.nodes[b.Client].Socket, "stalls", &stalls); err != nil {
		b.t.Fatal(err)
	}
	longest := stalls.Longest(began, dataplane.Now()-began)
	return time.Duration(longest.To - longest.From)
}

func membersConfig(storage cluster.Storage) rig.Config {
	return rig.Config{Transport: cluster.TransportUDP, Storage: storage, Proposers: 2,
		Learners: 2, Spares: 1, LeaderTimeout: steady}
}

func newMembersBed(t *testing.T, storage cluster.Storage) *bed {
	t.Helper()
	b := newBed(t, membersConfig(storage))
	b.startAll()
	b.goesOn("the start")
	return b
}

// A spare takes the place of an acceptor under load, and the machine of that one may go. With
// another acceptor dead too, values need the vote of the spare.
func TestReplaceUnderLoad(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, storage := range []cluster.Storage{cluster.StorageMemory, cluster.StorageWAL} {
		t.Run(string(storage), func(t *testing.T) {
			b := newMembersBed(t, storage)
			for range 2 { // the second time all is done
				out, _, gap := b.changes("replace", "2", "9")
				if want := "epoch 2: acceptors 1, 3, 9 vote; spare: 2\n"; out != want {
					t.Errorf("it printed %q, want %q", out, want)
				}
				t.Logf("the longest time without a value: %v", gap)
			}
			b.kill(2)
			b.goesOn("the death of the acceptor that left")
			b.kill(1)
			b.goesOn("the death of another one")
			b.start(1)
			b.allVote("its return")
			b.agree()
		})
	}
}

// An acceptor leaves, and rejoins in a later epoch. A removal that leaves no acceptor to spare
// gets a warning, unless --force is given.
func TestLongRemoveAndAdd(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newMembersBed(t, cluster.StorageMemory)
	for _, step := range []struct {
		does, node, want string
		warns            bool
	}{
		{"remove", "3", "epoch 2: acceptors 1, 2 vote; spare: 3, 9\n", true},
		{"add", "9", "epoch 3: acceptors 1, 2, 9 vote; spare: 3\n", false},
		{"remove", "--force 9", "epoch 4: acceptors 1, 2 vote; spare: 3, 9\n", false},
		{"add", "9", "epoch 5: acceptors 1, 2, 9 vote; spare: 3\n", false},
		{"add", "3", "epoch 6: acceptors 1, 2, 3, 9 vote\n", false},
	} {
		out, stderr, _ := b.changes(step.does, strings.Fields(step.node)...)
		warns := strings.Contains(stderr, "warning: the cluster stops if it loses one more acceptor")
		if out != step.want || warns != step.warns {
			t.Errorf("%s %s printed %q and %q, want %q", step.does, step.node, out, stderr,
				step.want)
		}
		if step.warns {
			why := b.status(3).Acceptors[0].Why
			if !strings.Contains(why, "`wirepaxos admin members add 3` lets it in again") {
				t.Errorf("acceptor 3 says %q", why)
			}
		}
	}
	b.agree()
}

// A removal that would stop the cluster at once is refused, also with --force.
func TestLongRemoveKeepsAQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newMembersBed(t, cluster.StorageMemory)
	b.allVote("the start")
	b.kill(2)
	eventually(t, "the leader misses acceptor 2",
		func() bool { return b.members().Acceptors[1].State == control.MemberSilent }, b.describe)
	for _, last := range [][]string{{"3"}, {"--force", "3"}} {
		status, _, stderr := b.admin(slices.Concat([]string{"members", "remove"}, b.sockets(),
			last)...)
		if status != 1 || strings.Count(stderr, "\n") != 1 ||
			!strings.Contains(stderr, "would answer, and it takes 2: start the others first") {
			t.Errorf("remove %v: status %d, %q", last, status, stderr)
		}
	}
	b.goesOn("the refusal")
}

// The leader dies while it changes the acceptors: the command goes on with the next one.
func TestLongReplaceWithoutItsLeader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, membersConfig(cluster.StorageMemory))
	b.File.Window = cluster.New().Window // so that the change lasts
	b.rewrite(string(b.File.Encode()))
	b.startAll()
	b.goesOn("the start")
	leader := b.leader()
	args := append([]string{"admin", "members", "replace"}, b.sockets()...)
	p := begin(t, append(args, "2", "9")...)
	eventually(t, "the change begins",
		func() bool { return b.status(leader).Proposers[0].Members.Changing }, b.describe)
	b.kill(leader)
	if status := p.status(); status != 0 ||
		!strings.Contains(p.Stdout.String(), "acceptors 1, 3, 9 vote; ") {
		t.Errorf("status %d: %q %q", status, p.Stdout.String(), p.Stderr.String())
	}
	b.goesOn("the change")
}

// What cannot be is refused in one line, and changes nothing.
func TestMembersRefused(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newMembersBed(t, cluster.StorageMemory)
	leader := b.leader()
	follower := uint16(4 + 5 - leader)
	b.kill(theSpare)
	eventually(t, "the leader misses the spare", func() bool {
		all := b.members().Acceptors
		return all[len(all)-1].State == control.MemberSilent
	}, b.describe)
	for _, c := range []struct {
		at         uint16
		args, want string
	}{
		{leader, "add 9", "acceptor 9 does not answer: start it first"},
		{leader, "add 4", "is proposer, not acceptor: choose from acceptor 1, 2, 3, 9"},
		{leader, "remove 77", "no acceptor 77: choose from acceptor 1, 2, 3, 9"},
		{leader, "remove x", `"x" is no node id`},
		{leader, "replace 1 2", "acceptor 2 votes already"},
		{follower, "add 9", "acceptor 9 does not answer: start it first"}, // the leader's answer
		{1, "replace 1 2", "acceptor 2 votes already"},
	} {
		name, nodes, _ := strings.Cut(c.args, " ")
		args := append([]string{"members", name, b.nodes[c.at].Socket}, strings.Fields(nodes)...)
		status, out, errors := b.admin(args...)
		if status != 1 || out != "" || strings.Count(errors, "\n") != 1 ||
			!strings.Contains(errors, c.want) {
			t.Errorf("%s at node %d: status %d: %q %q, want %q", c.args, c.at, status, out, errors,
				c.want)
		}
	}
	if m := b.members(); m.Epoch != 1 || !m.AllVote() {
		t.Errorf("now %+v", m)
	}
}

// list and status say which acceptor restarted, and that the leader lets it back in; and who is
// silent.
func TestMembersList(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newMembersBed(t, cluster.StorageMemory)
	list := func(flags ...string) string {
		t.Helper()
		args := append([]string{"members", "list"}, b.sockets()...)
		status, out, stderr := b.admin(append(args, flags...)...)
		if status != 0 || stderr != "" {
			t.Fatalf("status %d: %q %q", status, out, stderr)
		}
		return out
	}
	b.kill(1)
	eventually(t, "acceptor 1 is silent",
		func() bool { return strings.Contains(list(), "acceptor 1  is silent: ") }, b.describe)
	if out := list(); !strings.Contains(out, "acceptor 2  votes\n") ||
		!strings.Contains(out, "acceptor 9  has no vote: `wirepaxos admin members add 9`") {
		t.Errorf("list:\n%s", out)
	}
	b.start(1)
	b.tells(b.leader(), "lets acceptor 1 back in")
	b.tells(1, "acceptor 1: votes: membership 2 let it in")
	b.allVote("the return of one")
	m := control.MembersAnswer{}
	if err := json.Unmarshal([]byte(list("--json")), &m); err != nil || !m.Leads || m.Epoch != 2 ||
		len(m.Acceptors) != 4 || m.Acceptors[0].Seat != 2 || !m.Acceptors[0].Votes {
		t.Errorf("%v: %+v", err, m)
	}
	if out := list(); !strings.Contains(out, "acceptor 1  votes, let in by epoch 2\n") {
		t.Errorf("list:\n%s", out)
	}
}

// loseDisk removes all that an acceptor keeps.
func (b *bed) loseDisk(id uint16) {
	b.t.Helper()
	b.loseState(id)
	n, err := b.File.Node(id)
	if err == nil {
		err = os.Remove(filepath.Join(b.state(), fmt.Sprintf("%016x.identity", n.Identity)))
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// An acceptor whose state directory is lost does not take that for its first start. It votes once
// the leader has let it back in: then values need no more than it and one other.
func TestLongStateDirectoryLost(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, storage := range []cluster.Storage{cluster.StorageMemory, cluster.StorageWAL} {
		t.Run(string(storage), func(t *testing.T) {
			b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Storage: storage})
			b.startAll()
			b.goesOn("the start")
			b.kill(1)
			b.loseDisk(1)
			b.start(1)
			b.tells(1, "does not hold identity 0x")
			b.tells(1, "acceptor 1: votes: membership 2 let it in")
			b.allVote("the loss of a state directory")
			b.kill(2)
			b.goesOn("the death of another acceptor")
			b.agree()
		})
	}
}

// A machine that the first cluster file did not name takes the place of another: all processes
// start again with a file that has it, one after the other, and values go on.
func TestLongNewMachine(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Learners: 2, Spares: 1})
	spare := b.nodes[uint16(len(b.File.Nodes))]
	whole := string(b.File.Encode())
	b.rewrite(whole[:strings.LastIndex(whole, "[[node]]")])
	for id := uint16(1); id <= b.Client; id++ {
		b.start(id)
	}
	b.goesOn("the start")

	b.rewrite(whole)
	b.start(spare.Nodes[0])
	for id := b.Client; id > 0; id-- {
		b.stop(id)
		b.start(id)
		b.goesOn("a start with the new file")
		b.allVote("that")
		// Without a disk, the learner that restarts next may have the only copy of the state.
		eventually(t, "both learners count again", func() bool {
			behind := func(l control.LearnerStatus) bool { return l.Behind || l.Watermark == 0 }
			return !slices.ContainsFunc(b.learners(), behind) &&
				len(b.status(b.leader()).Proposers[0].LetGo) == 0
		}, b.describe)
	}
	b.changes("replace", "1", fmt.Sprint(spare.Nodes[0]))
	b.kill(1)
	b.kill(2)
	b.goesOn("the death of two")
	b.agree()
}
