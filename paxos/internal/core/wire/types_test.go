package wire

import "testing"

// Any two quorums share an acceptor, and no smaller number would do.
func TestQuorumsMeet(t *testing.T) {
	for n := 1; n <= MaxAcceptors; n++ {
		if q := Quorum(n); 2*q <= n || 2*(q-1) > n {
			t.Errorf("%d of %d", q, n)
		}
	}
}

func TestMembersCheck(t *testing.T) {
	good := Members{Acceptors: []NodeID{1}, Proposers: []NodeID{1}, Learners: []NodeID{1, 63}}
	if err := good.Check(); err != nil {
		t.Error(err)
	}
	for _, bad := range []Members{
		{Proposers: []NodeID{1}},
		{Acceptors: []NodeID{1, 2, 3, 4, 5, 6, 7, 8}, Proposers: []NodeID{1}},
		{Acceptors: []NodeID{1}},
		{Acceptors: []NodeID{1, 1}, Proposers: []NodeID{1}},
		{Acceptors: []NodeID{0}, Proposers: []NodeID{1}},
		{Acceptors: []NodeID{1}, Proposers: []NodeID{64}},
	} {
		if bad.Check() == nil {
			t.Errorf("%+v passed", bad)
		}
	}
}

// If a queue on the way takes only the first eighth of each try, all fragments arrive in the end.
// The first try begins with the first fragment.
func TestEveryFragmentBeginsSomeTry(t *testing.T) {
	for _, n := range []int{1, 2, 3, 7, 35, 47, 64, 373} {
		if FirstFragment(n, 0) != 0 {
			t.Errorf("%d fragments: the first try begins at %d", n, FirstFragment(n, 0))
		}
		through := make([]bool, n)
		for try := range uint64(64) {
			for i := range (n + 7) / 8 {
				through[(FirstFragment(n, try)+i)%n] = true
			}
		}
		for i, here := range through {
			if !here {
				t.Errorf("%d fragments: number %d is never among the first eighth of a try", n, i)
			}
		}
	}
}
