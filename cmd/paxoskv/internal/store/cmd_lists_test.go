package store

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestLists(t *testing.T) {
	c := newClient(t)
	c.expect(`
		RPUSH l c d => :2
		LPUSH l b a => :4
		LPUSHX x a => :0
		LRANGE l 1 -2 => *2 $1 b $1 c
		LRANGE l -100 -50 => *0
		LINDEX l -1 => $1 d
		LSET l 4 x => -ERR index out of range
		LSET x 0 x => -ERR no such key
		LSET l 0 b => +OK
		LINSERT l AFTER b x => :5
		LINSERT l BEFORE y x => :-1
		LPOS l b RANK -1 => :2
		LPOS l b COUNT 0 => *2 :0 :2
		LPOS l b COUNT 0 MAXLEN 2 => *1 :0
		LPOS l b RANK 3 => $-1
		LREM l -1 b => :1
		LRANGE l 0 -1 => *4 $1 b $1 x $1 c $1 d
		LTRIM l 1 2 => +OK
		LPOP l 5 => *2 $1 x $1 c
		LPOP l => $-1
		LPOP l 5 => *-1
		LPOP l -1 => -ERR value is out of range, must be positive
	`)
}

func TestMovedElements(t *testing.T) {
	c := newClient(t)
	c.expect(`
		RPUSH a 1 2 3 => :3
		LMOVE a a LEFT RIGHT => $1 1
		LMOVE a b RIGHT LEFT => $1 1
		RPOPLPUSH a b => $1 3
		LRANGE b 0 -1 => *2 $1 3 $1 1
		LMOVE x b LEFT LEFT => $-1
		SET s 1 => +OK
		LMOVE a s LEFT LEFT => -WRONGTYPE Operation against a key holding the wrong kind of value
		LMPOP 2 x b RIGHT COUNT 5 => *2 $1 b *2 $1 1 $1 3
		LMPOP 2 x b RIGHT => *-1
		BLPOP x a 0 => *2 $1 a $1 2
		BLPOP x a 0 => *-1
		BLPOP x a soon => -ERR timeout is not a float or out of range
		BLMOVE x a LEFT LEFT 0 => *-1
		BLMPOP 0 1 x LEFT => *-1
	`)
	// In a transaction Redis replies with another null.
	r := Request{Protocol: 2, Atomic: true, Commands: [][][]byte{words("BLMOVE x a LEFT LEFT 0")}}
	if got := c.request(r); got != "*1 $-1" {
		t.Errorf("BLMOVE in a transaction: %s", got)
	}
}

// Any number of elements can be inserted at one position.
func TestInsertedElements(t *testing.T) {
	c := newClient(t)
	c.do("RPUSH l first last")
	want := "first"
	for i := range 100 {
		c.do(fmt.Sprintf("LINSERT l BEFORE last %d", i))
		want += fmt.Sprintf(" %d", i)
	}
	if got := strings.Join(c.texts("LRANGE l 0 -1"), " "); got != want+" last" {
		t.Errorf("got %s", got)
	}
}

// A list is renumbered when its marks would overflow.
func TestMarksEnd(t *testing.T) {
	for _, atEnd := range []bool{true, false} {
		l := newList()
		l.reserve(maxSmallBytes + 1)
		l.elements.Set(element{math.MaxInt64 - 1, "c"})
		l.elements.Set(element{math.MinInt64 + 1, "b"})
		l.insert(1, "x")
		l.push(atEnd, "y")
		got := ""
		l.elements.Scan(func(e element) bool {
			got += e.text
			return true
		})
		if want := map[bool]string{true: "bxcy", false: "ybxc"}[atEnd]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
