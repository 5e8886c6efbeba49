package store

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos/replica"
)

// Each rule of Primary holds, also for a store that goes through a checkpoint before every claim.
func TestClaims(t *testing.T) {
	const s = time.Second
	steps := []struct {
		rule    string
		at      time.Duration
		level   uint32
		epoch   uint64
		node    uint16
		address string
		want    Primary
	}{
		{"below level 1 nothing counts", 0, 0, 0, 1, "a", Primary{}},
		{"the first claim wins", 0, 1, 0, 2, "b", Primary{1, 2, "b", 0}},
		{"one that was overtaken does nothing", s, 1, 0, 1, "a", Primary{1, 2, "b", 0}},
		{"another replica doubts", 10 * s, 1, 1, 1, "a", Primary{1, 2, "b", 13 * s}},
		{"the primary ends the doubt", 11 * s, 1, 1, 2, "b", Primary{1, 2, "b", 0}},
		{"the next doubt begins anew", 14 * s, 1, 1, 1, "a", Primary{1, 2, "b", 17 * s}},
		{"it is too early", 17*s - 1, 1, 1, 3, "c", Primary{1, 2, "b", 17 * s}},
		{"the doubt has lasted", 17 * s, 1, 1, 3, "c", Primary{2, 3, "c", 0}},
		{"the old primary is too late", 17 * s, 1, 1, 2, "b", Primary{2, 3, "c", 0}},
		{"the primary moves", 18 * s, 1, 2, 3, "d", Primary{3, 3, "d", 0}},
	}
	for _, restores := range []bool{false, true} {
		var told Primary
		fresh := func() *dataset {
			store := newDataset()
			told, store.Claimed = Primary{}, func(p Primary, _ time.Duration) { told = p }
			return store
		}
		store := fresh()
		for _, step := range steps {
			result := store.Apply(replica.Command{Time: step.at, Level: step.level,
				Data: Claim(step.epoch, step.node, step.address).Append(nil)})
			if unknown := bytes.Contains(result, []byte("unknown")); unknown != (step.level == 0) {
				t.Errorf("%s: the result is %q", step.rule, result)
			}
			if restores {
				var checkpoint bytes.Buffer
				if err := store.Checkpoint()(&checkpoint); err != nil {
					t.Fatal(err)
				}
				store = fresh()
				if err := store.Restore(&checkpoint); err != nil {
					t.Fatal(err)
				}
			}
			if told != step.want {
				t.Errorf("%s (restores: %v): got %v, want %v", step.rule, restores, told, step.want)
			}
		}
	}
}

func TestClientsCannotClaim(t *testing.T) {
	if _, err := Check(Claim(0, 1, "a").Commands[0]); err == nil {
		t.Error("the server would take a claim from a client")
	}
	s := newDataset()
	s.Claimed = func(p Primary, _ time.Duration) { t.Errorf("a script has claimed: %v", p) }
	claim := Claim(0, 1, "a").Commands[0]
	args := append(words("EVAL return(redis.call(unpack(ARGV))) 0"), claim...)
	r := Request{Protocol: 2, Commands: [][][]byte{args}}
	result := s.Apply(replica.Command{Data: r.Append(nil), Level: 1})
	if !strings.Contains(string(result), "Unknown Redis command") {
		t.Errorf("the script got %q", result)
	}
}

// From level 5 on a successor needs no grace, unless another change has overtaken the hand-over.
func TestHandOver(t *testing.T) {
	for _, test := range []struct {
		level uint32
		epoch uint64
		want  Primary
	}{
		{4, 1, Primary{1, 1, "a", Grace}},
		{5, 1, Primary{2, 2, "b", 0}},
		{5, 0, Primary{1, 1, "a", 0}},
	} {
		s := newDataset()
		for _, r := range []*Request{Claim(0, 1, "a"), HandOver(test.epoch, 2, "b")} {
			s.Apply(replica.Command{Level: test.level, Data: r.Append(nil)})
		}
		if s.primary != test.want {
			t.Errorf("%+v: got %v", test, s.primary)
		}
	}
}
