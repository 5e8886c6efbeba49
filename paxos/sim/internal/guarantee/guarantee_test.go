package guarantee

import (
	"go/build"
	"strings"
	"testing"
)

const noticeNs = 10

// site is three members on the machines 1 to 3, of which 1 leads. It implements Network.
type site struct {
	Model
	now   int64
	names [4]int // by member
	cut   map[int]bool
	p     [4]*Process
}

func (s *site) Linked(a, b int) bool         { return !s.cut[a] && !s.cut[b] }
func (s *site) Finds(_, member, to int) bool { return s.names[member] == to }
func (s *site) Named(int) []int              { return s.names[1:] }
func (s *site) backup(member int) *Directory { return new(*s.p[member].Directory) }

func newSite() *site {
	s := &site{names: [4]int{0, 1, 2, 3}, cut: map[int]bool{}}
	s.Model = Model{Network: s, Keyed: true, NoticeNs: noticeNs}
	s.SetMembers(1, []Voter{{1, 1}, {2, 1}, {3, 1}}, nil)
	for i := 1; i <= 3; i++ {
		s.p[i] = s.start(i, &Directory{Voter: Voter{i, 1}})
	}
	s.write()
	return s
}

func (s *site) start(machine int, d *Directory) *Process {
	p := s.Start(machine, d)
	s.SetJoinEpoch(p, d.JoinEpoch)
	s.pass(1)
	return p
}

func (s *site) write() {
	for _, p := range s.p[1:] {
		s.Voted(p)
		s.Heard(s.p[1], p)
	}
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
	s.SetMembers(2, []Voter{{1, 1}, {2, 1}, {3, 2}}, nil)
	if s.IsValid(own) {
		t.Error("the directory of a replaced member is valid")
	}
}

func TestWhoMustServe(t *testing.T) {
	s := newSite()
	expect := func(after string, majority bool, each int) {
		t.Helper()
		s.pass(1)
		if got, list := s.Owed(); got != majority || len(list) != each {
			t.Errorf("after %s: %v and %d, want %v and %d", after, got, len(list), majority, each)
		}
	}
	expect("the start", true, 3)
	s.cut[1] = true
	expect("a cut", true, 0)
	s.End(s.p[1])
	expect("a stop", true, 2)
	empty := s.start(4, &Directory{Voter: Voter{Member: 3}})
	expect("the start of an empty machine", false, 0)
	s.End(empty)
	s.p[2].Impaired = true
	expect("a fault of a disk", false, 0)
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
