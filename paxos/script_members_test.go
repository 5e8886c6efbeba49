package paxos

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"wirepaxos/paxos/internal/core/wire"
)

// How scripts write memberships: testdata/README.md.

// members asks a leader for a change, or else for its redundancy: "members proposer 4 [out=1]
// [in=8]".
func (s *script) members(t *testing.T, d *datadriven.TestData) {
	p := s.roles["proposer "+d.CmdArgs[1].Key].(*Proposer)
	var leaves, joins int
	d.MaybeScanArgs(t, "out", &leaves)
	d.MaybeScanArgs(t, "in", &joins)
	if leaves|joins == 0 {
		mayFail, stateless := p.Redundancy(s.now)
		fmt.Fprintf(&s.said, "%d more may fail\n", mayFail)
		for ; stateless != 0; stateless &= stateless - 1 {
			fmt.Fprintf(&s.said, "node %d lacks the state\n", stateless.Least())
		}
	} else if err := p.Change(s.now, NodeID(leaves), NodeID(joins)); err != nil {
		fmt.Fprintf(&s.said, "refused: %v\n", err)
	}
}

// parseChange parses "3:change:2/8#7": in epoch 3 node 2 leaves, and node 8 joins with identity 7.
func parseChange(parts []string) Value {
	c := wire.Change{Epoch: Epoch(nodeOf(parts[0]))}
	out, in, _ := strings.Cut(parts[2], "/")
	in, identity, _ := strings.Cut(in, "#")
	c.Out = nodeOf(out)
	c.In = nodeOf(in)
	c.Identity = Incarnation(nodeOf(identity))
	v := Value{Data: make([]byte, wire.ChangeSize)}
	wire.EncodeChange(&c, v.Data)
	return v
}

func formatChange(b []byte) string {
	c := wire.ChangeOf(b)
	return fmt.Sprintf("%d:change:%d/%d#%d", c.Epoch, c.Out, c.In, c.Identity)
}

// parseVoters parses "1.1,-2.1,+2.3#7": node 1 has join epoch 1 in all instances; node 2 has join
// epoch 1 before the change, and 3 with identity 7 after it.
func parseVoters(text string) ([]byte, error) {
	m := Membership{}
	for _, word := range strings.Split(text, ",") {
		v := wire.Voter{Before: word[0] != '+', Now: word[0] != '-'}
		if n, err := fmt.Sscanf(strings.TrimLeft(word, "+-"), "%d.%d#%d", &v.Node, &v.Seat,
			&v.Identity); n < 2 {
			return nil, fmt.Errorf("want [+|-]NODE.SEAT[#IDENTITY]: %w", err)
		}
		wire.AddVoter(&m, v)
	}
	b := make([]byte, wire.MembershipBytes)
	return b[:wire.EncodeVoters(&m, b)], nil
}

func formatVoters(m *Message) string {
	s, _ := wire.MembershipIn(m)
	var words []string
	for _, v := range s.Voters() {
		word := fmt.Sprintf("%d.%d", v.Node, v.Seat)
		if v.Identity != 0 {
			word += fmt.Sprintf("#%d", v.Identity)
		}
		switch {
		case !v.Now:
			word = "-" + word
		case !v.Before:
			word = "+" + word
		}
		words = append(words, word)
	}
	return strings.Join(words, ",")
}

// formatEpoch writes the epoch that a message names, and of Members all else.
func formatEpoch(m *Message) string {
	if m.Kind != wire.KindMembers {
		return fmt.Sprintf("epoch=%d", m.Epoch)
	}
	return fmt.Sprintf("epoch=%d low=%d instance=%d voters=%s", m.Epoch, m.Low, m.Instance,
		formatVoters(m))
}
