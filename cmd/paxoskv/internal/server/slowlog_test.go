package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestSlowLog(t *testing.T) {
	all := start(t, withLimits(t, "slowlog-log-slower-than", "-1"))
	c, operator := all.dial(0), all.dial(0)
	c.expect("CLIENT SETNAME me => +OK\nSET a 1 => +OK\nSLOWLOG LEN => :0")
	operator.expect("CONFIG SET slowlog-log-slower-than 0 => +OK")
	latest := func(args string) {
		t.Helper()
		address := c.LocalAddr().String()
		want := regexp.MustCompile(`^\*1 \*6 :\d+ :\d{10} :\d+ ` + regexp.QuoteMeta(
			fmt.Sprintf("%s $%d %s $2 me", args, len(address), address)) + "$")
		if got := c.do("SLOWLOG GET 1"); !want.MatchString(got) {
			t.Errorf("got %s, want %s", got, args)
		}
	}
	all.lodge(0, c)
	c.expect("INCR n => :1")
	latest("*2 $4 INCR $1 n")
	c.expect("MULTI => +OK\nGET a => +QUEUED\nKEYS x => +QUEUED\nEXEC => *2…\nAUTH x => -ERR…")
	latest("*3 $4 KEYS $1 x $21 ... (1 more commands)")
	c.do("ECHO " + strings.Repeat("x", 130))
	latest("*2 $4 ECHO $146 " + strings.Repeat("x", 128) + "... (2 more bytes)")
	c.do("DEL" + strings.Repeat(" k", 40))
	latest("*32 $3 DEL" + strings.Repeat(" $1 k", 30) + " $23 ... (10 more arguments)")
	operator.expect(`
		CONFIG SET slowlog-max-len 2 => +OK
		SLOWLOG LEN => :2
		SLOWLOG GET -1 => *2 …
		SLOWLOG GET -2 => -ERR count should be greater than or equal to -1
		CONFIG SET slowlog-log-slower-than 3600000000 => +OK
		SLOWLOG RESET => +OK
		GET a => $1 1
		SLOWLOG GET => *0
	`)
}

// The ring keeps the latest entries in order while its size changes, and reuses their memory.
func TestSlowLogRing(t *testing.T) {
	all := start(t, withLimits(t, "slowlog-log-slower-than", "-1"))
	s, reader := all.servers[0], all.dial(0)
	c := &conn{server: s, Conn: reader.Conn}
	args := [][]byte{[]byte("GET"), make([]byte, 200)}
	add := func() { c.logSlow(time.Now(), time.Second, args, 3) }
	for _, step := range []struct {
		size, added int
		want        string
	}{{3, 5, "4 3 2"}, {5, 1, "5 4 3 2"}, {5, 3, "8 7 6 5 4"}, {2, 1, "9 8"}, {0, 1, ""}} {
		reader.do(fmt.Sprint("CONFIG SET slowlog-max-len ", step.size))
		for range step.added {
			add()
		}
		var ids []string
		entry := regexp.MustCompile(`\*6 :(\d+)`)
		for _, found := range entry.FindAllStringSubmatch(reader.do("SLOWLOG GET"), -1) {
			ids = append(ids, found[1])
		}
		if got := strings.Join(ids, " "); got != step.want {
			t.Errorf("%+v: got %s", step, got)
		}
	}
	reader.do("CONFIG SET slowlog-max-len 1")
	if n := testing.AllocsPerRun(1000, add); n != 0 {
		t.Errorf("an entry takes %v allocations", n)
	}
}
