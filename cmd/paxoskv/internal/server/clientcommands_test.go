package server

import (
	"fmt"
	"strings"
	"testing"
)

// The replies are those of Redis 7.0.15. A message on "news" ends each list.
func TestClientReply(t *testing.T) {
	all := start(t, nil)
	const subscribed = "*3 $9 subscribe $4 news :1"
	for _, test := range []struct{ lines, want string }{
		{"CLIENT REPLY OFF; SUBSCRIBE news; PING", subscribed},
		{"CLIENT REPLY SKIP; SUBSCRIBE news", subscribed},
		{"CLIENT REPLY OFF; MULTI; GET a; SUBSCRIBE news; EXEC", subscribed},
		{"CLIENT REPLY OFF; UNSUBSCRIBE a; SUBSCRIBE news",
			"*3 $11 unsubscribe $1 a :0; " + subscribed},
		{"CLIENT REPLY SKIP; CLIENT REPLY OFF; PING; SUBSCRIBE news", subscribed},
		{"CLIENT REPLY SKIP; CLIENT REPLY SKIP; PING 1; PING 2; SUBSCRIBE news",
			"$1 2; " + subscribed},
		{"CLIENT REPLY SKIP; CLIENT REPLY ON; PING 1; SUBSCRIBE news", "+OK; $1 1; " + subscribed},
	} {
		c := all.dial(0)
		c.send(strings.ReplaceAll(test.lines, "; ", "\r\n"))
		for want := range strings.SplitSeq(test.want, "; ") {
			if got := c.reply(); got != want {
				t.Fatalf("%s: got %s, want %s", test.lines, got, want)
			}
		}
		all.dial(1).do("PUBLISH news hi")
		c.expectReply("*3 $7 message $4 news $2 hi")
	}
}

// CLIENT INFO has the fields of Redis 7.0.15 in their order, and the two of CLIENT SETINFO.
// redis-py fails if one is missing, and go-redis if it does not know one.
func TestClientInfo(t *testing.T) {
	const fields = "id addr laddr fd name age idle flags db sub psub ssub multi qbuf qbuf-free " +
		"argv-mem multi-mem rbs rbp obl oll omem tot-mem events cmd user redir resp lib-name lib-ver"
	all := start(t, nil)
	c, other := all.dial(0), all.dial(0)
	var names []string
	info := c.do("CLIENT INFO")
	for _, pair := range strings.Fields(info)[1:] {
		name, _, _ := strings.Cut(pair, "=")
		names = append(names, name)
	}
	if strings.Join(names, " ") != fields || !strings.Contains(info, " cmd=client|info ") ||
		strings.Contains(info, " tot-mem=0 ") || strings.Contains(info, " fd=-1 ") {
		t.Errorf("got %s", info)
	}
	id := c.id()
	for _, step := range [][2]string{{"GeT a", " cmd=get "}, {"nosuch", " cmd=NULL "},
		{"SCRIPT Exists a", " cmd=script|exists "}, {"READONLY", " flags=r "},
		{"MULTI", " multi=0 "}, {"GET a", " multi-mem=14 "}} {
		c.do(step[0])
		if got := other.do("CLIENT LIST ID " + id); !strings.Contains(got, step[1]) {
			t.Errorf("after %s: %s", step[0], got)
		}
	}
}

// Libraries name themselves with CLIENT SETINFO, and CLIENT KILL takes only filters that it knows.
func TestClientArguments(t *testing.T) {
	c := start(t, nil).dial(0)
	c.expect(`
		CLIENT SETINFO lib-name go-redis => +OK
		CLIENT SETINFO LIB-VER 9.1 => +OK
		CLIENT SETINFO colour red => -ERR Unrecognized option 'colour'
		CLIENT KILL ID 0 => -ERR client-id should be greater than 0
		CLIENT KILL USER nobody => -ERR No such user 'nobody'
		CLIENT KILL USER default SKIPME perhaps => -ERR syntax error
		CLIENT KILL COLOUR red => -ERR syntax error
		CLIENT KILL ID 1 SKIPME => -ERR syntax error
		CLIENT KILL LADDR nowhere:1 => :0
	`)
	if info := c.do("CLIENT INFO"); !strings.Contains(info, " lib-name=go-redis lib-ver=9.1") {
		t.Errorf("got %s", info)
	}
}

// Clients write all of a command before they read. The error for one that is too large arrives.
func TestTooLarge(t *testing.T) {
	c := start(t, nil).dial(0)
	value := strings.Repeat("x", maxFrame)
	send := func(length int) {
		t.Helper()
		// One write: copying the value may take longer than the server lingers after the header.
		c.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s", length, value))
	}
	c.expect("MULTI => +OK\nSET b 1 => +QUEUED")
	send(len(value))
	if c.reply() != "-"+errTooLarge.Error() {
		t.Error("the command is not refused")
	}
	c.expect("EXEC => -EXECABORT…\nEXISTS a b => :0")
	send(maxDroppedLen + 1)
	if got := c.reply(); !strings.HasPrefix(got, "-ERR Protocol error: invalid bulk length") ||
		c.reply() != "closed" {
		t.Errorf("beyond the limit of Redis: %s", got)
	}
}
