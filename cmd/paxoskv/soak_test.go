package main

// The soak test runs real processes under faults while clients use all of them. It runs in rounds.
// A round injects a few faults on top of each other, lets the cluster recover, and checks the
// history. At the end a minority is destroyed, and the rest must have everything.
//
// The seed fixes the faults, their victims and the pauses between them. It fixes neither the
// clients' calls nor the timing of the processes.

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

var (
	soakFor = flag.Duration("soak", 2*time.Minute,
		"length of TestLongSoak and TestLongHistories together; 0: each fault once, four histories")
	soakSeed    = flag.Uint64("soak.seed", 0, "seed of the faults; 0: a random one")
	soakFaults  = flag.String("soak.faults", "", "inject only these faults, separated by commas")
	soakProgram = flag.String("soak.program", "", "absolute path of another paxoskv to test")
	soakWait    = flag.Duration("soak.wait", testTimeout, "shorter limit of each wait")
	soakDisks   = flag.Bool("soak.disks", false, "run the tests TestLongDisk… at full length")
)

// Clusters as people deploy them keep every answered write under every kind of fault.
func TestLongSoak(t *testing.T) {
	tier.Long(t)
	seed, p := drawSeed(), plan{faults: *soakFaults, length: *soakFor / 4, large: true}
	if p.length == 0 {
		p.turns = 1
	}
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			s := newSoak(t, seed, size, "")
			s.found(setup{})
			s.run(p)
		})
	}
}

// Replicas are killed and paused in quick succession, often several at once.
func TestLongChaos(t *testing.T) {
	tier.Long(t)
	s := newSoak(t, drawSeed(), 3, "")
	s.found(setup{})
	s.run(plan{faults: quickFaults, turns: 1})
}

// A cluster under load grows to five machines, and moves on to three others. No process restarts,
// and each request goes to a single machine.
func TestLongGrowsAndMoves(t *testing.T) {
	tier.Long(t)
	s := newSoak(t, drawSeed(), 3, "")
	s.provide(8)
	s.found(setup{})
	defer s.startClients()()
	m := append([]*machine{nil}, s.machines...)
	for _, step := range [][2]int{{0, 4}, {0, 5}, {1, 6}, {2, 7}, {3, 8}, {4, 0}, {5, 0}} {
		s.change(m[step[0]], m[step[1]], func() {})
		s.check(s.voters)
		s.say("voters %v", s.voters)
	}
	s.heal()
	s.await("the last voters are logged", func() error {
		said, err := os.ReadFile(filepath.Join(s.logs, "log"))
		logged := strings.Contains(string(said), "the voters are the nodes [6 7 8]")
		return cmp.Or(err, unless(logged, "no node has logged them"))
	})
	s.report()
	s.readBack()
}

// The same holds with a cluster file, and with logs and rings in memory.
func TestLongChaosInMemory(t *testing.T) {
	tier.Long(t)
	s := newSoak(t, drawSeed(), 3, "/dev/shm")
	startThree(t, freePorts(t), s.disks).end() // it has made the cluster
	path := filepath.Join(s.disks, "cluster.toml")
	f, _, err := cluster.Load(path)
	must(t, err)
	t.Cleanup(func() { _ = node.RemoveRings(f.Cluster) })
	s.flags = []string{"--config", path, "--shared-memory"}
	s.run(plan{faults: quickFaults, turns: 5})
}

const (
	quickFaults = "flap,no-quorum,rolling-kill,kill-all"
	soakKeys    = 400 // large values: together they exceed fileLimit
	roundFaults = 4   // maximum in one round
)

func drawSeed() uint64 { return cmp.Or(*soakSeed, 1+rand.Uint64N(1e6)) }

// plan says what a run does at least.
type plan struct {
	faults string  // names, separated by commas; "": all
	own    []fault // to inject instead
	turns  int     // of each fault
	length time.Duration
	large  bool // the state has soakKeys large values
}

// soak is one cluster with its clients. Only the test's goroutine injects faults.
type soak struct {
	t     *testing.T
	plan  plan
	rand  *rand.Rand
	logs  string      // directory that is kept after a failure
	disks string      // directory of the machines' state
	log   *log.Logger // for faults and the output of all processes

	size     int        // number of founders
	machines []*machine // the founders and at least two more
	voters   []*machine
	next     []*machine // the voters after the change that is under way; nil: none is
	flags    []string   // of all machines
	cluster  string     // the id that all voters must report; "": none has reported one yet

	supervised   bool // disks fail, so processes may end with an error, and writes be refused
	unprivileged bool // processes run as nobody

	faults, deck []fault // all of this run, and those that are due before any repeats
	injected     map[string]int
	snapshots    uint64 // a lower bound: a process takes its count with it when it is killed

	clients sync.RWMutex // held for reading during each call, and for writing during a check
	history history
	bulk    bulk
}

// newSoak prepares machines with their state below parent, or beside the logs if that is "".
func newSoak(t *testing.T, seed uint64, size int, parent string) *soak {
	s := &soak{t: t, rand: rand.New(rand.NewPCG(seed, uint64(size))), size: size,
		injected: map[string]int{},
		history:  history{t: t, begun: time.Now(), counted: map[int]bool{}}}
	var err error
	s.logs, err = os.MkdirTemp("", "soak")
	must(t, err)
	s.disks, err = os.MkdirTemp(cmp.Or(parent, s.logs), "disks")
	must(t, err)
	file, err := os.Create(filepath.Join(s.logs, "log"))
	must(t, err)
	s.log = log.New(file, "", log.Lmicroseconds)
	s.provide(size + 2)
	s.voters = slices.Clone(s.machines[:size])
	repeat := fmt.Sprintf("go test -tags long ./cmd/paxoskv -v -timeout 0 -run %s -soak.seed=%d",
		t.Name(), seed)
	flag.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "soak") && f.Name != "soak.seed" {
			repeat += fmt.Sprintf(" -%s=%v", f.Name, f.Value)
		}
	})
	t.Logf("seed %d, log in %s; to repeat:\n%s", seed, file.Name(), repeat)
	t.Cleanup(func() {
		s.kill(s.machines...)
		file.Close()
		if parent != "" {
			os.RemoveAll(s.disks)
		}
		if t.Failed() {
			t.Logf("the evidence is kept in %s; to repeat:\n%s", s.logs, repeat)
		} else {
			os.RemoveAll(s.logs)
		}
	})
	return s
}

// subtest runs a case on the same machines, and kills them afterwards.
func (s *soak) subtest(name string, run func()) bool {
	parent := s.t
	defer func() { s.t, s.history.t = parent, parent }()
	return parent.Run(name, func(t *testing.T) {
		s.t, s.history.t = t, t
		s.log.Print("== ", t.Name())
		defer s.kill(s.machines...)
		run()
	})
}

// run injects faults until the plan is fulfilled.
func (s *soak) run(p plan) {
	s.plan, s.faults = p, p.own
	if p.own == nil {
		s.faults = faultsNamed(s.t, p.faults)
	}
	s.heal()
	if p.large && s.bulk.has == nil {
		s.beginBulk(soakKeys)
	}
	defer s.report()
	stop := s.startClients()
	defer stop()
	end := time.Now().Add(p.length)
	isDue := func(f fault) bool { return s.injected[f.name] < p.turns }
	for round := 1; time.Now().Before(end) || slices.ContainsFunc(s.faults, isDue); round++ {
		s.injectRound()
		s.heal()
		s.check(s.voters)
		s.say("round %d is linearizable; voters %v", round, s.voters)
	}
	s.await("a client has held the lock", func() error {
		s.history.mu.Lock()
		defer s.history.mu.Unlock()
		return unless(s.history.answered.locks > 0, "none has")
	})
	s.readBack()
}

func (s *soak) injectRound() {
	s.deal()
	for range s.rand.IntN(roundFaults) {
		s.injectNext()
	}
}

// deal injects a fault from a shuffled deck, so that a short run has them all.
func (s *soak) deal() {
	if !s.injectNext() {
		s.deck = shuffled(s.rand, s.faults)
		s.injectNext()
	}
}

// injectNext injects the first possible fault of the deck, and reports whether there was one.
func (s *soak) injectNext() bool {
	for i, f := range s.deck {
		if f.possible == nil || f.possible(s) {
			s.deck = slices.Delete(s.deck, i, i+1)
			s.say("%s", f.name)
			s.injected[f.name]++
			f.inject(s)
			s.sleep(f.lasts)
			return true
		}
	}
	return false
}

// check holds the clients back, looks through each of some machines, and checks the history.
func (s *soak) check(machines []*machine) {
	s.clients.Lock()
	defer s.clients.Unlock()
	s.serve(machines...)
	s.awaitVerdict(true, machines...)
	s.history.check(s.logs)
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// readBack kills all, destroys a minority, and reads everything from each of the others.
func (s *soak) readBack() {
	all := shuffled(s.rand, s.voters)
	gone, rest := all[:minority(all)], all[minority(all):]
	s.say("destroying %v, and reading everything from %v", gone, rest)
	if s.plan.large { // the quick tests save the wait of a bare majority
		s.kill(all...)
	}
	s.wipe(gone...)
	s.start(rest...)
	s.check(rest)
	s.clients.Lock()
	defer s.clients.Unlock()
	for _, m := range rest {
		s.readBulk(m)
	}
}

// beginBulk gives the state so many large values.
func (s *soak) beginBulk(keys int) {
	s.bulk = bulk{t: s.t, has: make([]int, keys)}
	s.writeBulk(keys)
}

// writeBulk writes so many large values.
func (s *soak) writeBulk(n int) {
	want := s.bulk.answered + n
	s.through(s.voters[0], "takes large values", func(c *session) bool {
		for before := -1; before < s.bulk.answered && s.bulk.answered < want; {
			before = s.bulk.answered
			s.bulk.write(c)
		}
		return s.bulk.answered >= want
	})
}

// readBulk checks all large values of a machine.
func (s *soak) readBulk(m *machine) {
	key := 0
	s.through(m, "has the large values", func(c *session) bool {
		for key < len(s.bulk.has) && s.bulk.read(c, key) {
			key++
		}
		return key == len(s.bulk.has)
	})
}

// startClients starts two clients for each machine, a rough one, and one for the large values.
func (s *soak) startClients() (stop func()) {
	var done atomic.Bool
	var all sync.WaitGroup
	repeat := func(maxPause time.Duration, call func()) {
		all.Go(func() {
			for ; !done.Load() && !s.t.Failed(); time.Sleep(rand.N(maxPause)) {
				s.clients.RLock()
				call()
				s.clients.RUnlock()
			}
		})
	}
	for _, m := range s.machines {
		for _, plain := range []bool{false, true} {
			c := s.client(m)
			c.plain = plain
			s.t.Cleanup(c.close)
			repeat(4*time.Millisecond, func() {
				s.history.step(c)
				if c.conn == nil {
					time.Sleep(20 * time.Millisecond) // the machine is off
				}
			})
		}
	}
	anyMachine := func() *machine { return s.machines[rand.N(len(s.machines))] }
	repeat(20*time.Millisecond, func() { rough(anyMachine().address) })
	if s.plan.large {
		repeat(10*time.Millisecond, func() {
			c := s.client(anyMachine())
			defer c.close()
			s.bulk.write(c)
		})
	}
	return func() {
		done.Store(true)
		if s.t.Failed() {
			s.saveStatus()
		}
		s.kill(s.machines...) // ends the calls that wait
		all.Wait()
	}
}

func (s *soak) client(m *machine) *session {
	return &session{t: s.t, address: m.address, mayFill: s.plan.large || s.supervised}
}

// serve waits until each of some machines answers reads and a write.
func (s *soak) serve(machines ...*machine) {
	for _, m := range machines {
		s.through(m, "serves", s.history.look)
	}
}

// through repeats calls to a machine until they are done.
func (s *soak) through(m *machine, what string, done func(*session) bool) {
	c := s.client(m)
	defer c.close()
	s.await(fmt.Sprint("node ", m, " ", what), func() error {
		isDone := done(c)
		return unless(isDone, "%s", cmp.Or(c.refusal, "it has refused nothing"))
	})
}

// await polls until try succeeds. It ends the test as soon as a client or a process has failed.
func (s *soak) await(what string, try func() error) {
	began, told := time.Now(), time.Now()
	await(s.t, what, func() bool {
		s.expectAlive()
		if s.t.Failed() {
			s.t.FailNow()
		}
		err := try()
		if err != nil && time.Since(began) > *soakWait {
			s.t.Fatalf("timed out waiting until %s: %v", what, err)
		}
		if err != nil && time.Since(told) > 15*time.Second {
			told = time.Now()
			s.say("waiting until %s: %v", what, err)
		}
		return err == nil
	})
}

func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// sleep sleeps for a random time up to a limit.
func (s *soak) sleep(limit time.Duration) {
	time.Sleep(time.Duration(s.rand.Float64() * float64(limit)))
}

func shuffled[T any](r *rand.Rand, all []T) []T {
	all = slices.Clone(all)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// say reports progress.
func (s *soak) say(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.log.Print("== ", text)
	fmt.Fprintf(s.t.Output(), "%7.1f s  %s\n", s.history.now().Seconds(), text)
}

func (s *soak) report() {
	var counts []string
	for _, f := range s.faults {
		counts = append(counts, fmt.Sprint(f.name, " ", s.injected[f.name]))
	}
	a := s.history.answered
	s.say("faults: %s", strings.Join(counts, ", "))
	s.say("answered: %d reads, %d writes, %d INCRs, %d locks, %d large values (%d MB)", a.reads,
		a.writes, a.counts, a.locks, s.bulk.answered, s.bulk.answered*bulkBytes/1e6)
	s.say("at least %d snapshots were installed", s.snapshots)
}
