package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// fault is something that goes wrong in the soak test. It may find machines off, paused or without
// their disks, and may leave them so until the round ends. It calls lose before it harms a disk.
// Its choices depend only on soak.rand and on earlier faults, so that a seed repeats them.
type fault struct {
	name     string
	inject   func(*soak)
	possible func(*soak) bool // whether it stays within the promise now; nil: always
	lasts    time.Duration    // maximum pause after it
}

// absence is long enough for the leader to evict a replica, which then has to catch up.
const absence = 3 * time.Second

var faults = []fault{
	{"kill", (*soak).killOne, nil, absence},
	{"stop", (*soak).stopOne, nil, time.Second},
	{"pause", func(s *soak) { s.pause(s.victim(s.voters)) }, nil, absence},
	{"kill-all", (*soak).killAll, nil, 300 * time.Millisecond},
	{"rolling-kill", (*soak).rollingKill, nil, 0},
	{"flap", (*soak).flap, nil, 0},
	{"no-quorum", (*soak).noQuorum, nil, 0},
	{"bare-majority", (*soak).bareMajority, nil, time.Second},
	{"power-cut", (*soak).powerCut, nil, 0},
	{"cut-in-maintenance", (*soak).cutInMaintenance, nil, 0},
	{"wipe", (*soak).wipeOne, (*soak).hasDiskToLose, time.Second},
	{"wipe-in-turn", (*soak).wipeInTurn, nil, time.Second},
	{"wipe-ahead", (*soak).wipeAhead, nil, 0},
	{"damage-votes", damage(segments, lastVotes), (*soak).hasDiskToLose, time.Second},
	{"damage-log", damage(segments, inLog), (*soak).hasDiskToLose, time.Second},
	{"damage-all", (*soak).damageAll, nil, 0},
	{"damage-checkpoint", damage("*.checkpoint", anywhere), (*soak).hasDiskToLose, time.Second},
	{"damage-record", damage("*.state-[12]", anywhere), (*soak).hasDiskToLose, time.Second},
	{"add", (*soak).add, func(s *soak) bool { return len(s.voters) <= s.size }, 0},
	{"remove", (*soak).remove, func(s *soak) bool { return len(s.voters) > s.size }, 0},
	{"replace", (*soak).replace, nil, 0},
	{"move", (*soak).move, nil, 0},
}

// faultsNamed returns the faults of a list with commas, or all for "".
func faultsNamed(t *testing.T, names string) (some []fault) {
	if names == "" {
		return faults
	}
	for _, name := range slices.Compact(slices.Sorted(strings.SplitSeq(names, ","))) {
		i := slices.IndexFunc(faults, func(f fault) bool { return f.name == name })
		if i < 0 {
			t.Fatalf("there is no fault %q: see the table in soakfaults_test.go", name)
		}
		some = append(some, faults[i])
	}
	if strings.Contains(names, "add") != strings.Contains(names, "remove") {
		t.Fatal("the faults add and remove take turns: choose both")
	}
	return some
}

func (s *soak) oneOf(machines []*machine) *machine { return machines[s.rand.IntN(len(machines))] }

// victim chooses a machine. Half of the time it asks the leader to hand over to it: a seed would
// not repeat the choice of whichever machine leads.
func (s *soak) victim(among []*machine) *machine {
	m := s.oneOf(among)
	if s.rand.IntN(2) == 0 && m.runs() {
		s.log.Print("-- hand over to ", m)
		for _, socket := range socketsOf(those(s.voters, (*machine).runs)) {
			_ = control.Ask(socket, "handover "+m.String(), new(control.Handover)) // if it leads
		}
	}
	return m
}

func (s *soak) stopOne() { s.stop(s.victim(s.voters)) }
func (s *soak) killOne() { s.kill(s.victim(s.voters)) }

func (s *soak) killAll() {
	s.kill(s.machines...)
	for _, m := range shuffled(s.rand, s.voters) {
		s.start(m)
		s.sleep(100 * time.Millisecond)
	}
}

// rollingKill restarts one replica after the other, and reads from it as early as it answers.
func (s *soak) rollingKill() {
	s.start(s.voters...)
	for _, m := range s.voters {
		s.kill(m)
		s.start(m)
		s.serve(m)
	}
}

// flap pauses and restarts replicas in quick succession. It usually waits for the last one, so that
// clients keep a quorum. Otherwise several are down at once, or die while they start.
func (s *soak) flap() {
	const moment = 100 * time.Millisecond
	s.start(s.voters...)
	for range 6 {
		m := s.oneOf(s.voters)
		if s.rand.IntN(2) == 0 {
			s.pause(s.oneOf(s.voters))
		}
		s.sleep(moment)
		s.kill(m)
		s.start(s.voters...)
		if s.rand.IntN(3) > 0 {
			s.serve(m)
		}
	}
}

// noQuorum pauses a majority. Clients of another replica must not wait forever.
func (s *soak) noQuorum() {
	all := shuffled(s.rand, s.voters)
	s.start(all...)
	s.serve(all[0])
	s.pause(all[minority(all):]...)
	var lonely sync.WaitGroup
	for range 20 {
		lonely.Go(func() {
			c := s.client(all[0])
			defer c.close()
			s.history.count(c)
		})
	}
	lonely.Wait()
	s.awaitVerdict(false, all[0])
	s.start(all...)
}

// bareMajority leaves only a majority running, whose disks are intact. It must serve.
func (s *soak) bareMajority() {
	intact := without(s.voters, those(s.voters, (*machine).isLost)...)
	rest := shuffled(s.rand, intact)[:len(s.voters)-minority(s.voters)]
	s.kill(without(s.voters, rest...)...)
	s.start(rest...)
	s.serve(rest...)
	s.awaitVerdict(true, rest...)
}

// disksToLose returns the voters with an intact disk of which any one may lose it.
func (s *soak) disksToLose() []*machine {
	return those(s.voters, func(m *machine) bool { return !m.lost && s.mayLose(m) })
}

func (s *soak) hasDiskToLose() bool { return len(s.disksToLose()) > 0 }

func (s *soak) wipeOne() {
	m := s.victim(s.disksToLose())
	s.wipe(m)
	if s.rand.IntN(2) == 0 {
		s.start(m)
	}
}

// wipeInTurn wipes all disks, a minority at a time, each as soon as the cluster allows it.
func (s *soak) wipeInTurn() {
	for some := range slices.Chunk(shuffled(s.rand, s.voters), minority(s.voters)) {
		s.heal()
		s.wipe(some...)
	}
}

// wipeAhead lets a minority go on with the vote of a replica that cannot save the state, and then
// destroys that minority.
func (s *soak) wipeAhead() {
	s.heal()
	all, n := shuffled(s.rand, s.voters), minority(s.voters)
	ahead, absent, behind := all[:n], all[n:2*n], all[2*n]
	s.kill(behind)
	s.serve(ahead[0])
	missed := s.awaitTrim(ahead[0], 0).Learners[0].Watermark
	for _, m := range without(all, behind) {
		s.awaitTrim(m, missed)
	}
	s.kill(absent...)
	s.start(behind)
	s.blockCheckpoints(behind)
	s.awaitTrim(behind, missed) // it hears a leader
	time.Sleep(2 * absence)     // clients may get answers, or wait
	s.wipe(ahead...)
	s.kill(behind)
	s.bareMajority()
}

// awaitTrim waits until a machine's acceptor has trimmed an instance, and returns its status.
func (s *soak) awaitTrim(m *machine, i paxos.Instance) (status control.Status) {
	s.await(fmt.Sprintf("node %v has trimmed instance %d", m, i), func() (err error) {
		status, err = m.status()
		if err != nil {
			return err
		}
		low := status.Acceptors[0].Low
		return unless(low > i, "its low watermark is %d", low)
	})
	return status
}

// extent is a part of a file.
type extent struct {
	path         string
	offset, size int
}

// damage returns a fault that flips one bit in the files that match a pattern, in one of the
// extents that find returns, and starts the replica again.
func damage(pattern string, find func(t *testing.T, paths []string) []extent) func(*soak) {
	return func(s *soak) {
		m := s.victim(s.disksToLose())
		var extents []extent
		s.await(fmt.Sprint("node ", m, " has data in ", pattern), func() error {
			s.lose(m)
			paths, err := filepath.Glob(filepath.Join(m.dir, pattern))
			must(s.t, err)
			extents = find(s.t, paths)
			if len(extents) == 0 { // it is too new
				off := without(s.voters, those(s.voters, (*machine).runs)...)
				s.start(off...)
				time.Sleep(absence)
				s.kill(off...)
			}
			return unless(len(extents) > 0, "it has none")
		})
		s.flip(extents)
		s.start(m)
	}
}

// flip flips a bit in one of some extents.
func (s *soak) flip(extents []extent) {
	e := extents[s.rand.Int()%len(extents)]
	at := e.offset + s.rand.Int()%e.size
	s.log.Printf("-- flip a bit at %d of %s", at, e.path)
	file, err := os.OpenFile(e.path, os.O_RDWR, 0)
	must(s.t, err)
	defer file.Close()
	var b [1]byte
	_, err = file.ReadAt(b[:], int64(at))
	must(s.t, err)
	b[0] ^= 1 << s.rand.IntN(8)
	_, err = file.WriteAt(b[:], int64(at))
	must(s.t, err)
}

// damageAll kills all replicas, and gives each a hole in another part of its trimmed log.
func (s *soak) damageAll() {
	s.heal()
	time.Sleep(time.Second) // clients write
	s.kill(s.machines...)
	for k, m := range s.voters {
		paths, err := filepath.Glob(filepath.Join(m.dir, segments))
		must(s.t, err)
		groups, trimmed := readGroups(s.t, paths)
		part := min(trimmed/len(s.voters), 100)
		if part > 0 {
			s.flip(groups[trimmed-(k+1)*part:][:(part+1)/2])
		}
	}
	s.heal()
}

func anywhere(t *testing.T, paths []string) (all []extent) {
	for _, path := range paths {
		info, err := os.Stat(path)
		must(t, err)
		all = append(all, extent{path, 0, int(info.Size())})
	}
	return all
}

// segments matches the files of a node's log.
const segments = "*[0-9].log-*[0-9]"

// inLog returns the groups of a log, and lastVotes the few at its end that may not be trimmed.
func inLog(t *testing.T, paths []string) []extent {
	groups, _ := readGroups(t, paths)
	return groups
}

func lastVotes(t *testing.T, paths []string) []extent {
	groups, trimmed := readGroups(t, paths)
	return groups[max(0, trimmed-1):]
}

// readGroups returns the first block of the latest groups of a log (paxos/wal/FORMAT.md), and how
// many of them have only trimmed votes. It omits the last two: the newest may be torn, and damage
// at the end of a log looks like a torn write.
func readGroups(t *testing.T, paths []string) (groups []extent, trimmed int) {
	const block, sequenceAt, lowAt, highAt, latest = 4096, 40, 72, 320, 2000
	type group struct {
		extent
		sequence, low, high uint64
	}
	var all []group
	for _, path := range paths {
		if strings.Contains(filepath.Base(path), "damaged") {
			continue
		}
		data, err := os.ReadFile(path)
		must(t, err)
		for at := 0; at < len(data); at += block {
			field := func(offset int) uint64 { return binary.LittleEndian.Uint64(data[at+offset:]) }
			if bytes.HasPrefix(data[at:], []byte("WPLG")) {
				all = append(all,
					group{extent{path, at, block}, field(sequenceAt), field(lowAt), field(highAt)})
			}
		}
	}
	slices.SortFunc(all, func(a, b group) int { return cmp.Compare(a.sequence, b.sequence) })
	for k := max(0, len(all)-latest); k+2 < len(all); k++ {
		groups = append(groups, all[k].extent)
		if all[k+1].high <= all[len(all)-2].low {
			trimmed = len(groups)
		}
	}
	return groups, trimmed
}

func (s *soak) spare() *machine { return s.oneOf(without(s.machines, s.voters...)) }

func (s *soak) add()     { s.change(nil, s.spare(), s.disturb) }
func (s *soak) remove()  { s.change(s.victim(s.voters), nil, s.disturb) }
func (s *soak) replace() { s.change(s.victim(s.voters), s.spare(), s.disturb) }

// move replaces all voters, each as soon as the last command returns.
func (s *soak) move() {
	for _, m := range shuffled(s.rand, s.voters) {
		s.change(m, s.spare(), func() {})
	}
	s.killAll()
}

// disturb injects a fault, or none, during a change of members.
func (s *soak) disturb() {
	s.sleep(2 * time.Second)
	switch s.rand.IntN(4) {
	case 0:
		s.kill(s.oneOf(s.next))
	case 1:
		s.kill(s.machines...)
	case 2:
		if s.hasDiskToLose() {
			s.wipe(s.oneOf(s.disksToLose()))
		}
	}
}

// change changes the members. Either machine may be nil. The one that leaves is destroyed as soon
// as it is no member any more, and meanwhile has returned.
func (s *soak) change(leaves, joins *machine, meanwhile func()) {
	s.changeVoters(leaves, joins, meanwhile)
	if leaves != nil {
		s.retire(leaves)
	}
}

// changeVoters follows the runbook: a machine that joins starts with the list that is printed.
func (s *soak) changeVoters(leaves, joins *machine, meanwhile func()) {
	s.log.Printf("-- %v leaves, %v joins", leaves, joins)
	all := without(append(slices.Clone(s.voters), joins), nil)
	s.next = without(all, leaves)
	if leaves != nil && leaves.lost && !leaves.runs() {
		all = s.next // a dead machine stays dead
	}
	old := without(all, joins)
	s.start(old...)
	answer := s.request(s.oneOf(old), leaves.String(), joins.target())
	if joins != nil {
		joins.peers = answer().Peers
		s.start(joins)
	}
	meanwhile()
	s.start(all...)
	answer()
	s.await("the change of members is complete", func() error {
		time.Sleep(20 * time.Millisecond)
		a, err := control.AskMembers(socketsOf(s.next), 0)
		if err != nil {
			return err
		}
		return s.hasMembers(a, s.next)
	})
	s.voters, s.next = s.next, nil
}

// request does what `wirepaxos admin members` does at a machine, in the background, and repeats it
// after an error. It returns a function that waits for the answer.
func (s *soak) request(at *machine, leaves, joins string) func() *control.MembersAnswer {
	var answer atomic.Pointer[control.MembersAnswer]
	next := s.next
	go func() {
		for s.t.Context().Err() == nil {
			a, err := control.ChangeMembers([]string{at.control}, 0, leaves, joins,
				func(waits string) { s.log.Print("-- the change waits: ", waits) })
			if err != nil {
				s.log.Print("-- the change fails: ", err)
				time.Sleep(200 * time.Millisecond)
				a, err = control.AskMembers(socketsOf(next), 0) // the machine may have left
				if err != nil || s.hasMembers(a, next) != nil {
					continue
				}
			}
			answer.Store(a)
			return
		}
	}()
	return func() *control.MembersAnswer {
		s.await(fmt.Sprintf(`node %v answers "members %s %s"`, at, leaves, joins), func() error {
			return unless(answer.Load() != nil, "the log says why not")
		})
		return answer.Load()
	}
}
