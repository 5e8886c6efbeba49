package main

// A history is the life of one cluster under load: it is founded, grows, shrinks to one node and
// leaves all founders behind. After each change of members come ordinary events, one at a time.
// After each event all members must come back by themselves, in one cluster, with every answered
// write.

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
)

// founderCounts is indexed by a history's seed, so that any four seeds in a row have all.
var founderCounts = []int{1, 2, 3, 5}

// A cluster whose members have changed is as safe as one that was just founded. Each history
// grows a cluster, shrinks it to one member, and replaces all founders, with faults in between.
//
// Two limits of the product are left out. An empty founder starts only while an intact member
// answers, since it may found a new cluster if it hears none. Before a recovery the clients pause
// and the survivors catch up, since a recovery may lose the last writes.
func TestLongHistories(t *testing.T) {
	tier.Long(t)
	if *soakFaults != "" {
		t.Skip("-soak.faults chooses among the faults of TestLongSoak")
	}
	end := time.Now().Add(*soakFor / 2)
	tool := systemtest.Program(t, "cmd/wirepaxos")
	first, n := drawSeed(), uint64(len(founderCounts))
	for seed, ran := first, true; ran && (seed < first+n || time.Now().Before(end)); seed++ {
		ran = false // -run may skip it
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ran = true
			l := life{soak: newSoak(t, seed, founderCounts[seed%n], ""), tool: tool, seed: seed}
			if *soakFor != 0 {
				due := max(1, int(first+n-seed)) // the first n share the time that is left
				l.end = time.Now().Add(min(*soakFor/8, time.Until(end)/time.Duration(due)))
			}
			l.live()
		})
	}
}

func mustRun(t *testing.T, program string, args ...string) (said string) {
	t.Helper()
	p := systemtest.Start(t, exec.Command(program, args...))
	must(t, p.Wait())
	return p.Said()
}

// life is a cluster that goes through a history.
type life struct {
	*soak
	seed  uint64
	tool  string    // path of wirepaxos
	end   time.Time // no change begins later; zero: no limit
	other *soak     // see neighbours
}

// events returns the ordinary events. Each finds all voters healthy, and may leave them off.
func (l *life) events() []fault {
	return []fault{
		{"kill", (*soak).killOne, nil, time.Second},
		{"stop", (*soak).stopOne, nil, time.Second},
		{"kill-all", (*soak).killAll, nil, 0},
		{"stop-all", func(s *soak) { s.stop(s.voters...) }, nil, 0},
		{"wipe-minority", (*soak).wipeMinority, (*soak).hasDiskToLose, time.Second},
		{"wipe-and-kill-all", func(s *soak) { s.wipeMinority(); s.kill(s.voters...) },
			(*soak).hasDiskToLose, 0},
		{"recover", func(*soak) { l.forceNewCluster() },
			func(s *soak) bool { return len(s.voters) > 1 }, 0},
		{"try-backup", func(*soak) { l.tryBackup() }, nil, 0},
		{"swap-addresses", func(*soak) { l.swapAddresses() }, (*soak).hasKey, 0},
	}
}

// live takes the cluster to three sizes, with replacements at each, and replaces the last founders.
func (l *life) live() {
	l.faults = l.events()
	l.provide(paxos.MaxAcceptors + 1)
	l.found(setup{noKey: l.rand.IntN(2) == 0, defaultSettings: l.rand.IntN(2) == 0})
	defer l.report()
	defer l.startClients()()
	sizes := []int{1, 2 + l.rand.IntN(3), 3 + l.rand.IntN(paxos.MaxAcceptors-2)}
	for _, size := range shuffled(l.rand, sizes) {
		for len(l.voters) < size && l.hasTime() {
			l.step(nil, l.spare())
		}
		for len(l.voters) > size && l.hasTime() {
			l.step(l.victim(l.voters), nil)
		}
		for size < paxos.MaxAcceptors && l.rand.IntN(2) == 0 && l.hasTime() {
			l.step(l.victim(l.voters), l.spare())
		}
	}
	for slices.ContainsFunc(l.voters, (*machine).isFounder) && l.hasTime() {
		var joins *machine
		if len(l.voters) < paxos.MaxAcceptors { // a replacement needs a free place
			joins = l.spare()
		}
		l.step(l.victim(those(l.voters, (*machine).isFounder)), joins)
	}
	l.readBack()
}

func (l *life) hasTime() bool { return l.end.IsZero() || time.Now().Before(l.end) }

// step changes the members, and checks the cluster after that and after each event.
func (l *life) step(leaves, joins *machine) {
	l.say("%v leaves and %v joins the voters %v", leaves, joins, l.voters)
	l.changeVoters(leaves, joins, func() {})
	if leaves != nil {
		l.awaitRefusal(leaves)
		if l.rand.IntN(2) == 0 {
			l.stop(leaves)
			l.start(leaves)
			l.awaitRefusal(leaves)
		}
		l.retire(leaves)
	}
	l.heal()
	l.check(l.voters)
	events, maxPause := 2, 500*time.Millisecond
	if len(l.voters) == 1 { // it has only restarts, and no peer repairs what it gets wrong at one
		events, maxPause = 6, 2*time.Second
	}
	for range events {
		l.sleep(maxPause) // clients write, and replicas save their state
		l.deal()
		l.heal()
		l.check(l.voters)
	}
}

// awaitRefusal waits until a removed machine is not ready, and refuses even stale reads.
func (s *soak) awaitRefusal(m *machine) {
	c := s.client(m)
	defer c.close()
	s.await(fmt.Sprint("the removed node ", m, " refuses reads"), func() error {
		status, err := m.status()
		reply, _ := c.do("READONLY\r\nGET a")
		return cmp.Or(err, unless(len(status.Unready) > 0, "it says that it is ready"),
			unless(strings.HasPrefix(reply, "-CLUSTERDOWN "), "it answers %q", reply))
	})
}

// victims chooses n voters. Three times out of four the founders come first.
func (s *soak) victims(n int) []*machine {
	all := shuffled(s.rand, s.voters)
	if s.rand.IntN(4) > 0 {
		founders := those(all, (*machine).isFounder)
		all = append(founders, without(all, founders...)...)
	}
	return all[:n]
}

func (s *soak) wipeMinority() {
	lost := s.victims(1 + s.rand.IntN(minority(s.voters)))
	s.say("%v lose their disks", lost)
	s.wipe(lost...)
}

// forceNewCluster destroys the quorum, and follows "A lost quorum with --peers" of the runbook.
// A recovery may lose the last writes. Here the survivors have applied all, so it must lose none.
func (l *life) forceNewCluster() {
	all, tolerated := l.voters, minority(l.voters)
	lost := l.victims(tolerated + 1 + l.rand.IntN(len(all)-tolerated-1))
	l.voters = without(all, lost...)
	l.say("%v lose their disks, and %v survive", lost, l.voters)
	args := []string{"cluster", "recover", "--from",
		filepath.Join(l.oneOf(l.voters).dir, "founded.toml")}
	for _, m := range l.voters {
		args = append(args, "--state", m.dir)
	}
	func() {
		l.clients.Lock()
		defer l.clients.Unlock()
		l.serve(l.voters...)
		l.wipe(lost...)
		l.stop(l.voters...)
	}()
	l.log.Print("-- ", args, ": ", mustRun(l.t, l.tool, args...))
	l.cluster = ""
	l.revive(all...)
	l.serve(all...)
	for _, m := range lost {
		l.request(l.oneOf(l.voters), "0", m.String())()
	}
	l.voters = all
}
