package store

import (
	"bytes"
	"maps"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

func TestBoardSurvivesASnapshot(t *testing.T) {
	for level, want := range map[uint32]Board{feature.Board: {"a": "2"}, feature.Board - 1: nil} {
		c := atLevel(t, level)
		posts := []*Request{Post("a", "1"), Post("b", "1"), Post("a", "2"), Post("b", "")}
		for _, r := range posts {
			c.request(*r)
		}
		write := c.Checkpoint()
		c.request(*Post("a", "later"))
		var saved bytes.Buffer
		if err := write(&saved); err != nil {
			t.Fatal(err)
		}
		other, told := New(), Board{"not": "told"}
		other.Posted = func(now Board, isRestored bool) {
			if isRestored {
				told = now
			}
		}
		if err := other.Restore(&saved); err != nil || !maps.Equal(told, want) {
			t.Errorf("level %d: the board is %v, want %v; %v", level, told, want, err)
		}
	}
}
