package store

import (
	"bytes"
	"math"
	"testing"
	"time"
)

func TestTimeout(t *testing.T) {
	last, first := &Command{Name: "blpop"}, &Command{Name: "blmpop", Flags: Movable}
	for _, c := range []struct {
		timeout string
		want    time.Duration
		err     error
	}{
		{"0", 0, nil},
		{"1.5", 1500 * time.Millisecond, nil},
		{"0.0001", time.Millisecond, nil}, // 0 would be for ever
		{"1e15", math.MaxInt64, nil},
		{"-1", 0, errNegativeTimeout},
		{"1e16", 0, errNegativeTimeout},
		{"inf", 0, errNegativeTimeout},
		{"nan", 0, errTimeout},
		{"soon", 0, errTimeout},
	} {
		if got, err := last.Timeout(words("BLPOP a " + c.timeout)); got != c.want || err != c.err {
			t.Errorf("BLPOP: %s is %v, %v; want %v, %v", c.timeout, got, err, c.want, c.err)
		}
		got, err := first.Timeout(words("BLMPOP " + c.timeout + " 1 a LEFT"))
		if got != c.want || err != c.err {
			t.Errorf("BLMPOP: %s is %v, %v; want %v, %v", c.timeout, got, err, c.want, c.err)
		}
	}
}

func TestKeys(t *testing.T) {
	for _, c := range []struct {
		command Command
		line    string
		want    string
	}{
		{Command{Name: "blpop", First: 1, Last: -2, Step: 1}, "BLPOP a b 0", "a b"},
		{Command{Name: "mset", First: 1, Last: -1, Step: 2}, "MSET a 1 b 2", "a b"},
		{Command{Name: "blmpop"}, "BLMPOP 0 2 a b LEFT", "a b"},
		{Command{Name: "blmpop"}, "BLMPOP 0 9999999999 a b", "a b"},
		{Command{Name: "blmpop"}, "BLMPOP 0 -1 a b", ""},
		{Command{Name: "blmpop"}, "BLMPOP 0", ""},
		{Command{Name: "zunionstore", First: 1, Last: 1, Step: 1}, "ZUNIONSTORE a 1 b", "a b"},
		{Command{Name: "sort", First: 1, Last: 1, Step: 1}, "SORT a DESC STORE b", "a b"},
		{Command{Name: "ping"}, "PING", ""},
	} {
		if got := bytes.Join(c.command.Keys(words(c.line)), []byte(" ")); string(got) != c.want {
			t.Errorf("%s: got %q, want %q", c.line, got, c.want)
		}
	}
}
