package main

import (
	"fmt"
	"testing"
	"time"
)

func TestCompare(t *testing.T) {
	answered := map[string]int64{"1": 1, "3": 3} // 2 and 4 got no answer
	for want, list := range map[string][]any{
		"<nil>":                         {"1", "2", "3"},
		"write 3 is lost":               {"1", "2", "4"},
		"write 2 is doubled":            {"1", "2", "3", "2"},
		"write 3 has moved from 3 to 2": {"1", "3"},
	} {
		got := fmt.Sprint(compare(list, answered))
		if got != want {
			t.Errorf("%v: got %s, want %s", list, got, want)
		}
	}
}

func TestAStallHidesNoPauseOfTheStore(t *testing.T) {
	ms := func(from, to int64) span { return span{time.UnixMilli(from), time.UnixMilli(to)} }
	seen := tally{waits: []span{ms(100, 200), ms(390, 510)},
		stalls: []span{ms(0, 50), ms(90, 101), ms(120, 140), ms(196, 300), ms(400, 500)}}
	longest, net := seen.pauses()
	if longest != ms(390, 510) || net != 75*time.Millisecond {
		t.Errorf("got %v and %v, want 120ms and 75ms", longest.length(), net)
	}
}
