package guarantee

import (
	"go/build"
	"strings"
	"testing"
)

const noticeNs, leaveNs = 10, 5

var founders = []Voter{{1, 1}, {2, 1}, {3, 1}}

// site is three members on the machines 1 to 3, of which 1 leads. It implements Network.
type site struct {
	Model
	now   int64
	names [4]int // by member
	cut   map[int]bool
	apart [2]int // the ends of a cut link
	p     [4]*Process
}

func (s *site) Linked(a, b int) bool {
	return !s.cut[a] && !s.cut[b] && s.apart != [2]int{min(a, b), max(a, b)}
}

func (s *site) Finds(_, member, to int) bool { return s.names[member] == to }
func (s *site) Named(int) []int              { return s.names[1:] }
func (s *site) backup(member int) *Directory { return new(*s.p[member].Directory) }

func newSite() *site {
	s := &site{names: [4]int{0, 1, 2, 3}, cut: map[int]bool{}}
	s.Model = Model{Network: s, Keyed: true, NoticeNs: noticeNs, LeaveNs: leaveNs}
	for i := 1; i <= 3; i++ {
		s.p[i] = s.start(i, &Directory{Voter: Voter{i, 1}})
	}
	s.write()
	return s
}

func (s *site) start(machine int, d *Directory) *Process {
	p := s.Start(machine, d)
	s.SetJoinEpoch(p, d.JoinEpoch)
	s.Delivered(p, 1, founders, founders)
	s.pass(1)
	return p
}

func (s *site) write() {
	s.Led(s.p[1], 1)
	for _, p := range s.p[1:] {
		s.Voted(p)
		s.Heard(s.p[1], p)
		for _, from := range s.p[1:] {
			p.Received(from)
		}
	}
}

// restart gives a member a new process, which has not voted yet.
func (s *site) restart(member int) {
	s.End(s.p[member])
	s.p[member] = s.start(member, s.p[member].Directory)
}

func (s *site) pass(ns int) {
	for range ns {
		s.now++
		s.Advance(s.now)
	}
}

func TestWhereThePromiseEnds(t *testing.T) {
	for name, c := range map[string]struct {
		steps func(s *site, old2, old3 *Directory)
		left  string
	}{
		"a backup beside its original": {func(s *site, _, old *Directory) { s.start(4, old) }, ""},
		"a noticed backup outlives all": {func(s *site, _, old *Directory) {
			s.start(4, old)
			s.pass(noticeNs)
			s.End(s.p[1])
			s.End(s.p[3])
		}, ""},
		"a restore that the leader remembers": {func(s *site, _, old *Directory) {
			s.End(s.p[3])
			s.start(3, old)
		}, ""},
		"a restore that nobody remembers": {func(s *site, _, old *Directory) {
			s.End(s.p[1])
			s.End(s.p[3])
			s.start(3, old)
		}, UnseenRestore},
		"the original is cut off at once": {func(s *site, _, old *Directory) {
			s.start(4, old)
			s.cut[3] = true
		}, SplitCopies},
		"copies of a majority": {func(s *site, old2, old3 *Directory) {
			s.start(4, old2)
			s.start(5, old3)
		}, ""},
		"copies of a majority, and a failure": {func(s *site, old2, old3 *Directory) {
			s.start(4, old2)
			s.start(5, old3)
			s.pass(noticeNs)
			s.End(s.p[2])
		}, CopiedMajority},
		"copies of a majority that a witness refuses": {func(s *site, old2, old3 *Directory) {
			s.End(s.p[2])
			s.End(s.p[3])
			s.start(4, old2)
			s.start(5, old3)
		}, ""},
	} {
		s := newSite()
		old2, old3 := s.backup(2), s.backup(3)
		s.write()
		c.steps(s, old2, old3)
		if s.pass(1); s.Left != c.left {
			t.Errorf("%s: it has left for %q, want %q", name, s.Left, c.left)
		}
	}
}

// After a repair, a backup may reach a member before its original does, but only for a moment.
func TestMeetingTakesAMoment(t *testing.T) {
	for name, c := range map[string]struct {
		steps func(s *site, backup *Process)
		left  string
	}{
		"the backup is not heard": {func(*site, *Process) {}, ""},
		"it is heard first":       {func(s *site, b *Process) { s.p[2].Received(b) }, SplitCopies},
		"it is heard second": {func(s *site, b *Process) {
			s.p[2].Received(s.p[3])
			s.p[2].Received(b)
		}, ""},
		"it is heard late": {func(s *site, b *Process) {
			s.pass(leaveNs)
			s.p[2].Received(b)
		}, ""},
	} {
		s := newSite()
		old := s.backup(3)
		s.write()
		s.cut[3] = true
		s.pass(leaveNs)
		s.cut[3] = false
		s.pass(1)
		c.steps(s, s.start(4, old))
		if s.pass(1); s.Left != c.left {
			t.Errorf("%s: it has left for %q, want %q", name, s.Left, c.left)
		}
	}
}

// A copy sends to a member's old machine while a process answers there, and for a while longer.
func TestWitnessMustGetTheFramesOfTheCopy(t *testing.T) {
	s := newSite()
	old := s.backup(3)
	s.write()
	s.End(s.p[2])
	s.End(s.p[3])
	backup := s.start(4, old)
	disk := s.p[1].Directory
	s.p[1].Directory = nil
	s.names[1] = 5
	s.apart = [2]int{1, 3}
	s.start(5, disk)
	s.End(backup) // so that the witness settles on the original
	s.start(3, s.p[3].Directory)
	s.processes = append(s.processes, backup)
	if s.pass(3 * noticeNs); old.Noticed {
		t.Fatal("it is noticed while it stays with the process that has lost its disk")
	}
	s.End(s.p[1])
	if s.pass(noticeNs + 1); old.Noticed {
		t.Fatal("it is noticed before it can have left the old address")
	}
	if s.pass(leaveNs + 1); !old.Noticed {
		t.Error("it is not noticed")
	}
}

func TestBackupThatVotesBehindAWitnessLeavesNoDirectoryValid(t *testing.T) {
	s := newSite()
	old := s.backup(3)
	s.write()
	s.End(s.p[3])
	s.Voted(s.start(4, old))
	if s.IsValid(old) || s.IsValid(s.p[3].Directory) {
		t.Error("a directory that lacks a vote is valid")
	}
}

func TestReadmittedMemberStaysValid(t *testing.T) {
	s := newSite()
	s.SetJoinEpoch(s.p[3], 2)
	s.Delivered(s.p[1], 2, []Voter{{1, 1}, {2, 1}, {3, 2}}, founders)
	s.write()
	if !s.IsValid(s.p[3].Directory) {
		t.Error("the votes of its earlier join epoch count against it")
	}
}

func TestValidDirectoryHasTheNewestVotes(t *testing.T) {
	s := newSite()
	backup, own := s.backup(3), s.p[3].Directory
	if !s.IsValid(backup) {
		t.Error("a backup that lacks no vote is not valid")
	}
	s.write()
	if s.IsValid(backup) || !s.IsValid(own) {
		t.Error("a later vote has not decided between the two")
	}
	s.Delivered(s.p[1], 2, []Voter{{1, 1}, {2, 1}, {3, 2}}, founders)
	if s.IsValid(own) {
		t.Error("the directory of a replaced member is valid")
	}
}

func TestWhoMustServe(t *testing.T) {
	readmit := func(s *site, knows int) {
		s.End(s.p[3])
		s.start(3, &Directory{Voter: Voter{3, 2}})
		s.Delivered(s.p[knows], 2, []Voter{{1, 1}, {2, 1}, {3, 2}}, founders)
		s.End(s.p[1])
	}
	startEmpty := func(s *site) { s.start(4, &Directory{Voter: Voter{Member: 3}}) }
	for name, c := range map[string]struct {
		steps func(s *site)
		each  int // 0: not even a majority
	}{
		"nothing":                     {func(*site) {}, 3},
		"a cut between the followers": {func(s *site) { s.apart = [2]int{2, 3} }, 3},
		"a cut from the leader":       {func(s *site) { s.apart = [2]int{1, 3} }, 2},
		"a pause":                     {func(s *site) { s.p[2].Paused = true }, 2},
		"a faulty disk":               {func(s *site) { s.p[2].Impaired = true }, 2},
		"a stop, and a faulty disk": {func(s *site) {
			s.End(s.p[1])
			s.p[2].Impaired = true
		}, 0},
		"an empty process beside a voter that restarts": {func(s *site) {
			startEmpty(s)
			s.End(s.p[3])
			s.start(3, s.p[3].Directory)
		}, 3},
		"the death of the leader in a change": {func(s *site) { readmit(s, 2) }, 2},
		"that of the only node that knows it": {func(s *site) { readmit(s, 1) }, 0},
	} {
		s := newSite()
		c.steps(s)
		s.pass(1)
		if owed := s.Owed(); owed.Majority != (c.each > 0) || len(owed.Each) != c.each {
			t.Errorf("after %s: %v and %d, want %d", name, owed.Majority, len(owed.Each), c.each)
		}
	}
}

// A copy sends nothing to a member that joined after its backup, so that one cannot notice it.
func TestWitnessMustBeKnownToTheCopy(t *testing.T) {
	for _, known := range [][]Voter{founders, founders[1:]} {
		s := newSite()
		old := s.backup(3)
		s.write()
		s.End(s.p[2])
		s.Delivered(s.start(4, old), 1, known, known)
		s.pass(noticeNs)
		if old.Noticed != (len(known) == 3) {
			t.Errorf("a copy that knows %v is noticed: %v", known, old.Noticed)
		}
	}
}

func TestModelImportsNothingOfTheProduct(t *testing.T) {
	p, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	if all := strings.Join(p.Imports, " "); strings.Contains(all, "wirepaxos") {
		t.Errorf("it imports %s", all)
	}
}

func TestEitherOfTwoEqualDirectoriesMayStay(t *testing.T) {
	for name, c := range map[string]struct {
		before     func(s *site, second *Process)
		takesPlace bool
	}{
		"the votes are equal":       {func(*site, *Process) {}, true},
		"the first has voted since": {func(s *site, _ *Process) { s.write() }, false},
		"the second is fenced too":  {func(s *site, second *Process) { s.Fenced(second) }, false},
		"the second had to be noticed": {func(s *site, _ *Process) { s.pass(2 * noticeNs) },
			false},
	} {
		s := newSite()
		s.restart(3)
		second := s.start(4, s.backup(3))
		c.before(s, second)
		s.Fenced(s.p[3])
		s.pass(1)
		firstIsValid := s.IsValid(s.p[3].Directory)
		secondIsValid := s.IsValid(second.Directory)
		if firstIsValid == c.takesPlace || secondIsValid != c.takesPlace {
			t.Errorf("%s: the first is valid: %v, the second: %v", name, firstIsValid,
				secondIsValid)
		}
	}
}

// A peer may take LeaveNs to find a process that has moved. Until then it is no witness.
func TestCopyIsNoticedOnlyOnceTheOriginalIsHeard(t *testing.T) {
	for _, isHeard := range []bool{true, false} {
		s := newSite()
		old := s.backup(3)
		s.write()
		s.End(s.p[3])
		original := s.start(3, s.p[3].Directory)
		if isHeard {
			s.p[1].Received(original)
		}
		s.start(4, old)
		s.pass(noticeNs)
		if old.Noticed != isHeard {
			t.Errorf("the original is heard: %v, and the copy noticed: %v", isHeard, old.Noticed)
		}
		s.pass(leaveNs)
		if !old.Noticed {
			t.Errorf("the original is heard: %v, and the copy is never noticed", isHeard)
		}
	}
}

func TestYieldingToEqualCopiesOfAMajorityLeavesThePromise(t *testing.T) {
	for _, areEqual := range []bool{true, false} {
		s := newSite()
		old2, old3 := s.backup(2), s.backup(3)
		want := CopiedMajority
		if !areEqual {
			s.write()
			want = ""
		}
		s.restart(3)
		s.start(4, old2)
		s.start(5, old3)
		s.Fenced(s.p[3])
		if s.Left != want {
			t.Errorf("equal: %v; it has left for %q, want %q", areEqual, s.Left, want)
		}
	}
}

func TestProcessThatHasVotedStaysTheOriginal(t *testing.T) {
	for _, copied := range [][]int{{3}, {2, 3}} {
		s := newSite()
		for i, member := range copied {
			s.start(4+i, s.backup(member))
		}
		s.Fenced(s.p[3])
		isValid := s.IsValid(s.p[3].Directory)
		if !isValid || s.Left != "" {
			t.Errorf("copies of %v: the original is valid: %v; it has left for %q", copied, isValid,
				s.Left)
		}
	}
}

// A hidden process sends only to the members that it knows, and no other can find it.
func TestHiddenProcessIsFoundByThoseItKnows(t *testing.T) {
	s := newSite()
	s.p[3].Hidden = true
	s.Delivered(s.p[3], 2, founders[1:], founders[1:])
	for member, want := range map[int]bool{1: false, 2: true} {
		if got := s.finds(s.p[member], s.p[3]); got != want {
			t.Errorf("member %d finds it: %v, want %v", member, got, want)
		}
	}
}
